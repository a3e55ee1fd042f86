# Three nodes on one machine, to try Holdfast out: npm run release && docker compose -f docs/deploy/containers/compose.yaml up
# Clients are redirected to the leader by host name, so they must run in this network:
#   docker compose -f docs/deploy/containers/compose.yaml exec n1 holdfast cluster status
name: holdfast

x-node: &node
  image: holdfast
  build: { context: ../../.., dockerfile: docs/deploy/containers/Dockerfile }
  configs: [{ source: cluster, target: /etc/holdfast/cluster.yaml }]
  restart: unless-stopped
  healthcheck:
    test: [CMD, holdfast, cluster, status]
    interval: 10s

services:
  n1: { <<: *node, environment: { HOLDFAST_ID: n1 }, volumes: ["n1:/var/lib/holdfast"] }
  n2: { <<: *node, environment: { HOLDFAST_ID: n2 }, volumes: ["n2:/var/lib/holdfast"] }
  n3: { <<: *node, environment: { HOLDFAST_ID: n3 }, volumes: ["n3:/var/lib/holdfast"] }

volumes: { n1: {}, n2: {}, n3: {} }

configs:
  cluster:
    content: |
      clusterName: compose
      members:
        - { id: n1, peer: "n1:7410", http: "n1:7400" }
        - { id: n2, peer: "n2:7410", http: "n2:7400" }
        - { id: n3, peer: "n3:7410", http: "n3:7400" }
      # Bind all addresses, because a container gets a new one at each start.
      listen: { http: 0.0.0.0:7400, peer: 0.0.0.0:7410 }
      # There is no TLS or authentication, so no port is published. To publish one, bind it to
      # loopback: ports: ["127.0.0.1:7400:7400"]
      security: { open: true }
