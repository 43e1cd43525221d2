name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  linux:
    name: All checks on Linux
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # .ci/run needs root on Debian 12. Its tests create loop devices, FUSE mounts, network namespaces and containers.
    # Podman can limit a container's memory only below the host's root control group.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init --cgroupns=host --volume /dev:/dev
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade and API checks build earlier releases
          persist-credentials: false
      - name: Make root the owner of the clone, as git requires
        run: chown -R root "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: .ci/run

  macos:
    name: First tier on macOS
    runs-on: macos-15
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
      - run: go test ./...
