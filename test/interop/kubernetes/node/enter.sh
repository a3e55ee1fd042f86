#!/usr/bin/env bash
# `enter.sh STATE COMMAND...` runs a command in the namespaces of the node that up.sh started.
set -eu
state=$(realpath "${1:?usage: enter.sh STATE COMMAND...}")
first=$(pgrep -P "$(cat "$state/pid")")
exec nsenter -t "$first" --net --mount --pid --uts --ipc env -C "$PWD" KUBECONFIG="$state/kubeconfig" "${@:2}"
