name: Nightly

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: nightly-${{ github.ref }}

jobs:
  # It uses no cache, so it also proves that the tests work on a new machine.
  all:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: rust:1.95-bookworm
      # The tests create network namespaces and run kubelets. Without --init, nothing reaps the processes of a fleet.
      options: --privileged --cgroupns host --init
      # containerd keeps its layers here, and they can't be on the container's own overlay.
      volumes: [/tmp]
    env:
      # The checkout belongs to the runner's user, but the steps run as root.
      GIT_CONFIG_COUNT: 1
      GIT_CONFIG_KEY_0: safe.directory
      GIT_CONFIG_VALUE_0: "*"
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          # hack/lib/earlier-binary builds an earlier commit.
          fetch-depth: 0
      - uses: actions/setup-go@v6
        with:
          go-version-file: hack/lib/fleetctl/go.mod
          cache: false
      # With micromamba in PATH, hack/fleet doesn't build Kubernetes and CoreDNS.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: hack/install-tools
      # The suites with containers then test an image that is built like a release.
      - run: WINDLASS_PGO=$(hack/pgo) hack/test --nightly

  # The default version has a package. This one is what the simulated clusters follow.
  kubernetes:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version-file: hack/lib/fleetctl/go.mod
          cache: false
      - run: rustup toolchain install
      - run: hack/test --kubernetes 1.36

  # Each night starts at a seed that no other night reaches. The job fails only for failures that expected.rs doesn't list.
  simulation:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - run: WINDLASS_FIRST_SEED=$((GITHUB_RUN_NUMBER * 1000000)) hack/simulate --survey --minutes 60
      # A seed means something else on a later commit, but its script doesn't.
      - if: always()
        uses: actions/upload-artifact@v7
        with:
          name: new-failures
          path: target/failures/new
          if-no-files-found: ignore
          retention-days: 90

  deny:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - run: hack/deny
