"""Read and change Kubernetes' objects in the table `kine`, as k8s-dqlite keeps them. `dqshell kube` is built on this.

k8s-dqlite takes the place of etcd in MicroK8s, and stores each object under a key such as /registry/pods/shop/web-1.
The table is a log. Each write adds a row, whose id is the revision; a deletion adds a row called a tombstone. The state
of a key is its row with the highest id. Compaction removes replaced rows and tombstones up to a revision, its mark.
Kubernetes notices only new rows, so that is all that we ever write.

The commands in commands/, and the parts of `health` and the prompt that concern Kubernetes, use these modules:

    manifests       what `kubectl apply` takes on a new cluster, and what will be different there
    dependencies    what a namespace needs of the rest of its cluster
    etcd            copies all keys into etcd
    writing         delete, undelete and restore, by new rows
    verdict         what `kube top` concludes, and what to do
    usage           what is large, and who writes
    current_values  what all current values show
    kine_findings   what `health` says of the table
    object_changes  what happened to objects
    sources         opens a node's directory, an archive or a backup
    dbctl           reads the backups of MicroK8s

They build on these:

    stalled_watch     whether the controllers still react to changes
    ending_claims     PersistentVolumeClaims that are being deleted, and how to keep them
    compaction        whether it has fallen behind
    revision_times    the time of a revision, from leases
    served_resources  the resources of one cluster, and its objects as the API serves them
    printing          YAML and JSON as kubectl writes them
    kine              queries on the table, each of them short
    built_in          the objects that each cluster makes for itself
    resources         keys, and the names of built-in resources
    value_check       tells quickly that a value is not damaged
    object_values     a stored value as an object
    protobuf          decodes by the table of types in types.json.gz
    cbor              decodes custom resources that are stored as CBOR
"""
