#!/bin/bash
# A stand-in for systemctl on the simulated hosts of hosts.ts. It runs a unit's ExecStart with the unit's User, UMask,
# Environment, EnvironmentFile and StateDirectory. It applies no sandbox, restarts nothing, and never fires a timer.
set -e
verb=$1
unit=${*: -1}
state=/var/lib/systemctl
mkdir -p $state
if [ "$unit" = 'holdfast@*' ]; then unit=$(basename $state/holdfast@*.pid .pid); fi
case $unit in
  *@*) file=/etc/systemd/system/${unit%@*}@.service ;;
  *) file=/etc/systemd/system/$unit ;;
esac

value() { sed -n "s/^$1=//p" "$file" | sed "s/%i/${unit#*@}/g"; }

is_active() {
  if [[ $unit = *.timer ]]; then
    [ -e "$state/$unit.enabled" ]
  else
    [ -e "$state/$unit.pid" ] && [ -e "/proc/$(cat "$state/$unit.pid")" ]
  fi
}

stop() {
  if is_active; then kill "$(cat "$state/$unit.pid")"; fi
  while is_active; do sleep 0.05; done
}

start() {
  [[ $unit != *.timer ]] || return 0
  local user path variables command
  user=$(value User)
  install -d -o "$user" -g "$(value Group)" -m "$(value StateDirectoryMode)" "/var/lib/$(value StateDirectory)"
  mapfile -t variables < <(
    value Environment | grep -v PID_FILE
    for path in $(value EnvironmentFile); do grep -sv '^#' "${path#-}" || true; done
  )
  command=(env -i PATH=/usr/bin:/bin "${variables[@]}")
  command+=(setpriv --reuid "$user" --regid "$(value Group)" --init-groups sh -c "exec $(value ExecStart)")
  cd /
  umask "$(value UMask)"
  if [ "$(value Type)" = oneshot ]; then
    touch "$state/$unit.failed"
    "${command[@]}" < /dev/null >> "$state/$unit.log" 2>&1
    rm "$state/$unit.failed"
  else
    "${command[@]}" < /dev/null >> "$state/$unit.log" 2>&1 &
    echo $! > "$state/$unit.pid"
  fi
}

case $verb in
  show | daemon-reload) ;;
  is-active) is_active ;;
  is-failed) [ -e "$state/$unit.failed" ] ;;
  is-enabled) [ -e "$state/$unit.enabled" ] ;;
  enable)
    cp "$file" "$state/$unit.enabled"
    if [ "$2" = --now ]; then start; fi
    ;;
  start) is_active || start ;;
  stop) stop ;;
  restart)
    stop
    start
    ;;
  reload) kill -HUP "$(cat "$state/$unit.pid")" ;;
  *) echo "unsupported: systemctl $*" >&2 && exit 1 ;;
esac
