apiVersion: apps/v1
kind: Deployment
metadata:
  name: windlass-operator
  namespace: runtime-operator
  labels: {app.kubernetes.io/name: windlass-operator}
spec:
  # One replica is the leader. The other is on standby.
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: windlass-operator}
  template:
    metadata:
      labels: {app.kubernetes.io/name: windlass-operator}
    spec:
      serviceAccountName: windlass-operator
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
            matchLabels: {app.kubernetes.io/name: windlass-operator}
      containers:
        - name: operator
          image: windlass
          args:
            - operator
            - --metrics-bind-address=0.0.0.0:8080
            - --log-format=json
          ports:
            - {name: http, containerPort: 8080}
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            initialDelaySeconds: 10
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
