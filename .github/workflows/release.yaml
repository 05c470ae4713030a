name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

concurrency:
  group: release-${{ github.ref }}

jobs:
  test:
    uses: ./.github/workflows/test.yaml

  # It uses no cache, so the release contains only what this job builds from the tag.
  publish:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: write
      packages: write
    container:
      # The image gets its CA certificates and musl's headers from Debian.
      image: rust:1.95-bookworm
      # buildah creates namespaces and mounts.
      options: --privileged
    env:
      REGISTRY: ghcr.io
      # buildah and Helm share one login.
      REGISTRY_AUTH_FILE: /tmp/registry.json
      HELM_REGISTRY_CONFIG: /tmp/registry.json
      # The checkout belongs to the runner's user, but the steps run as root.
      GIT_CONFIG_COUNT: 1
      GIT_CONFIG_KEY_0: safe.directory
      GIT_CONFIG_VALUE_0: "*"
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: hack/fleetctl/go.mod
          cache: false
      - name: Install tools
        run: apt-get update -q && apt-get install -y -q --no-install-recommends buildah crossbuild-essential-arm64 gh
      - name: Log in to the registry
        run: printenv GH_TOKEN | buildah login --username "$GITHUB_ACTOR" --password-stdin "$REGISTRY"
        env:
          GH_TOKEN: ${{ github.token }}
      - name: Build and publish
        run: hack/release --publish "$GITHUB_REF_NAME" "$REGISTRY/$GITHUB_REPOSITORY_OWNER" "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
        env:
          GH_TOKEN: ${{ github.token }}
