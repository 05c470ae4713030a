apiVersion: apps/v1
kind: Deployment
metadata:
  name: windlass-hub
  namespace: fleet-system
  labels: {app.kubernetes.io/name: windlass-hub}
spec:
  # One replica is the leader. The other is on standby.
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: windlass-hub}
  template:
    metadata:
      labels: {app.kubernetes.io/name: windlass-hub}
    spec:
      serviceAccountName: windlass
      automountServiceAccountToken: true
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: windlass-hub}
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: windlass-hub}
      containers:
        - name: hub
          image: windlass
          args:
            - hub
            - --metrics-bind-address=0.0.0.0:8080
            - --log-format=json
          ports:
            - {name: http, containerPort: 8080}
          # The initial lists are slow on a large hub. Restart the hub only if it hangs.
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            initialDelaySeconds: 10
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            # Two Helm processes of 512 MiB each may run alongside the hub.
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
      volumes:
        # Holds charts and values while Helm renders them.
        - name: tmp
          emptyDir: {sizeLimit: 256Mi}
