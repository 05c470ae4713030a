# The name avoids windlass-*. The hub reserves those namespaces and places nothing from them on members.
apiVersion: v1
kind: Namespace
metadata:
  name: runtime-operator
  labels:
    pod-security.kubernetes.io/enforce: restricted
