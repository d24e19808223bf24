//! Tests of the processor API.
