#!/usr/bin/env bash
# `build.sh REGISTRY RELEASE PREVIOUS` publishes the files in RELEASE with the release scripts, as REGISTRY/owner/holdfast.
# It also pushes REGISTRY/previous, with the build in PREVIOUS, and REGISTRY/clients. Nothing is pulled: the base image
# and the language runtimes are made of this host's programs. Works in the current directory.
set -eu -o pipefail
registry=$1 release=$2 previous=$3
here=$(dirname "$(realpath "$0")")
root=$(realpath "$here/../../../..")
# shellcheck source=test/interop/kubernetes/images/buildah.sh
. "$here/buildah.sh"

# `copy_programs TREE FILE...` includes their shared libraries.
copy_programs() { cp -L --parents "${@:2}" "$1" && copy_libraries "$@"; }
copy_libraries() {
  { ldd "${@:2}" 2> /dev/null || true; } | grep -oP '\s\K/(usr/)?lib\S+(?= \()' | sort -u | xargs cp -L --parents -t "$1"
}

# ---- A stand-in for the Dockerfile's base image ----
container=$(buildah from scratch)
tree=$(buildah mount "$container")
mkdir -p "$tree"/{etc,opt,var/lib,usr/{bin,sbin,lib,lib64}} && mkdir -m 1777 "$tree/tmp"
ln -s usr/{bin,sbin,lib,lib64} "$tree"
programs=(/usr/bin/{cat,cp,date,dpkg,echo,gzip,install,ln,ls,mkdir,mv,printenv,readlink,rm,sed,sh,sleep,tail,tar,timeout})
copy_programs "$tree" "${programs[@]}" /usr/sbin/useradd /lib/*-linux-gnu/lib{dl.so.2,pthread.so.0,rt.so.1,stdc++.so.6}
echo root:x:0:0::/root:/bin/sh > "$tree/etc/passwd"
echo root:x:0: > "$tree/etc/group"
echo 'USERGROUPS_ENAB yes' > "$tree/etc/login.defs"
echo 'hosts: files dns' > "$tree/etc/nsswitch.conf"
buildah config --env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$container"
buildah commit --quiet --rm "$container" localhost/debian:12-slim

# ---- The release ----
export PLAIN_HTTP=1
"$root/.ci/publish" image "$registry/Owner/holdfast" "$release"
"$root/.ci/publish" collect "$registry/Owner/holdfast" published "$release"
"$root/.ci/publish" push "$registry/Owner/holdfast" published
image=$(buildah images --quiet "$registry/owner/holdfast:$(node -p "require('$root/package.json').version + '-' + process.arch")")

# ---- The previous release, on the same layers ----
container=$(buildah from "$image")
tree=$(buildah mount "$container")
rm -r "${tree:?}"/opt/holdfast/{lib,docs}
cp -r "$previous"/{bin,lib,package.json} "$tree/opt/holdfast"
push "$container" "$registry/previous"

# ---- The holders, and the command of the manual's CronJob ----
container=$(buildah from "$image")
tree=$(buildah mount "$container")
mkdir "$tree/opt/jobs"
printf '#!/bin/sh\nsleep 3 && echo reported\n' > "$tree/opt/jobs/report" && chmod 755 "$tree/opt/jobs/report"
cp "$here"/holder.{mjs,py} "$tree/opt/holdfast"

library=$(/usr/bin/python3 -c 'import sysconfig; print(sysconfig.get_path("stdlib"))')
tar -C / --exclude 'config-*' --exclude test -c "${library#/}" | tar -C "$tree" -x
copy_programs "$tree" /usr/bin/python3 "$library"/lib-dynload/*.so

CGO_ENABLED=0 GOTOOLCHAIN=local GOPROXY=off go -C "$root/src/clients/go" build -o "$tree/opt/holdfast/holder" "$here/holder.go"

jlink --add-modules java.logging,java.net.http,jdk.crypto.ec --output "$tree/opt/java"
copy_libraries "$tree" "$tree"/opt/java/lib/*.so
javac -d "$tree/opt/holdfast/classes" -encoding UTF-8 "$root"/src/clients/java/src/main/java/com/example/holdfast/*.java "$here/Holder.java"
buildah config --workingdir /opt/holdfast --env PYTHONPATH=src/clients/python "$container"
push "$container" "$registry/clients"
