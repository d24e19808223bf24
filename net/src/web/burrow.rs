//! Burrow's paths, for checks that ask for them. A group is told by the node that coordinates it.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Router;
use axum::extract::{Path, Request, State};
use axum::http::StatusCode;
use axum::http::header::{CONTENT_TYPE, HOST};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use klamm_core::figures::{GroupKind, GroupPlace};
use klamm_core::image::Topic;
use klamm_core::node::Node;
use klamm_core::types::TopicIdPartition;
use serde_json::{Value, json};

use crate::metrics::Metrics;
use crate::metrics::burrow::{Commit, Progress, Status, status};
use crate::platform::Platform;

/// Topics, or partitions of groups, that are read between two inputs of the node.
const SLICE: usize = 64;

/// The cluster and the group or topic in a path.
type Names = Path<(String, String)>;

pub(super) fn router<P: Platform>(metrics: &Metrics<P>) -> Router {
    Router::new()
        .route("/burrow/admin", get(async || "GOOD"))
        .route("/v3/kafka", get(clusters::<P>))
        .route("/v3/kafka/{cluster}/topic", get(topics::<P>))
        .route("/v3/kafka/{cluster}/topic/{topic}", get(topic_offsets::<P>))
        .route("/v3/kafka/{cluster}/consumer", get(consumers::<P>))
        .route("/v3/kafka/{cluster}/consumer/{group}", get(consumer::<P>))
        .route(
            "/v3/kafka/{cluster}/consumer/{group}/status",
            get(|State(metrics): State<Metrics<P>>, Path(names): Names, request: Request| {
                tell(metrics, names, request, false)
            }),
        )
        .route(
            "/v3/kafka/{cluster}/consumer/{group}/lag",
            get(|State(metrics): State<Metrics<P>>, Path(names): Names, request: Request| {
                tell(metrics, names, request, true)
            }),
        )
        .with_state(metrics.clone())
}

async fn clusters<P: Platform>(State(metrics): State<Metrics<P>>, request: Request) -> Response {
    match metrics.window().look(|node| node.image().cluster_id.to_string()).await {
        Some(id) => answer(&request, StatusCode::OK, "cluster list returned", ("clusters", json!([id]))),
        None => unavailable(&request),
    }
}

async fn topics<P: Platform>(State(metrics): State<Metrics<P>>, request: Request) -> Response {
    let name = |topic: &Arc<Topic>| topic.name.clone();
    let topics = metrics.window().walk(name, |node, after| node.topics_after(after.as_deref(), SLICE)).await;
    let Some(topics) = topics else { return unavailable(&request) };
    let names: Value = topics.iter().map(|topic| &*topic.name).collect();
    answer(&request, StatusCode::OK, "topic list returned", ("topics", names))
}

/// The end offsets of a topic by partition; -1 where no leader responds.
async fn topic_offsets<P: Platform>(
    State(metrics): State<Metrics<P>>,
    Path((_, name)): Names,
    request: Request,
) -> Response {
    let partitions = move |node: &Node| {
        let topic = node.image().topic(&name)?;
        Some(topic.partitions.keys().map(|index| topic.partition(*index)).collect::<Vec<_>>())
    };
    let ids = match metrics.window().look(partitions).await {
        Some(Some(ids)) => ids,
        Some(None) => return error(&request, StatusCode::NOT_FOUND, "cluster or topic not found"),
        None => return unavailable(&request),
    };
    let ends: BTreeMap<_, _> = metrics.window().survey(ids.clone()).await.into_iter().flatten().collect();
    let offsets = ids.iter().map(|id| ends.get(id).map_or(-1, |ends| ends.end)).collect();
    answer(&request, StatusCode::OK, "topic offsets returned", ("offsets", offsets))
}

