name: Kubernetes

on:
  workflow_dispatch:
  schedule:
    - cron: "0 3 * * 1"

permissions:
  contents: read

jobs:
  kind:
    name: The Kubernetes guides on kind
    runs-on: ubuntu-24.04 # has Docker, Podman, kind and kubectl
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the scenarios upgrade from earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Install Helm, and the programs for the clients' image
        run: |
          sudo apt-get update
          sudo apt-get install -y busybox-static prometheus-redis-exporter redis-server
          micromamba create -y -q -p ./.bin/redis-py -c conda-forge redis-py
          micromamba create -y -q -p ./.bin/kubernetes -c conda-forge kubernetes-helm=4 nodejs=26
          echo "$PWD/.bin/kubernetes/bin" >>"$GITHUB_PATH"
          PATH=$PWD/.bin/kubernetes/bin:$PATH npm ci --prefix test/compat
      - name: Create a cluster with four workers
        run: |
          sudo sysctl fs.inotify.max_user_instances=512
          kind create cluster --wait 5m --config - <<'END'
          kind: Cluster
          apiVersion: kind.x-k8s.io/v1alpha4
          nodes: [{role: control-plane}, {role: worker}, {role: worker}, {role: worker}, {role: worker}]
          END
      - run: make kubernetes KUBE=tools/kube-kind
