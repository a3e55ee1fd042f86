# shellcheck shell=bash
# Confines buildah to the current directory: it uses none of the host's images, registries or credentials.
export TMPDIR=$PWD BUILDAH_ISOLATION=chroot REGISTRY_AUTH_FILE=$PWD/auth.json
export CONTAINERS_CONF=$PWD/containers.conf CONTAINERS_STORAGE_CONF=$PWD/storage.conf CONTAINERS_REGISTRIES_CONF=$PWD/registries.conf
echo '{}' > auth.json
echo 'unqualified-search-registries = []' > registries.conf
printf '[network]\nnetwork_config_dir = "%s"\n' "$PWD/networks" > containers.conf
printf '[storage]\ndriver = "overlay"\ngraphroot = "%s"\nrunroot = "%s"\n' "$PWD/storage" "$PWD/run" > storage.conf

# `push CONTAINER IMAGE`
push() { buildah commit --quiet --rm "$1" "$2" && buildah push --quiet --tls-verify=false "$2"; }