async fn consumers<P: Platform>(State(metrics): State<Metrics<P>>, request: Request) -> Response {
    let read = |node: &Node, after: Option<GroupPlace>| {
        node.groups_after(after.as_ref(), SLICE).into_iter().map(|group| (group.place, group.kind)).collect()
    };
    let groups = metrics.window().walk(|(place, _): &(GroupPlace, GroupKind)| place.clone(), read).await;
    let Some(groups) = groups else { return unavailable(&request) };
    let consumers = groups.iter().filter(|(_, kind)| *kind != GroupKind::Share);
    let mut names: Vec<&str> = consumers.map(|(place, _)| &*place.group).collect();
    names.sort_unstable();
    answer(&request, StatusCode::OK, "consumer list returned", ("consumers", json!(names)))
}

/// The recent commits of a group: for each topic, a list indexed by partition.
async fn consumer<P: Platform>(
    State(metrics): State<Metrics<P>>,
    Path((_, name)): Names,
    request: Request,
) -> Response {
    let group = match metrics.group(name.as_str().into()).await {
        Some(Some(group)) => group,
        Some(None) => return error(&request, StatusCode::NOT_FOUND, "cluster or consumer not found"),
        None => return unavailable(&request),
    };
    let mut topics: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
    // A group has all partitions of its topics, in order.
    for progress in group.values() {
        let offsets: Value = progress.commits.iter().map(commit).collect();
        let partition =
            json!({ "offsets": offsets, "owner": "", "client_id": "", "current-lag": progress.lag });
        topics.entry(&progress.topic).or_default().push(partition);
    }
    answer(&request, StatusCode::OK, "consumer detail returned", ("topics", json!(topics)))
}

/// How a group does: all of its partitions, or those that are not well.
async fn tell<P: Platform>(
    metrics: Metrics<P>,
    (cluster, name): (String, String),
    request: Request,
    all: bool,
) -> Response {
    let Some(group) = metrics.group(name.as_str().into()).await else { return unavailable(&request) };
    let code = if group.is_some() { StatusCode::OK } else { StatusCode::NOT_FOUND };
    let (group, now_ms) = (group.unwrap_or_default(), metrics.wall_ms());
    let partition = |(id, it): (&TopicIdPartition, &Progress)| partition(*id, it, now_ms);
    let is_told = |(_, it): &(&TopicIdPartition, &Progress)| all || it.status(now_ms) != Status::Ok;
    let worst = group.iter().max_by_key(|(_, it)| it.lag);
    let filled = group.values().filter(|it| it.complete() >= 1.0).count();
    let told = json!({
        "cluster": cluster,
        "group": name,
        "status": if code == StatusCode::OK { status(&group, now_ms).name() } else { "NOTFOUND" },
        "complete": if group.is_empty() { 1.0 } else { filled as f64 / group.len() as f64 },
        "partitions": group.iter().filter(is_told).map(partition).collect::<Value>(),
        "partition_count": group.len(),
        "maxlag": worst.map(partition),
        "totallag": group.values().map(|it| it.lag).sum::<i64>(),
    });
    answer(&request, code, "consumer status returned", ("status", told))
}

fn commit(commit: &Commit) -> Value {
    json!({ "offset": commit.offset, "timestamp": commit.at_ms, "lag": commit.lag })
}

fn partition(id: TopicIdPartition, progress: &Progress, now_ms: i64) -> Value {
    json!({
        "topic": &*progress.topic,
        "partition": id.partition,
        "status": progress.status(now_ms).name(),
        "start": progress.commits.front().map(commit),
        "end": progress.commits.back().map(commit),
        "current_lag": progress.lag,
        "complete": progress.complete(),
    })
}

fn answer(request: &Request, code: StatusCode, message: &str, (name, told): (&str, Value)) -> Response {
    let mut body = json!({ "error": false, "message": message });
    body[name] = told;
    respond(request, code, body)
}

fn error(request: &Request, code: StatusCode, message: &str) -> Response {
    respond(request, code, json!({ "error": true, "message": message }))
}

fn unavailable(request: &Request) -> Response {
    error(request, StatusCode::SERVICE_UNAVAILABLE, "the node does not respond")
}

fn respond(request: &Request, code: StatusCode, mut body: Value) -> Response {
    let host = request.headers().get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    body["request"] = json!({ "url": request.uri().path(), "host": host });
    (code, [(CONTENT_TYPE, "application/json")], format!("{body}\n")).into_response()
}
