# Objects of many kinds for a real API server, with what is hard to decode: inline fields, pointers to zero, quantities,
# negative numbers, maps of bytes, and texts that look like other types in YAML.
{apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {example.com/tier: "1e3"}}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: shop}, automountServiceAccountToken: false}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: shop}
data:
  {a: "y", b: "1e3", c: "0o17", d: "089", e: "", f: "~", g: "2026-01-02", h: "1_000", i: "12:30", j: "<a&b> é 日本 😀",
   k: "two\nlines\n\n", l: " x\n  y ", m: "\e[31m\t\x85", "n": "=", o: "<<", p: "0x1F", q: ".5", r: "Off", s: "1.", "on": "- a"}
binaryData: {blob: AAEC/w==, empty: ""}
---
{apiVersion: v1, kind: Secret, metadata: {name: db, namespace: shop}, stringData: {password: hunter2, none: ""}}
---
{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: low}, value: -10}
---
apiVersion: v1
kind: Pod
metadata: {name: web-1, namespace: shop, labels: {app: web}}
spec:
  priorityClassName: low
  terminationGracePeriodSeconds: 0
  securityContext: {runAsUser: 0, supplementalGroups: [0, 4000]}
  tolerations: [{operator: Exists}]
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - {weight: 1, podAffinityTerm: {topologyKey: zone, labelSelector: {}}}
  volumes:
    - {name: tmp, emptyDir: {}}
    - {name: cfg, configMap: {name: settings, optional: false}}
    - {name: all, projected: {sources: [{secret: {name: db}}, {downwardAPI: {items: [{path: cpu, resourceFieldRef: {containerName: web, resource: limits.cpu}}]}}]}}
  containers:
    - name: web
      image: web.invalid/web:1
      args: ["", "-x"]
      env: [{name: EMPTY}, {name: P, valueFrom: {secretKeyRef: {name: db, key: password}}}]
      resources: {limits: {cpu: 500m, memory: 1Gi}}
      livenessProbe: {httpGet: {port: http}}
      readinessProbe: {grpc: {port: 80}}
      startupProbe: {tcpSocket: {port: 80}}
      ports: [{name: http, containerPort: 80}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 2
  strategy: {rollingUpdate: {maxSurge: 50%, maxUnavailable: 0}}
  selector: {matchLabels: {app: front}}
  template: {metadata: {labels: {app: front}}, spec: {containers: [{name: web, image: web.invalid/web:1}]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: shop}
spec:
  replicas: 0
  selector: {matchLabels: {app: db}}
  template: {metadata: {labels: {app: db}}, spec: {containers: [{name: db, image: db.invalid/db}]}}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent, namespace: shop}
spec:
  selector: {matchExpressions: [{key: agent, operator: Exists}]}
  template: {metadata: {labels: {agent: ""}}, spec: {containers: [{name: a, image: a.invalid/a}]}}
---
apiVersion: apps/v1
kind: ReplicaSet
metadata: {name: plain, namespace: shop}
spec:
  replicas: 0
  selector: {matchLabels: {app: plain}}
  template: {metadata: {labels: {app: plain}}, spec: {containers: [{name: a, image: a.invalid/a}]}}
---
{apiVersion: apps/v1, kind: ControllerRevision, metadata: {name: first, namespace: shop}, revision: 0, data: {spec: {a: [1, 2.5, null]}}}
---
apiVersion: v1
kind: ReplicationController
metadata: {name: old, namespace: shop}
spec: {replicas: 0, template: {metadata: {labels: {app: old}}, spec: {containers: [{name: a, image: a.invalid/a}]}}}
---
{apiVersion: v1, kind: PodTemplate, metadata: {name: one, namespace: shop}, template: {spec: {containers: [{name: a, image: a.invalid/a}]}}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, namespace: shop}
spec:
  backoffLimit: 0
  podFailurePolicy: {rules: [{action: Ignore, onExitCodes: {operator: In, values: [-1, 42]}}]}
  template: {spec: {restartPolicy: Never, containers: [{name: a, image: a.invalid/a}]}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: nightly, namespace: shop}
spec: {schedule: "0 3 * * *", jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: a, image: a.invalid/a}]}}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop}, spec: {type: NodePort, selector: {app: web}, ports: [{port: 80, targetPort: http}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: fixed, namespace: shop}, spec: {clusterIP: 192.0.2.138, ports: [{port: 53}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: outside, namespace: shop}, spec: {clusterIP: None}}
---
{apiVersion: v1, kind: Endpoints, metadata: {name: outside, namespace: shop}, subsets: [{addresses: [{ip: 192.0.2.1}], ports: [{port: 5432}]}]}
---
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {name: empty, namespace: shop}, addressType: IPv4}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web, namespace: shop}
spec: {rules: [{host: shop.invalid, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}
---
{apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: {name: main}, spec: {controller: example.com/in, parameters: {apiGroup: example.com, kind: P, name: p}}}
---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: open, namespace: shop}, spec: {podSelector: {}, ingress: [{}, {from: [{podSelector: {}}]}]}}
---
{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web, namespace: shop}, spec: {maxUnavailable: 0, selector: {}}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: db, namespace: shop}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: db}
  maxReplicas: 5
  metrics: [{type: Resource, resource: {name: memory, target: {type: AverageValue, averageValue: 100Mi}}}]
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: disk}, spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /data}}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: shop}, spec: {storageClassName: "", accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: fast}, provisioner: example.com/fast, parameters: {iops: "10"}}
---
{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: fast.example.com}, spec: {}}
---
{apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: {name: one}, spec: {drivers: [{name: fast.example.com, nodeID: one}]}}
---
{apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: safe}, handler: safe, overhead: {podFixed: {cpu: 10m}}}
---
{apiVersion: v1, kind: Node, metadata: {name: one}, spec: {taints: [{key: a, effect: NoSchedule}]}}
---
{apiVersion: v1, kind: LimitRange, metadata: {name: limits, namespace: shop}, spec: {limits: [{type: PersistentVolumeClaim, max: {storage: 2Gi}}]}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: "shop:none", namespace: shop}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: ada, namespace: shop}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: "shop:none"}
subjects: [{kind: User, name: ada}]
---
{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: leader, namespace: shop}, spec: {holderIdentity: one, renewTime: "2026-01-02T03:04:05.000006Z"}}
---
{apiVersion: v1, kind: Event, metadata: {name: web-1.1, namespace: shop}, involvedObject: {kind: Pod, namespace: shop, name: web-1}, reason: Pulled}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: check}
webhooks:
  - {name: check.example.com, sideEffects: None, admissionReviewVersions: [v1], clientConfig: {service: {name: web, namespace: shop}},
     rules: [{operations: [CREATE], apiGroups: [none.example.com], apiVersions: [v1], resources: [none]}]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: few}
