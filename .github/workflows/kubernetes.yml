# Runs the Kubernetes scenario on kind. The node that `.ci/run --full` starts needs cgroup v1, which these runners lack.
name: Kubernetes

on:
  schedule:
    - cron: "32 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          # The scenario builds the previous release from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 24
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - run: sudo apt-get update && sudo apt-get install -y --no-install-recommends buildah docker-registry prometheus
      - run: npm ci
      - run: sudo env PATH="$PATH" test/interop/kubernetes/kind.sh
