#!/usr/bin/env bash
# Runs pods.full.test.ts on a new kind cluster, with a registry on kind's network. Needs root and Docker.
set -eu -o pipefail
name=holdfast-test-$$ work=$(mktemp -d)
export TEST_KUBECONFIG=$work/kubeconfig TEST_REGISTRY
trap 'jobs -p | xargs -r kill; kind delete cluster --name "$name" --kubeconfig "$TEST_KUBECONFIG"; rm -rf "$work"' EXIT
kind create cluster --name "$name" --kubeconfig "$TEST_KUBECONFIG" --wait 5m

node=$name-control-plane
TEST_REGISTRY=$(docker inspect --format '{{ .NetworkSettings.Networks.kind.Gateway }}' "$node"):5001
echo "{ version: 0.1, http: { addr: '$TEST_REGISTRY' }, storage: { filesystem: { rootdirectory: $work/registry } } }" > "$work/registry.yaml"
docker-registry serve "$work/registry.yaml" > "$work/registry.log" 2>&1 &
echo "[host.\"http://$TEST_REGISTRY\"]" | docker exec -i "$node" install -D /dev/stdin "/etc/containerd/certs.d/$TEST_REGISTRY/hosts.toml"

npm run test:full -- kubernetes/pods