spec:
  matchConstraints: {resourceRules: [{operations: [CREATE], apiGroups: [apps], apiVersions: [v1], resources: [deployments]}]}
  validations: [{expression: "object.spec.replicas < 100"}]
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, kind: Widget, shortNames: [wd]}
  versions:
    - &version
      name: v1beta1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns: [{name: Size, type: integer, jsonPath: .spec.size}]
      selectableFields: [{jsonPath: .size}]
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true, properties: {size: {type: integer}}}}
    - {<<: *version, name: v1, storage: false}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gadgets.example.com}
spec:
  group: example.com
  scope: Cluster
  names: {plural: gadgets, kind: Gadget}
  conversion: {strategy: Webhook, webhook: {conversionReviewVersions: [v1], clientConfig: {service: {name: web, namespace: shop}}}}
  versions:
    - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}, additionalPrinterColumns: [{name: A, type: string, jsonPath: .a}]}
    - {name: v1alpha1, served: false, storage: false, schema: {openAPIV3Schema: {type: object, properties: {a: {type: string}}}}}
---
{apiVersion: v1, kind: ResourceQuota, metadata: {name: quota, namespace: shop}, spec: {hard: {count/gizmos.example.com: "5"}}}
---
{apiVersion: example.com/v1, kind: Widget, metadata: {name: big, namespace: shop}, spec: {size: 9007199254740993, ratio: 0.5, lit: true}}
