//! A partition balancer with Cruise Control's REST API, as a state machine.
//!
//! | part | job |
//! |---|---|
//! | `monitor` | builds a [`Model`] of the cluster with the Kafka protocol, and derives rates from successive samples |
//! | `planner` | [`plan`], a pure function from a model and a [`Request`] to moves |
//! | `journal` | the topic in which all instances keep plans and their progress |
//! | `executor` | carries out the running plan, on the one instance that has claimed it |
//! | [`Engine`] | a service that runs jobs over these parts. `klamm cluster balance` embeds it |
//! | [`Balancer`] | the engine with the REST API and self-healing |
//!
//! `docs/operate/balancer.md` is the manual, and decision 0034 gives the reasons for the design.

#![forbid(unsafe_code)]

mod api;
mod calls;
mod config;
mod engine;
mod executor;
mod flaw;
mod healing;
mod job;
mod journal;
mod model;
mod monitor;
mod order;
mod planner;
mod service;

#[doc(hidden)]
pub use api::{endpoints, routes};
pub use config::{Authorization, Config, ConfigError, SelfHealing};
pub use engine::{Engine, JobId};
pub use flaw::Flaw;
pub use job::{JobError, Report, Work};
pub use journal::{Execution, Limits, MoveState, Progress};
pub use model::{Broker, BrokerLoad, Change, Disk, Model, Move, MoveKind, Partition, Replica, Totals};
pub use monitor::Capacities;
pub use order::{Order, Strategy};
pub use planner::{Goal, GoalResult, Plan, PlanError, Request, Scope, Thresholds, plan};
pub use service::Balancer;

/// The pattern of topic names in an [`Order`].
pub use klamm_java::Regex;
