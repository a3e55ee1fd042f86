# Runs every test with new seeds: each night, and on request before a release.
name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-latest
    outputs:
      stages: ${{ steps.list.outputs.stages }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - id: list
        run: echo "stages=$(.ci/run --list | jq -Rnc '[inputs]')" >> "$GITHUB_OUTPUT"

  stage:
    needs: list
    name: ${{ matrix.stage }}
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.list.outputs.stages) }}
    runs-on: ubuntu-latest
    timeout-minutes: 180
    # .ci/install installs Debian packages as root. Node.js 20 is the oldest supported version; it adds newer ones.
    container:
      image: node:20-bookworm
      # --init reaps the processes that tests orphan. The full run needs namespaces and loop devices, and overlay
      # mounts need a /tmp that is not itself an overlay. A private cgroup namespace would pass no controllers down.
      options: --init --privileged --cgroupns=host --volume /dev:/dev --volume /tmp
    env:
      STAGE: ${{ matrix.stage }}
      CI_TOOLS: /var/cache/holdfast-ci
    steps:
      - uses: actions/checkout@v6
        with:
          # The upgrade test builds earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      # The checkout belongs to the runner's user, and git would refuse to read it as root.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - id: week
        run: echo "week=$(date +%G-%V)" >> "$GITHUB_OUTPUT"
      # Only the stages that install tools may fill the cache.
      - if: contains(fromJSON('["slow", "newest-node", "clients", "conformance", "sick-nodes", "chaos", "production"]'), matrix.stage)
        uses: actions/cache@v5
        with:
          path: |
            /var/cache/holdfast-ci/*
            !/var/cache/holdfast-ci/systemd
          key: tools-${{ hashFiles('.ci/install') }}-${{ steps.week.outputs.week }}
      # Each stage prints its seed, and a failure prints the command that replays it.
      - run: .ci/run --full --strict "$STAGE"
