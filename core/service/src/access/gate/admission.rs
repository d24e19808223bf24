//! Decides whether a request may begin, or continue.

use klamm_access::{Actor, Groups, Kind, Operation, Policy};
use klamm_common::security::groups::text_claim;
use klamm_common::security::sasl::Credentials;

use super::{Exchange, Gate, is_for_metrics};
use crate::access::auditing::entry_for;
use crate::access::logins::Claim;
use crate::access::refusal::Refusal;
use crate::access::{AccessFlaw, Identities, Need};
use crate::{Caller, Cx, Proof, Timestamp, earliest};

/// A request waits this long for ACLs that are newer than itself. One that changes nothing is content with ACLs of this age.
const FRESH_MS: i64 = 1_000;

pub(super) enum Verdict {
    Allowed(Box<Caller>),
    Pending,
}

impl Gate {
    pub(super) fn decide<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        exchange: &mut Exchange,
    ) -> Result<Verdict, Refusal> {
        let mut caller = Box::new(exchange.sender.clone());
        let is_open = match &self.watch {
            Some(watch) => {
                watch.view.is_some()
                    && exchange.access.as_ref().is_some_and(|access| access.need == Need::Nothing)
            }
            None => !exchange.head.as_deref().is_some_and(is_for_metrics),
        };
        if is_open {
            return Ok(Verdict::Allowed(caller));
        }

        if caller.proof != Some(Proof::Certificate) {
            let missing = || Refusal::Unauthenticated("the request has no usable credentials".into());
            let claim = Claim::Presented(caller.credentials(self.logins.mechanism).ok_or_else(missing)?);
            let Some(credentials) = self.verify(cx, exchange, &claim)? else { return Ok(Verdict::Pending) };
            caller.verified = Some(credentials);
        }
        if self.watch.is_none() {
            return Ok(Verdict::Allowed(caller));
        }

        let Some(actor) = self.authorize(cx.now.monotonic, exchange)? else { return Ok(Verdict::Pending) };
        caller.verified.take_if(|_| exchange.on_behalf_of.is_some());
        if caller.verified.is_none()
            && exchange.head.is_some()
            && exchange.access.as_ref().is_some_and(|access| access.uses_kafka)
        {
            if actor.groups != Groups::default() {
                return Err(Refusal::Forbidden(
                    "a user with groups must present its own token on this route".into(),
                ));
            }
            let Some(token) = self.verify(cx, exchange, &Claim::Delegated(actor.name.clone()))? else {
                return Ok(Verdict::Pending);
            };
            caller.verified = Some(token);
        }

        (caller.principal, caller.address) = (Some(actor.principal()), actor.address);
        caller.actor = Some(actor);
        Ok(Verdict::Allowed(caller))
    }

    fn verify<C>(
        &mut self,
        cx: &mut Cx<'_, C>,
        exchange: &mut Exchange,
        claim: &Claim,
    ) -> Result<Option<Credentials>, Refusal> {
        exchange.login = Some(claim.key());
        let (credentials, check_at) = self.logins.verify(cx, claim)?.unzip();
        exchange.check_at = earliest([exchange.check_at, check_at]);
        Ok(credentials)
    }

    /// `None` while the request waits for newer ACLs.
    fn authorize(&mut self, now: Timestamp, exchange: &mut Exchange) -> Result<Option<Actor>, Refusal> {
        let watch = self.watch.as_ref().expect("the ACLs govern the service");
        let expires_at = watch.read_at.after_ms(self.config.max_age_ms.into());
        let decision = match watch.view.as_ref().filter(|_| now < expires_at) {
            Some(view) => self.apply(&view.policy, &watch.identities, exchange),
            None => {
                Err(Refusal::Unavailable("the service cannot read the cluster's ACLs; see its log".into()))
            }
        };

        let needs_newest =
            decision.is_err() || exchange.access.as_ref().is_some_and(|access| access.is_change);
        let is_outdated =
            watch.read_at.after_ms(if needs_newest { 0 } else { FRESH_MS }) < exchange.arrived_at;
        let patience = watch
            .reading_since
            .map_or(exchange.arrived_at, |at| at.min(exchange.arrived_at))
            .after_ms(FRESH_MS);
        if exchange.head.is_some() && is_outdated && watch.failure.is_none() && now < patience {
            self.watch.iter_mut().for_each(|watch| watch.refresh(exchange.arrived_at));
            exchange.check_at = earliest([exchange.check_at, Some(patience)]);
            return Ok(None);
        }

        exchange.check_at = earliest([exchange.check_at, decision.is_ok().then_some(expires_at)]);
        decision.map(Some)
    }

    fn apply(
        &self,
        policy: &Policy,
        identities: &Identities,
        exchange: &mut Exchange,
    ) -> Result<Actor, Refusal> {
        let forbidden = |denial: Box<klamm_access::Denial>| Refusal::Forbidden(denial.to_string());
        let mut actor = identify(identities, &exchange.sender)
            .ok_or_else(|| Refusal::Unauthenticated("the credentials name no principal".into()))?;
        exchange.attribute(&actor, None);

        // A connector may use its owner's own credentials.
        exchange
            .on_behalf_of
            .take_if(|named| Actor::decode(named.as_bytes()).is_some_and(|named| named.name == actor.name));
        if let Some(named) = &exchange.on_behalf_of {
            policy
                .check(&actor, Operation::ClusterAction, &Kind::Service.named(&self.config.service))
                .map_err(forbidden)?;
            let named = Actor::decode(named.as_bytes())
                .ok_or_else(|| Refusal::Forbidden("the header Klamm-On-Behalf-Of is invalid".into()))?;
            exchange.attribute(&named, Some(&actor));
            actor = named;
        }

        match &exchange
            .access
            .as_ref()
            .ok_or_else(|| Refusal::Forbidden("this route declares no permission".into()))?
            .need
        {
            Need::Permission(..) if AccessFlaw::RouteUnchecked.is_on(self.config.flaw) => {}
            Need::Permission(operation, resource) => {
                policy.check(&actor, *operation, resource).map_err(forbidden)?
            }
            Need::Any(operation, kind) if !policy.allows_any(&actor, *operation, *kind) => {
                return Err(Refusal::Forbidden(format!(
                    "{} lacks the permission {operation} on any {}",
                    actor.principal(),
                    kind.word()
                )));
            }
            Need::Any(..) | Need::Authentication | Need::Nothing => {}
        }
        Ok(actor)
    }
}

impl Exchange {
    fn attribute(&mut self, actor: &Actor, via: Option<&Actor>) {
        if let Some(entry) = &mut self.entry {
            let named = entry_for("", actor);
            (entry.principal, entry.address) = (named.principal, named.address);
            entry.via = via.map(|via| via.principal().to_string().into()).unwrap_or_default();
        }
    }
}

/// The user that a broker takes verified credentials for.
fn identify(identities: &Identities, sender: &Caller) -> Option<Actor> {
    let (name, groups) = match sender.proof.as_ref()? {
        Proof::Password(name, _) => (name.clone(), Groups::default()),
        Proof::Certificate => {
            (identities.certificate_names.apply(&sender.principal.as_ref()?.name)?, Groups::default())
        }
        Proof::Token(token) => {
            let token = token.text()?;
            (text_claim(token, &identities.subject_claim)?, Groups::of_token(token, &identities.groups_claim))
        }
    };
    (!name.is_empty()).then_some(Actor { name, groups, address: sender.address })
}
