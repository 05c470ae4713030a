name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

concurrency:
  group: release-${{ github.ref }}

env:
  REGISTRY: ghcr.io

jobs:
  test:
    uses: ./.github/workflows/test.yaml

  macos:
    needs: test
    runs-on: macos-15
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - run: hack/macos
        env:
          WINDLASS_PROFILE: production
      - uses: actions/upload-artifact@v7
        with:
          name: macos
          path: target/macos
          if-no-files-found: error
          overwrite: true

  # It uses no cache, so the release contains only what this workflow builds from the tag.
  # It runs the build scripts of all dependencies, so it may neither sign nor create a release.
  push:
    needs: macos
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    permissions:
      contents: read
      packages: write
    container:
      # The image gets its CA certificates and musl's headers from Debian.
      image: rust:1.95-bookworm
      # buildah creates namespaces and mounts.
      options: --privileged
    env:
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
          go-version-file: hack/lib/fleetctl/go.mod
          cache: false
      - name: Install tools
        run: apt-get update -q && apt-get install -y -q --no-install-recommends buildah crossbuild-essential-arm64 gh
      - name: Record a profile for the compiler
        run: |
          record=$(hack/pgo)
          echo "WINDLASS_PGO=$record" >>"$GITHUB_ENV"
      - uses: actions/download-artifact@v8
        with:
          name: macos
          path: target/macos
      - name: Log in to the registry
        run: printenv GH_TOKEN | buildah login --username "$GITHUB_ACTOR" --password-stdin "$REGISTRY"
        env:
          GH_TOKEN: ${{ github.token }}
      - name: Build and push
        run: hack/release --step push "$GITHUB_REF_NAME" "$REGISTRY/$GITHUB_REPOSITORY_OWNER" "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
        env:
          WINDLASS_MACOS_ARCHIVES: target/macos
          GH_TOKEN: ${{ github.token }}
      - uses: actions/upload-artifact@v7
        with:
          name: pushed
          path: target/dist
          if-no-files-found: error
          overwrite: true

  sign:
    needs: push
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      packages: write
      attestations: write
      # Sigstore exchanges this token for a certificate that names this file and the tag.
      id-token: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: pushed
          path: target/dist
      # This action has no tag v4.
      - uses: sigstore/cosign-installer@v4.1.2
      - name: Log in to the registry
        run: printenv GH_TOKEN | cosign login --username "$GITHUB_ACTOR" --password-stdin "$REGISTRY"
        env:
          GH_TOKEN: ${{ github.token }}
      - name: Read the digests
        id: pushed
        run: |
          for package in image chart; do
            IFS=@ read -r name digest <"target/dist/$package.txt"
            printf '%s\n' "$package=$name" "$package-digest=$digest" >>"$GITHUB_OUTPUT"
          done
      # Each gets its own statement, because cosign reports a statement's first subject as the verified digest.
      - name: Attach provenance to the image
        uses: actions/attest@v4
        with:
          subject-name: ${{ steps.pushed.outputs.image }}
          subject-digest: ${{ steps.pushed.outputs.image-digest }}
          push-to-registry: true
          create-storage-record: false
      - name: Attach provenance to the chart
        uses: actions/attest@v4
        with:
          subject-name: ${{ steps.pushed.outputs.chart }}
          subject-digest: ${{ steps.pushed.outputs.chart-digest }}
          push-to-registry: true
          create-storage-record: false
      - name: Write the provenance of the files
        id: provenance
        uses: actions/attest@v4
        with:
          subject-checksums: target/dist/SHA256SUMS
      - name: Sign
        run: |
          cp "$PROVENANCE" target/dist/provenance.sigstore.json
          hack/release --step sign "$GITHUB_REF_NAME" "$REGISTRY/$GITHUB_REPOSITORY_OWNER" "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
        env:
          GH_TOKEN: ${{ github.token }}
          PROVENANCE: ${{ steps.provenance.outputs.bundle-path }}
      - uses: actions/upload-artifact@v7
        with:
          name: signed
          path: target/dist
          if-no-files-found: error
          overwrite: true

  # It fails while a package is private. Make it public, and re-run this job: that builds and signs nothing again.
  announce:
    needs: sign
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: signed
          path: target/dist
      # hack/fleet builds Helm.
      - uses: actions/setup-go@v6
        with:
          go-version-file: hack/lib/fleetctl/go.mod
          cache: false
      - uses: sigstore/cosign-installer@v4.1.2
      - name: Pull, verify and announce
        run: hack/release --step announce "$GITHUB_REF_NAME" "$REGISTRY/$GITHUB_REPOSITORY_OWNER" "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
        env:
          GH_TOKEN: ${{ github.token }}
