# The whole platform in one container. It has no authentication, so its ports are published only on this machine.
#
#     docker compose -f compose.platform.yaml up
#     docker compose -f compose.platform.yaml exec platform klamm user add admin      # the login for the console

services:
  platform:
    build: .
    image: klamm
    command: serve --config-from-env --with registry=0.0.0.0:8081,rest=0.0.0.0:8082,connect=0.0.0.0:8083,sql=0.0.0.0:8088,balancer=0.0.0.0:9090
    ports:
      - "127.0.0.1:9092:9092" # Kafka; other services use platform:19092
      - "127.0.0.1:9404:9404" # console and metrics
      - "127.0.0.1:8081:8081" # schema registry
      - "127.0.0.1:8082:8082" # REST proxy
      - "127.0.0.1:8083:8083" # Connect
      - "127.0.0.1:8088:8088" # SQL
      - "127.0.0.1:9090:9090" # balancer
    environment:
      KAFKA_LISTENERS: HOST://:9092,PLAINTEXT://:19092
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,PLAINTEXT://platform:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,PLAINTEXT:PLAINTEXT
      KAFKA_KLAMM_HTTP_LISTENER: 0.0.0.0:9404
    volumes:
      - data:/var/lib/klamm
    stop_grace_period: 30s

volumes:
  data:
