//! A controller among others says once in its life what it can do and where it is found: levels of features change only
//! when every controller works at them.
//!
//! Source: KIP-919. Kafka: `ControllerRegistrationManager`.

use klamm_wire::ErrorCode;
use klamm_wire::messages::Response;

use crate::controller::{METADATA_VERSION_OF_CONTROLLERS, controller_registration_of};
use crate::edge::{Effects, Purpose};
use crate::flaw::Flaw;
use crate::image::METADATA_VERSION;
use crate::node::Node;
use crate::node::peers::{Lost, PeerCall};
use crate::time::Now;
use crate::timer::Timer;

const VERSION: i16 = 0;

/// How far a controller is with it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum ControllerRegistration {
    #[default]
    Due,
    PeerCall,
    Done,
}

impl Node {
    /// Whether this controller ought to be known to all and is not: levels of features would not change.
    pub fn lacks_controller_registration(&self) -> bool {
        let id = self.env.config.node_id;
        self.env.config.roles.controller
            && self.env.image.feature(METADATA_VERSION) >= METADATA_VERSION_OF_CONTROLLERS
            && self.metadata.quorum.has_company()
            && !self.env.image.controllers().any(|controller| controller.controller_id == id)
    }

    /// Registers this controller, if that is due, there is somebody to tell, and the metadata may say it.
    pub(crate) fn maybe_register_controller(&mut self, now: Now, fx: &mut Effects) {
        let may_be_recorded = self.env.image.feature(METADATA_VERSION) >= METADATA_VERSION_OF_CONTROLLERS;
        let is_due =
            self.env.config.roles.controller && self.controller_registration == ControllerRegistration::Due;
        if !is_due || !may_be_recorded || !self.metadata.quorum.has_company() {
            return;
        }
        // The same disk is the same controller: it is written down once.
        let directory = self.directories[0]
            .meta
            .as_ref()
            .expect("directories are read before a controller registers")
            .directory_id;
        let request = controller_registration_of(&self.env.config, directory);
        if self.ask_controller(
            now,
            fx,
            Purpose::Forward,
            VERSION,
            request.into(),
            PeerCall::ControllerRegistration,
        ) {
            self.controller_registration = ControllerRegistration::PeerCall;
        }
    }

    /// The active controller has taken it down, or its answer is lost.
    pub(crate) fn on_controller_registered(&mut self, now: Now, answer: &Result<Response, Lost>) {
        if answer.is_err() && self.env.config.has_flaw(Flaw::RegistrationNotRepeated) {
            return;
        }
        let is_done = matches!(
            answer,
            Ok(Response::ControllerRegistration(answer)) if answer.error_code == ErrorCode::NONE
        );
        self.controller_registration =
            if is_done { ControllerRegistration::Done } else { ControllerRegistration::Due };
        // A broker looks again with its next heartbeat.
        if !is_done && !self.env.config.roles.broker {
            let retry_at = now.monotonic.after_ms(self.env.config.quorum_retry_backoff_ms.max(1));
            self.env.timers.arm(Timer::Lifecycle, retry_at);
        }
    }
}
