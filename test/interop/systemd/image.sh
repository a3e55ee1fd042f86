#!/usr/bin/env bash
# `image.sh DIRECTORY` builds the Debian tree that machines.ts boots. Nothing in it depends on Holdfast, so it can be cached.
# Needs root, mmdebstrap and ssh-keygen.
set -eu
tree=${1:?usage: image.sh DIRECTORY}
if cmp -s "$0" "$tree/built-by"; then exit; fi
if [ -e "$tree/built-by" ]; then rm -rf --one-file-system "$tree"; fi

unshare --mount mmdebstrap --quiet --variant=apt --dpkgopt=force-unsafe-io \
  --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
  --include=systemd-sysv,systemd-container,dbus,openssh-server,iproute2,curl bookworm "$tree"

install -d -m 700 "$tree/root/.ssh"
ssh-keygen -q -t ed25519 -N '' -C test -f "$tree/root/.ssh/id_ed25519"
cp "$tree/root/.ssh/id_ed25519.pub" "$tree/root/.ssh/authorized_keys"
printf 'StrictHostKeyChecking accept-new\nLogLevel ERROR\nConnectTimeout 10\n' > "$tree/root/.ssh/config"
echo 'nameserver 127.0.0.1' > "$tree/etc/resolv.conf"
echo '127.0.0.1 localhost admin h1 h2 h3' > "$tree/etc/hosts"
rm -f "$tree/etc/hostname"
systemctl --quiet --root="$tree" enable systemd-networkd
systemctl --quiet --root="$tree" mask apt-daily.timer apt-daily-upgrade.timer fstrim.timer e2scrub_all.timer
cp "$0" "$tree/built-by"
