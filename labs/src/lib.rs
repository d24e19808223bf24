//! Laboratory for students' programs: any program that reads and writes Maelstrom's messages, one JSON object per line.
//!
//! A [`plan::Plan`] says all that a run asks and breaks; it is drawn from a seed. A [`world`] plays it: it gives one message
//! at a time to one program, waits until that program rests, and only then lets simulated time go on. What clients were told
//! is judged by the [`workloads`]. [`campaign`] runs many seeds, [`shrink`] finds the shortest run that fails in the same way,
//! [`grade`] gives points.

pub mod campaign;
pub mod grade;
pub mod message;
pub mod network;
mod order;
pub mod picture;
pub mod plan;
pub mod program;
pub mod run;
mod services;
pub mod shrink;
mod timing;
pub mod workloads;
pub mod world;

/// Milliseconds of simulated time since a run began.
pub type Ms = u64;
