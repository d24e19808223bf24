# Three nodes, each broker and controller: localhost:9092, 9093 and 9094 from this machine, node-1:19092 and so on from other services.
#
#     docker compose -f compose.cluster.yaml up

x-node: &node
  build: .
  image: klamm
  stop_grace_period: 30s

x-environment: &environment
  CLUSTER_ID: 4L6g3nShT-eMCtK--X86sw
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@node-1:29093,2@node-2:29093,3@node-3:29093
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
  KAFKA_LISTENERS: HOST://:9092,PLAINTEXT://:19092,CONTROLLER://:29093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: 2

services:
  node-1:
    <<: *node
    ports:
      - "127.0.0.1:9092:9092"
    environment:
      <<: *environment
      KAFKA_NODE_ID: 1
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,PLAINTEXT://node-1:19092
    volumes:
      - data-1:/var/lib/klamm

  node-2:
    <<: *node
    ports:
      - "127.0.0.1:9093:9092"
    environment:
      <<: *environment
      KAFKA_NODE_ID: 2
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9093,PLAINTEXT://node-2:19092
    volumes:
      - data-2:/var/lib/klamm

  node-3:
    <<: *node
    ports:
      - "127.0.0.1:9094:9092"
    environment:
      <<: *environment
      KAFKA_NODE_ID: 3
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9094,PLAINTEXT://node-3:19092
    volumes:
      - data-3:/var/lib/klamm

volumes:
  data-1:
  data-2:
  data-3:
