//! Errors in Cruise Control's form. Clients search them for the names of Java exceptions, so those are kept.

use klamm_service::http::StatusCode;
use serde_json::{Value, json};

use crate::job::JobError;
use crate::planner::PlanError;

#[derive(Clone, Debug)]
pub(super) struct Error {
    pub(super) status: StatusCode,
    exception: &'static str,
    message: String,
    /// The constraint and the partitions of an impossible plan.
    details: Option<Value>,
}

impl Error {
    pub(super) fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, exception: "UserRequestException", message: message.into(), details: None }
    }

    pub(super) fn invalid(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, message)
    }

    pub(super) fn text(&self) -> String {
        format!("{}: {}.", self.exception, self.message.trim_end_matches('.'))
    }

    pub(super) fn json(&self) -> Value {
        let mut body = json!({"errorMessage": self.text(), "stackTrace": self.text(), "version": 1});
        if let Some(details) = &self.details {
            body["impossible"] = details.clone();
        }
        body
    }
}

impl From<JobError> for Error {
    fn from(error: JobError) -> Self {
        let (exception, details) = match &error {
            JobError::Plan(PlanError::Impossible { goal, constraint, partitions }) => {
                let partitions: Vec<_> = partitions.iter().map(ToString::to_string).collect();
                let details = json!({"goal": goal.map(|it| it.name()), "constraint": constraint, "partitions": partitions});
                ("OptimizationFailureException", Some(details))
            }
            JobError::Plan(_) => ("IllegalArgumentException", None),
            JobError::Busy => ("OngoingExecutionException", None),
            JobError::TimedOut(_) => ("TimeoutException", None),
            JobError::Kafka(_) => ("KafkaException", None),
        };
        Self { status: StatusCode::INTERNAL_SERVER_ERROR, exception, message: error.to_string(), details }
    }
}
