# A cluster of three nodes on one machine:
#
#   CACHED_PASSWORD=secret docker compose -f deploy/docker/compose.yaml up --build
#   redis-cli -p 6380 -a secret PING
#
# Each node may use 512 MiB, so the cluster needs 1.5 GiB. For another limit per node, set NODE_MEMORY=2g
# before the first start.
#
# By default, locks and sessions can be evicted. To keep them, put the line CACHED_EVICT_DB=1 in the
# file .env beside this one, and use database 1 for cached data. CACHED_EVICT=cache:,page: selects keys by prefix.
#
# Stopping a node does not remove it from the cluster. To shrink the cluster, export CACHED_PASSWORD,
# and remove the node first by running these commands in this directory:
#
#   id=$(docker compose exec -e CACHED_PASSWORD="$CACHED_PASSWORD" node-3 cached status --output json | jq -r .asked)
#   docker compose exec -e CACHED_PASSWORD="$CACHED_PASSWORD" node-1 cached remove "$id"
#   docker compose down --volumes node-3
#
# Then delete its service from this file. Fewer than three nodes cannot tolerate a failure.
name: cached

x-node: &node
  image: cached
  pull_policy: never # node-1 builds the image for all nodes
  # All nodes use the same command and can start in any order.
  command: ["--join", "node-1,node-2,node-3", "--bootstrap-expect", "3"]
  environment:
    CACHED_REQUIREPASS: ${CACHED_PASSWORD:?set CACHED_PASSWORD}
    CACHED_EVICT_DB: # passed on if it is set
    CACHED_EVICT: # likewise
    CACHED_MAXMEMORY: 75% # of mem_limit; the rest is for the kernel and for commands such as cached backup
  mem_limit: ${NODE_MEMORY:-512m}
  restart: unless-stopped
  stop_grace_period: 30m # a node exits by itself, and must not be killed while it hands over its data
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  node-1:
    <<: *node
    build:
      context: ../..
      dockerfile: deploy/docker/Dockerfile
    hostname: node-1
    ports: ["127.0.0.1:6379:6379", "127.0.0.1:9121:9121"]
    volumes: ["node-1:/data"]
  node-2:
    <<: *node
    hostname: node-2
    ports: ["127.0.0.1:6380:6379"]
    volumes: ["node-2:/data"]
  node-3:
    <<: *node
    hostname: node-3
    ports: ["127.0.0.1:6381:6379"]
    volumes: ["node-3:/data"]

volumes:
  node-1:
  node-2:
  node-3:
