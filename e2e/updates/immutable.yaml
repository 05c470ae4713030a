{apiVersion: apps/v1, kind: Deployment, metadata: {name: deployment, namespace: $NS},
  spec: {selector: {matchLabels: {app: <a|b>}},
  template: {metadata: {labels: {app: <a|b>}}, spec: {containers: [{name: c, image: example/app}]}}}}
---
{apiVersion: apps/v1, kind: ReplicaSet, metadata: {name: replicaset, namespace: $NS},
  spec: {selector: {matchLabels: {app: <a|b>}},
  template: {metadata: {labels: {app: <a|b>}}, spec: {containers: [{name: c, image: example/app}]}}}}
---
{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: daemonset, namespace: $NS},
  spec: {selector: {matchLabels: {app: <a|b>}},
  template: {metadata: {labels: {app: <a|b>}}, spec: {containers: [{name: c, image: example/app}]}}}}
---
{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: statefulset, namespace: $NS},
  spec: {serviceName: <a|b>, selector: {matchLabels: {app: s}},
  template: {metadata: {labels: {app: s}}, spec: {containers: [{name: c, image: example/app}]}}}}
---
{apiVersion: apps/v1, kind: ControllerRevision, metadata: {name: revision, namespace: $NS},
  revision: 1, data: {a: <1|2>}}
---
{apiVersion: v1, kind: Pod, metadata: {name: pod, namespace: $NS},
  spec: {terminationGracePeriodSeconds: 0, containers: [{name: c, image: example/app, args: [<a|b>]}]}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: config, namespace: $NS},
  immutable: true, data: {key: <a|b>}}
---
{apiVersion: v1, kind: Secret, metadata: {name: typed, namespace: $NS},
  type: example.com/<a|b>}
---
{apiVersion: v1, kind: Secret, metadata: {name: frozen, namespace: $NS},
  immutable: true, stringData: {key: <a|b>}}
---
{apiVersion: v1, kind: Service, metadata: {name: service, namespace: $NS},
  spec: {<type: ClusterIP|clusterIP: None>, ports: [{port: 80}]}}
---
{apiVersion: v1, kind: ResourceQuota, metadata: {name: quota, namespace: $NS},
  spec: {hard: {pods: 100}, scopes: [<Terminating|BestEffort>]}}
---
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {name: slice, namespace: $NS},
  addressType: <IPv4|IPv6>, endpoints: []}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: binding, namespace: $NS},
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: <view|edit>}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: kinds},
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: <view|edit>}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: parameters},
  provisioner: example.com, parameters: {type: <a|b>}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: provisioner},
  provisioner: <a|b>.example.com}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: mode},
  provisioner: example.com, volumeBindingMode: <Immediate|WaitForFirstConsumer>}
---
{apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, metadata: {name: kinds},
  driverName: example.com, parameters: {speed: <a|b>}}
---
{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: kinds.example.com},
  spec: {attachRequired: <true|false>}}
---
{apiVersion: storage.k8s.io/v1, kind: CSIStorageCapacity, metadata: {name: capacity, namespace: $NS},
  storageClassName: <a|b>}
---
{apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, metadata: {name: kinds},
  spec: {attacher: <a|b>.example.com, nodeName: none, source: {persistentVolumeName: none}}}
---
{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: kinds},
  value: <1|2>}
---
{apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: kinds},
  handler: <a|b>}
---
{apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: {name: kinds},
  spec: {controller: example.com/<a|b>}}
---
{apiVersion: networking.k8s.io/v1, kind: IPAddress, metadata: {name: 192.0.2.1},
  spec: {parentRef: {group: example.com, resource: things, name: <a|b>}}}
---
{apiVersion: resource.k8s.io/v1, kind: ResourceClaimTemplate, metadata: {name: template, namespace: $NS},
  spec: {spec: {devices: {requests: [{name: <a|b>, exactly: {deviceClassName: gpu}}]}}}}
---
{apiVersion: resource.k8s.io/v1, kind: ResourceClaim, metadata: {name: claim, namespace: $NS},
  spec: {devices: {requests: [{name: <a|b>, exactly: {deviceClassName: gpu}}]}}}
---
{apiVersion: resource.k8s.io/v1, kind: ResourceSlice, metadata: {name: kinds},
  spec: {driver: <a|b>.example.com, allNodes: true, pool: {name: p, generation: 1, resourceSliceCount: 1}}}
