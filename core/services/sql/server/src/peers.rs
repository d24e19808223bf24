//! How a server proves to another one that it is a server, which alone may read raw state.

use klamm_common::security::sasl::{Credentials, Mechanism};
use klamm_service::access::{ON_BEHALF_OF, OwnAuthorization, parse_authorization};
use klamm_service::http::HeaderName;
use klamm_service::http::header::AUTHORIZATION;
use klamm_service::{Caller, Cx, Effect, HttpEffect, RequestHead};

use crate::node::{REPORTS_PATH, STATE_PATH};

/// The sender's own Kafka credentials. Without `authentication.method=CLUSTER`, the host may need the caller's in `Authorization`.
const SERVER_AUTHORIZATION: HeaderName = HeaderName::from_static("klamm-server-authorization");

/// Adds the proof to the requests for other servers among the effects from the index `first` on.
pub(crate) fn prove(cx: &mut Cx<'_, ()>, own: &OwnAuthorization, first: usize) {
    for effect in &mut cx.effects[first..] {
        let Effect::Http(_, HttpEffect::Request(head, _)) = effect else { continue };
        if cx.acls.is_some() && [STATE_PATH, REPORTS_PATH].contains(&head.uri.path()) {
            head.headers.remove(AUTHORIZATION);
            head.headers.remove(ON_BEHALF_OF);
            head.sign();
        } else if head.uri.path() == STATE_PATH {
            let value = own.header(cx.instance.url.as_deref(), head);
            head.headers.extend(value.map(|value| (SERVER_AUTHORIZATION, value)));
        }
    }
}

/// The credentials that the sender claims as a server's. Kafka has yet to verify them.
pub(crate) fn credentials(cx: &Cx<'_, ()>, head: &RequestHead) -> Option<Credentials> {
    let own = cx.instance.clusters.values().find_map(|cluster| cluster.credentials.as_ref());
    let mut sender = Caller::default();
    sender.proof = parse_authorization(head.headers.get(SERVER_AUTHORIZATION)?);
    sender.credentials(own.map_or(Mechanism::Plain, |own| own.mechanism))
}
