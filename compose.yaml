# One broker: localhost:9092 from this machine, broker:19092 from other services.
#
#     docker compose up

services:
  broker:
    build: .
    image: klamm
    ports:
      - "127.0.0.1:9092:9092"
    environment:
      KAFKA_LISTENERS: HOST://:9092,PLAINTEXT://:19092
      KAFKA_ADVERTISED_LISTENERS: HOST://localhost:9092,PLAINTEXT://broker:19092
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,PLAINTEXT:PLAINTEXT
    volumes:
      - data:/var/lib/klamm
    stop_grace_period: 30s

volumes:
  data:
