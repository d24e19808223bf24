//! Tests of the parsers, and of the decisions that the simulator's model of Kubernetes does not reach.

mod parsers;
mod passes;
