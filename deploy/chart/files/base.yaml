# Generated from deploy/base by hack/chart. Do not edit.
apiVersion: v1
kind: Namespace
metadata:
  labels:
    pod-security.kubernetes.io/enforce: restricted
  name: fleet-system
---
apiVersion: v1
kind: Namespace
metadata:
  labels:
    pod-security.kubernetes.io/enforce: restricted
  name: windlass-secrets
---
apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  name: windlass
  namespace: fleet-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: windlass-hub
  namespace: fleet-system
rules:
- apiGroups:
  - ""
  resources:
  - secrets
  verbs:
  - get
  - list
  - watch
  - update
  - delete
- apiGroups:
  - ""
  resources:
  - configmaps
  verbs:
  - get
  - create
  - update
  - delete
- apiGroups:
  - ""
  resourceNames:
  - windlass-envelope-authors
  resources:
  - configmaps
  verbs:
  - list
  - watch
- apiGroups:
  - multicluster.x-k8s.io
  resources:
  - clusterprofiles
  verbs:
  - get
  - list
  - watch
  - create
  - update
  - delete
- apiGroups:
  - multicluster.x-k8s.io
  resources:
  - clusterprofiles/status
  verbs:
  - update
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - create
- apiGroups:
  - coordination.k8s.io
  resourceNames:
  - windlass-hub
  resources:
  - leases
  verbs:
  - get
  - list
  - watch
  - update
- apiGroups:
  - coordination.k8s.io
  resourceNames:
  - 136224848560.hub.fleet.azure.com
  resources:
  - leases
  verbs:
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: windlass-hub
  namespace: windlass-secrets
rules:
- apiGroups:
  - ""
  resources:
  - secrets
  verbs:
  - get
  - list
  - create
  - update
  - delete
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: windlass-hub-agents
rules:
- apiGroups:
  - cluster.kubernetes-fleet.io
  resources:
  - internalmemberclusters
  verbs:
  - get
  - list
  - watch
  - update
  - patch
- apiGroups:
  - cluster.kubernetes-fleet.io
  resources:
  - internalmemberclusters/status
  verbs:
  - get
  - update
  - patch
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - works
  verbs:
  - get
  - list
  - watch
  - update
  - patch
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - works/status
  - works/finalizers
  verbs:
  - get
  - update
  - patch
- apiGroups:
  - networking.fleet.azure.com
  resources:
  - '*'
  verbs:
  - '*'
- apiGroups:
  - ""
  resources:
  - events
  verbs:
  - get
  - list
  - watch
  - create
  - update
  - patch
- apiGroups:
  - rbac.authorization.k8s.io
  resourceNames:
  - windlass-guard-rails-bypass
  resources:
  - clusterroles
  verbs:
  - bind
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: windlass-hub-read
rules:
- apiGroups:
  - '*'
  resources:
  - '*'
  verbs:
  - get
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: windlass-hub-write
rules:
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - clusterresourceplacements
  - resourceplacements
  verbs:
  - get
  - list
  - watch
  - update
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - clusterresourceplacements/status
  - resourceplacements/status
  verbs:
  - update
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - clusterresourceplacements/finalizers
  - resourceplacements/finalizers
  verbs:
  - update
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - clusterresourcesnapshots
  - resourcesnapshots
  verbs:
  - get
  - list
  - watch
  - create
  - patch
  - delete
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - clusterschedulingpolicysnapshots
  - schedulingpolicysnapshots
  - clusterresourcebindings
  - resourcebindings
  verbs:
  - get
  - list
  - watch
  - create
  - update
  - delete
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - clusterschedulingpolicysnapshots/status
  - schedulingpolicysnapshots/status
  - clusterresourcebindings/status
  - resourcebindings/status
  verbs:
  - update
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - clusterresourceplacementstatuses
  verbs:
  - get
  - list
  - watch
  - create
  - update
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - clusterresourceoverrides
  - resourceoverrides
  verbs:
  - get
  - list
  - watch
  - update
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - clusterresourceoverrides/finalizers
  - resourceoverrides/finalizers
  verbs:
  - update
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - clusterresourceoverridesnapshots
  - resourceoverridesnapshots
  verbs:
  - get
  - list
  - watch
  - create
  - update
  - delete
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - clusterstagedupdateruns
  - stagedupdateruns
  verbs:
  - get
  - list
  - watch
  - create
  - update
  - delete
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - clusterstagedupdatestrategies
  - stagedupdatestrategies
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - clusterapprovalrequests
  - approvalrequests
  verbs:
  - get
  - list
  - watch
  - create
  - delete
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - clusterstagedupdateruns/status
  - stagedupdateruns/status
  - clusterapprovalrequests/status
  - approvalrequests/status
  verbs:
  - update
- apiGroups:
  - placement.windlass.dev
  resources:
  - placementclasses
  verbs:
  - list
  - watch
- apiGroups:
  - placement.windlass.dev
  resources:
  - clustermetricchecks
  - metricchecks
  verbs:
  - get
  - list
  - watch
  - create
- apiGroups:
  - placement.windlass.dev
  resources:
  - placementclasses/status
  - clustermetricchecks/status
  - metricchecks/status
  verbs:
  - update
