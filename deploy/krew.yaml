# The krew manifest. hack/krew builds the archives, and adds an entry for each to the platforms.
apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: windlass
spec:
  version: v0.1.0
  shortDescription: Place resources on a fleet of clusters
  description: |
    Joins clusters to a Windlass hub, previews and follows rollouts, and shows
    which version runs on which cluster.
  platforms:
