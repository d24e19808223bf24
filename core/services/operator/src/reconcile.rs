//! What the passes of all kinds share: reading the resource, and writing its status.

use crate::json::Json as _;
use crate::kubernetes::api::ApiRequest;
use crate::kubernetes::{Kind, Object};
use crate::outcome::Outcome;
use crate::pass::{Flow, Pass, Step, Stop};
use crate::{connect, connector, kafka, rebalance, topic, user};

/// What a pass does next.
#[derive(Debug)]
pub(crate) enum Next {
    Step(Box<Step>),
    /// The pass has ended. The flag says whether the conditions of the resource have changed.
    End(Outcome, bool),
}

pub(crate) fn advance(pass: &mut Pass) -> Next {
    match run(pass) {
        Ok((outcome, has_changed)) => Next::End(outcome, has_changed),
        Err(Stop::Step(step)) => Next::Step(step),
        Err(Stop::End(outcome) | Stop::Final(outcome)) => Next::End(outcome, true),
    }
}

fn run(pass: &mut Pass) -> Flow<(Outcome, bool)> {
    topic::maybe_delete_missing(pass)?;
    let Some(resource) = pass.get(&pass.key)? else { return Ok((Outcome::Gone, false)) };
    let outcome = match pass.outcome.clone() {
        Some(outcome) => outcome,
        None => match reconcile(pass, &resource) {
            Ok(outcome) | Err(Stop::End(outcome) | Stop::Final(outcome)) => {
                pass.outcome.insert(outcome).clone()
            }
            Err(step) => return Err(step),
        },
    };
    if matches!(outcome, Outcome::Conflict | Outcome::Gone) {
        return Ok((outcome, false));
    }
    let previous = &resource["status"]["conditions"];
    let conditions = outcome.conditions(&pass.warnings, previous.items(), pass.now.wall_ms);
    let has_changed = pass.once("conditions", |_| Ok(*previous != conditions))? == true;
    let updated = resource.edited(|json| {
        let status = json["status"].members();
        status.extend(pass.status.entries().map(|(key, value)| (key.clone(), value.clone())));
        status.retain(|_, value| !value.is_null());
        status.insert("conditions".into(), conditions);
        status.insert("observedGeneration".into(), resource["metadata"]["generation"].clone());
    });
    if updated["status"] != resource["status"] {
        pass.api(ApiRequest::UpdateStatus(updated), "")?;
    }
    Ok((outcome, has_changed))
}

fn reconcile(pass: &mut Pass, resource: &Object) -> Flow<Outcome> {
    match resource.key().kind {
        Kind::Kafka => kafka::reconcile(pass, resource),
        Kind::KafkaNodePool => kafka::pool::reconcile(pass, resource),
        Kind::KafkaTopic => topic::reconcile(pass, resource),
        Kind::KafkaUser => user::reconcile(pass, resource),
        Kind::KafkaConnect => connect::reconcile(pass, resource),
        Kind::KafkaConnector => connector::reconcile(pass, resource),
        Kind::KafkaRebalance => rebalance::reconcile(pass, resource),
        _ => Ok(Outcome::Gone),
    }
}