- apiGroups:
  - placement.windlass.dev
  resources:
  - clusterplacementlogs
  - placementlogs
  verbs:
  - list
  - watch
  - create
  - update
  - delete
- apiGroups:
  - admissionregistration.k8s.io
  resourceNames:
  - windlass-approvals
  - windlass-decisions
  - windlass-skips
  resources:
  - validatingadmissionpolicies
  - validatingadmissionpolicybindings
  verbs:
  - get
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - clusterresourceplacementevictions
  - clusterresourceplacementdisruptionbudgets
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - clusterresourceplacementevictions
  - clusterresourceplacementevictions/status
  verbs:
  - update
- apiGroups:
  - addons.windlass.dev
  resources:
  - addonrepositories
  - addons
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - addons.windlass.dev
  resources:
  - addonrepositories/status
  - addonrepositories/finalizers
  - addons
  - addons/status
  - addons/finalizers
  verbs:
  - update
- apiGroups:
  - addons.windlass.dev
  resources:
  - addoncharts
  verbs:
  - get
  - list
  - watch
  - create
  - update
  - delete
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - clusterresourceenvelopes
  - resourceenvelopes
  verbs:
  - get
  - list
  - watch
  - create
  - update
  - delete
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - clusterresourceplacements
  verbs:
  - create
  - delete
- apiGroups:
  - cluster.kubernetes-fleet.io
  resources:
  - memberclusters
  verbs:
  - get
  - list
  - watch
  - update
- apiGroups:
  - cluster.kubernetes-fleet.io
  resources:
  - memberclusters/status
  verbs:
  - update
- apiGroups:
  - events.k8s.io
  resources:
  - events
  verbs:
  - create
  - patch
- apiGroups:
  - apiextensions.k8s.io
  resources:
  - customresourcedefinitions
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - apiregistration.k8s.io
  resources:
  - apiservices
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - admissionregistration.k8s.io
  resourceNames:
  - windlass-envelope-authors
  resources:
  - validatingadmissionpolicies
  - validatingadmissionpolicybindings
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - ""
  resources:
  - namespaces
  verbs:
  - get
  - list
  - watch
  - create
  - update
  - delete
- apiGroups:
  - rbac.authorization.k8s.io
  resources:
  - roles
  - rolebindings
  verbs:
  - get
  - list
  - watch
  - create
  - update
- apiGroups:
  - rbac.authorization.k8s.io
  resources:
  - rolebindings
  verbs:
  - delete
- apiGroups:
  - rbac.authorization.k8s.io
  resourceNames:
  - windlass-guard-rails-bypass
  resources:
  - clusterroles
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - cluster.kubernetes-fleet.io
  resources:
  - internalmemberclusters
  verbs:
  - get
  - list
  - watch
  - create
  - update
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - works
  verbs:
  - get
  - list
  - watch
  - create
  - update
  - delete
- apiGroups:
  - ""
  resources:
  - secrets
  verbs:
  - create
  - update
- apiGroups:
  - placement.kubernetes-fleet.io
  resources:
  - appliedworks
  verbs:
  - get
  - list
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: windlass-hub
  namespace: fleet-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: windlass-hub
subjects:
- kind: ServiceAccount
  name: windlass
  namespace: fleet-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: windlass-hub
  namespace: windlass-secrets
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: windlass-hub
subjects:
- kind: ServiceAccount
  name: windlass
  namespace: fleet-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: windlass-hub-agents
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: windlass-hub-agents
subjects:
- kind: ServiceAccount
  name: windlass
  namespace: fleet-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: windlass-hub-read
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: windlass-hub-read
subjects:
- kind: ServiceAccount
  name: windlass
  namespace: fleet-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: windlass-hub-write
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: windlass-hub-write
subjects:
- kind: ServiceAccount
  name: windlass
  namespace: fleet-system
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/name: windlass-hub
  name: windlass-hub
  namespace: fleet-system
spec:
  ports:
  - name: http
    port: 8080
    targetPort: http
  selector:
    app.kubernetes.io/name: windlass-hub
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/name: windlass-hub
  name: windlass-hub
  namespace: fleet-system
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: windlass-hub
  template:
    metadata:
      labels:
        app.kubernetes.io/name: windlass-hub
    spec:
      automountServiceAccountToken: true
      containers:
      - args:
        - hub
        - --metrics-bind-address=0.0.0.0:8080
        - --log-format=json
        image: windlass:0.1.0
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /healthz
            port: http
          initialDelaySeconds: 10
          periodSeconds: 10
        name: hub
        ports:
        - containerPort: 8080
          name: http
        readinessProbe:
          httpGet:
            path: /readyz
            port: http
          periodSeconds: 5
        resources:
          limits:
            memory: 2Gi
          requests:
            cpu: 100m
            memory: 256Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /tmp
          name: tmp
      securityContext:
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: windlass
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/name: windlass-hub
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            app.kubernetes.io/name: windlass-hub
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - emptyDir:
          sizeLimit: 256Mi
        name: tmp
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: windlass-hub
  namespace: fleet-system
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: windlass-hub
  unhealthyPodEvictionPolicy: AlwaysAllow
