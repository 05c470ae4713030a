# The name is not windlass-hub because `join` creates that account on members, and a hub can be its own member.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: windlass
  namespace: fleet-system
automountServiceAccountToken: false
