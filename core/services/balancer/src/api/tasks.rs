//! User tasks: each request is a job of the engine, whose response is kept for a client that asks again.

use std::collections::VecDeque;

use bytes::Bytes;
use klamm_service::http::StatusCode;
use klamm_service::http::header::COOKIE;
use klamm_service::{Cx, RequestHead};
use serde_json::{Value, json};

use super::endpoints::{Question, TaskFilter};
use super::error::Error;
use super::{cluster_views, state_views, text};
use crate::engine::{Engine, JobId};
use crate::healing::Healer;
use crate::job::{Report, Work};
use crate::journal::Execution;

pub(super) const TASK_HEADER: &str = "user-task-id";
pub(super) const SESSION_COOKIE: &str = "JSESSIONID";
/// The finished tasks that are kept, and the bytes of their responses.
const KEPT_MAX: usize = 100;
const KEPT_BYTES_MAX: usize = 32 << 20;

/// A request that has been parsed.
#[derive(Clone, Debug)]
pub(super) struct Asked {
    pub(super) question: Question,
    /// The method and the URL.
    pub(super) url: String,
    /// What was sent in addition.
    pub(super) body: Bytes,
    pub(super) client: String,
    pub(super) is_json: bool,
    pub(super) is_verbose: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Answer {
    pub(super) status: StatusCode,
    pub(super) is_json: bool,
    pub(super) body: Bytes,
}

impl Answer {
    pub(super) fn new(status: StatusCode, is_json: bool, body: Value) -> Self {
        let body = if is_json {
            cluster_views::merged(body, json!({"version": 1})).to_string()
        } else {
            text::render(&body)
        };
        Self { status, is_json, body: body.into() }
    }

