//! Why a topic is not ready, in words that name the remedy.

use std::fmt;

use klamm_client::ErrorClass;
use klamm_client::admin::{AdminError, ApiError};
use klamm_common::security::sasl::LoginError;
use klamm_wire::ErrorCode;

use crate::Str;

/// A request of a [`TopicSetup`](super::TopicSetup).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SetupStep {
    /// Whether the topic exists.
    Describe,
    /// The creation of a topic that is missing.
    Create,
    /// The configuration of the topic.
    DescribeConfigs,
}

/// Why an attempt of a [`TopicSetup`](super::TopicSetup) has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SetupError {
    /// A broker has rejected the credentials.
    Authentication(LoginError),
    /// A request has failed as a whole.
    Cluster(AdminError),
    /// The client lacks the permission for this step on this topic.
    Denied(Str, SetupStep, ApiError),
    /// A broker has refused this step on this topic for another reason.
    Refused(Str, SetupStep, ApiError),
    /// The topic needs one partition, and has this many.
    Partitions(Str, usize),
    /// The topic must be compacted, and has this `cleanup.policy`.
    NotCompacted(Str, Str),
}

impl SetupError {
    pub(super) fn of_broker(topic: &Str, step: SetupStep, error: ApiError) -> Self {
        let denials = [ErrorCode::TOPIC_AUTHORIZATION_FAILED, ErrorCode::CLUSTER_AUTHORIZATION_FAILED];
        match denials.contains(&error.code) {
            true => Self::Denied(topic.clone(), step, error),
            false => Self::Refused(topic.clone(), step, error),
        }
    }

    /// The broker's error code for the topic, if there is one.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            Self::Denied(_, _, error) | Self::Refused(_, _, error) => Some(error.code),
            _ => None,
        }
    }

    /// Whether it can pass without an administrator's help.
    pub fn is_retriable(&self) -> bool {
        matches!(self, Self::Cluster(AdminError::TimedOut(_)))
            || self.code().is_some_and(|code| ErrorClass::of(code).is_retriable())
    }
}

impl fmt::Display for SetupError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Authentication(error) => write!(f, "authentication with Kafka failed: {error}"),
            Self::Cluster(error) => write!(f, "a request to Kafka failed: {error}"),
            Self::Denied(topic, step, error) | Self::Refused(topic, step, error) => {
                let (action, remedy) = match step {
                    SetupStep::Describe => ("describe", "Describe permission on it"),
                    SetupStep::Create => ("create", "Create permission on it, or create the topic"),
                    SetupStep::DescribeConfigs => {
                        ("describe the configuration of", "DescribeConfigs permission on it")
                    }
                };
                write!(f, "cannot {action} the topic {topic}: {error}")?;
                if matches!(self, Self::Denied(..)) {
                    write!(f, "; grant the Kafka principal the {remedy}")?;
                }
                Ok(())
            }
            Self::Partitions(topic, count) => write!(
                f,
                "the topic {topic} has {count} partitions, but its records need one order: use a topic with one partition"
            ),
            Self::NotCompacted(topic, policy) => write!(
                f,
                "the topic {topic} has cleanup.policy={policy}, so retention would delete its records: set cleanup.policy=compact"
            ),
        }
    }
}

impl std::error::Error for SetupError {}
