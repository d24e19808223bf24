//! Confluent's framing: the schema id in front of a payload, or in a header.