    pub(super) fn error(error: &Error, is_json: bool) -> Self {
        let body = if is_json { error.json().to_string() } else { error.text() + "\n" };
        Self { status: error.status, is_json, body: body.into() }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Task {
    pub(super) id: JobId,
    pub(super) asked: Asked,
    pub(super) answer: Option<Answer>,
    /// Whether its answer has been sent.
    pub(super) is_delivered: bool,
    started_ms: i64,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Tasks(VecDeque<Task>);

impl Tasks {
    pub(super) fn get_mut(&mut self, id: &JobId) -> Option<&mut Task> {
        self.0.iter_mut().find(|task| task.id == *id)
    }

    /// The task that a request repeats. A cookie counts only until its task has been answered.
    pub(super) fn repeated(&self, head: &RequestHead, asked: &Asked) -> Option<JobId> {
        let named = head.headers.get(TASK_HEADER).and_then(|value| value.to_str().ok());
        let cookies = head.headers.get_all(COOKIE).iter().filter_map(|value| value.to_str().ok());
        let mut cookies =
            cookies.flat_map(|line| line.split(';')).filter_map(|cookie| cookie.trim().split_once('='));
        let session = cookies.find(|(name, _)| *name == SESSION_COOKIE).map(|(_, value)| value);
        let is_named =
            |it: &&Task| named == Some(&*it.id.0) || (session == Some(&*it.id.0) && !it.is_delivered);
        let is_same = |it: &&Task| it.asked.url == asked.url && it.asked.body == asked.body;
        self.0.iter().filter(is_named).find(is_same).map(|task| task.id.clone())
    }

    pub(super) fn begin(
        &mut self,
        cx: &mut Cx<'_, ()>,
        engine: &mut Engine,
        healer: &mut Healer,
        asked: Asked,
    ) -> Result<JobId, Error> {
        if self.0.iter().filter(|task| task.answer.is_none()).count()
            >= engine.config.active_tasks_max as usize
        {
            return Err(Error::new(
                StatusCode::TOO_MANY_REQUESTS,
                "too many requests are in progress (max.active.user.tasks)",
            ));
        }
        healer.is_active = true;
        let work = match &asked.question {
            Question::Plan(order) => {
                let mut order = order.clone();
                (order.origin, order.client) = (asked.url.as_str().into(), asked.client.as_str().into());
                Work::Plan(order)
            }
            Question::Load | Question::PartitionLoad { .. } | Question::ClusterState { .. } => Work::Describe,
            Question::Stop => Work::Stop,
            Question::State { .. } | Question::UserTasks(_) => Work::Sync,
            Question::Sampling { is_paused } => {
                healer.is_sampling_paused = *is_paused;
                Work::Sync
            }
            Question::Admin { limits, healing } => {
                healing
                    .iter()
                    .for_each(|(kind, is_enabled)| kind.set_healed(&mut engine.config, *is_enabled));
                limits.map_or(Work::Sync, Work::Limit)
            }
        };
        let id = engine.begin(cx, work);
        self.0.push_back(Task {
            id: id.clone(),
            asked,
            answer: None,
            is_delivered: false,
            started_ms: cx.now.wall_ms,
        });
        Ok(id)
    }

    /// Answers the tasks whose jobs have ended.
    pub(super) fn collect(&mut self, engine: &mut Engine, healer: &Healer) {
        for index in 0..self.0.len() {
            let Some(result) = engine.take(&self.0[index].id) else { continue };
            let asked = &self.0[index].asked;
            self.0[index].answer = Some(match result {
                Ok(report) => {
                    Answer::new(StatusCode::OK, asked.is_json, self.body(engine, healer, asked, &report))
                }
                Err(error) => Answer::error(&error.into(), asked.is_json),
            });
        }
    }

    /// Forgets answered requests that made no plan, and the oldest tasks beyond the limits.
    pub(super) fn expire(&mut self) {
        self.0.retain(|task| !task.is_delivered || matches!(task.asked.question, Question::Plan(_)));
        loop {
            let sizes = self.0.iter().filter_map(|task| Some(task.answer.as_ref()?.body.len()));
            let (count, bytes) = (sizes.clone().count(), sizes.sum::<usize>());
            let is_full = count > KEPT_MAX || (count > 1 && bytes > KEPT_BYTES_MAX);
            let Some(oldest) = self.0.iter().position(|task| is_full && task.answer.is_some()) else {
                return;
            };
            self.0.remove(oldest);
        }
    }

    fn body(&self, engine: &Engine, healer: &Healer, asked: &Asked, report: &Report) -> Value {
        let message = |text: &str| json!({"message": text});
        match &asked.question {
            Question::Plan(_) => cluster_views::plan(report, asked.is_verbose),
            Question::State { substates, entries } => {
                state_views::state(engine, healer, substates, if asked.is_verbose { *entries } else { 0 })
            }
            Question::UserTasks(filter) => json!({"userTasks": self.list(engine, filter)}),
            Question::Load => cluster_views::load(&report.model),
            Question::PartitionLoad { topic, resource, entries } => {
                cluster_views::partition_load(&report.model, topic.as_ref(), resource, *entries)
            }
            Question::ClusterState { topic } => {
                cluster_views::cluster_state(&report.model, topic.as_ref(), asked.is_verbose)
            }
            Question::Stop if report.execution.is_some() => message("The running plan is being stopped."),
            Question::Stop => message("No plan is running."),
            Question::Sampling { is_paused: true } => message("Sampling is paused on this instance."),
            Question::Sampling { is_paused: false } => message("Sampling is resumed on this instance."),
            Question::Admin { limits: Some(_), .. } if report.execution.is_none() => {
                message("No plan is running, so no concurrency was changed.")
            }
            Question::Admin { .. } => message("The settings are changed."),
        }
    }

    /// The requests for plans to this instance, and the executed plans of all instances. The newest come first.
    fn list(&self, engine: &Engine, filter: &TaskFilter) -> Value {
        let own = self.0.iter().filter(|task| matches!(task.asked.question, Question::Plan(_)));
        let own =
            own.map(|task| Listed::of_task(task, engine.executions().find(|plan| plan.id == task.id.0)));
        let others = engine.executions().filter(|plan| self.0.iter().all(|task| task.id.0 != plan.id));
        let mut all: Vec<_> =
            own.chain(others.map(Listed::of_plan)).filter(|it| it.is_selected(filter)).collect();
        all.sort_by_key(|it| std::cmp::Reverse(it.started_ms));
        all.into_iter().take(filter.entries).map(|it| it.json(filter.has_responses)).collect()
    }
}

/// The response to a request whose plan was submitted through another instance, or before a restart.
pub(super) fn stored_response(plan: &Execution) -> Value {
    json!({"summary": cluster_views::summary(&plan.moves), "executionStarted": true})
}

/// An entry of `user_tasks`.
struct Listed<'a> {
    id: &'a str,
    url: &'a str,
    client: &'a str,
    started_ms: i64,
    status: &'static str,
    answer: Option<&'a Answer>,
    plan: Option<&'a Execution>,
}

impl<'a> Listed<'a> {
    fn of_task(task: &'a Task, plan: Option<&'a Execution>) -> Self {
        let status = match (plan, &task.answer) {
            (Some(plan), _) => state_views::task_status(plan),
            (None, None) => "Active",
            (None, Some(answer)) if answer.status.is_success() => "Completed",
            (None, Some(_)) => "CompletedWithError",
        };
        let (asked, answer) = (&task.asked, task.answer.as_ref());
        Self {
            id: &task.id.0,
            url: &asked.url,
            client: &asked.client,
            started_ms: task.started_ms,
            status,
            answer,
            plan,
        }
    }

    fn of_plan(it: &'a Execution) -> Self {
        let status = state_views::task_status(it);
        Self {
            id: &it.id,
            url: &it.request,
            client: &it.client,
            started_ms: it.started_ms,
            status,
            answer: None,
            plan: Some(it),
        }
    }

    fn is_selected(&self, filter: &TaskFilter) -> bool {
        let endpoint =
            self.url.split('?').next().and_then(|path| path.rsplit('/').next()).unwrap_or_default();
        [
            (&filter.ids, self.id),
            (&filter.clients, self.client),
            (&filter.endpoints, endpoint),
            (&filter.statuses, self.status),
        ]
        .iter()
        .all(|(wanted, value)| wanted.is_empty() || wanted.contains(&value.to_ascii_lowercase()))
    }

    fn json(&self, has_response: bool) -> Value {
        let mut entry = json!({
            "UserTaskId": self.id,
            "RequestURL": self.url,
            "ClientIdentity": self.client,
            "StartMs": self.started_ms.to_string(),
            "Status": self.status,
        });
        match (self.answer, self.plan) {
            _ if !has_response => {}
            (Some(answer), _) => entry["originalResponse"] = String::from_utf8_lossy(&answer.body).into(),
            (None, Some(plan)) => entry["originalResponse"] = stored_response(plan).to_string().into(),
            (None, None) => {}
        }
        entry
    }
}
