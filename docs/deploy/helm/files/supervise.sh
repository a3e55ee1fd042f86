# Defines run_node for the shell that is a container's PID 1. Linux drops a signal to PID 1 unless it has a handler, and
# Node.js takes a while to install one. So the shell stays, and forwards signals. `$!` is its current child.
stop() {
  trap '' TERM INT HUP
  child=$!
  kill -0 "$child" 2> /dev/null || exit 0
  # A child can miss a signal right after the fork.
  while kill "$child"; do sleep 5; done > /dev/null 2>&1 &
  wait "$child"
  exit $?
}
trap stop TERM INT
trap 'interrupted=yes; kill -HUP $! 2> /dev/null' HUP

# A shell runs no trap during a foreground command.
supervise() {
  "$@" &
  while interrupted=; wait $!; status=$?; [ "$interrupted" ]; do :; done
  return $status
}

# Passes its arguments to `holdfast server`. A new node switches from bootstrapping to joining after an existing cluster
# has rejected it twice, 20 seconds apart.
run_node() {
  for pause in 20 0 none; do
    # In the foreground, so that a stop leaves no incomplete data directory.
    holdfast init --if-needed || return
    supervise holdfast server "$@"
    [ $status = 78 ] && [ -e "$HOLDFAST_DATA/CLUSTER-EXISTS" ] && [ $pause != none ] || return $status
    echo "The cluster seems to exist already. Retrying in $pause s; no action is needed yet." >&2
    supervise sleep $pause
  done
}
