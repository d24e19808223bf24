//! Formats without a registry: JSON, delimited text and Kafka's primitive serializers.
