"""Delete Kubernetes' objects, bring them back, or return to a backup, while its controllers run.

`kube delete`, `kube undelete` and `kube restore` bypass the API server, and insert rows into the table `kine`. Each
command chooses steps, such as "create the claim shop/data", and collects them in a draft. The draft becomes a plan,
which the user confirms. The plan is then written, and its objects are read once more.

Controllers act within a second on whatever state lies between two of our statements. So a plan protects volumes first,
follows the references between objects, and leaves to the controllers what they derive.

    undeletion         finds one object and what went with it, as they were before its deletion, and restores them
    restoration        chooses the steps of a restore
    plans              completes the steps for the garbage collector, and warns of what admission would have refused
    pods               finds the pods that use a claim, or must be deleted
    volumes            sets the volumes that are concerned to Retain, and says how to set them back
    draft              collects the steps, and chooses the only one of `kube delete`
    statements         writes the steps as new rows
    second_look        finds out how Kubernetes has reacted to them
    steps              one step, the rows that it needs, and the order of steps
    object_references  what an object refers to
    declared           tells what people declare from what Kubernetes derives
    editing            changes single fields of a stored value
"""
