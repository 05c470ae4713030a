# The name is not windlass-hub because `join` creates that account on members, and this cluster may be a member of
# another hub.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: windlass
  namespace: fleet-system
automountServiceAccountToken: false
