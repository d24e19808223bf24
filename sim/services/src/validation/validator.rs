//! A broker's validator as a process, with the injected bugs between the two.

use klamm_core::schema_validation::SchemaVerdict;
use klamm_schema_client::{Settings, Validator};
use klamm_service::{Cx, Event, Halt, Input, Service, Timestamp};
use klamm_sim::workload::Mailbox;
use klamm_sim_host::Bug;

const OUTAGE_ADMITS: Bug = Bug::new("outage-admits", "a batch is appended if the registry is unavailable");
const OUTAGE_REJECTS: Bug = Bug::new("outage-rejects", "a batch is invalid if the registry is unavailable");
const PAYLOAD_UNCHECKED: Bug =
    Bug::new("payload-unchecked", "only the schema id is validated, whatever the topic says");
pub(super) const BUGS: &[Bug] = &[OUTAGE_ADMITS, OUTAGE_REJECTS, PAYLOAD_UNCHECKED];

#[derive(Clone, Debug)]
pub(super) struct HostedValidator {
    validator: Validator,
    mailbox: Mailbox,
    bug: Option<&'static str>,
}

impl HostedValidator {
    pub(super) fn new(settings: Settings, mailbox: Mailbox, bug: Option<&'static str>) -> Self {
        Self { validator: Validator::new(settings), mailbox, bug }
    }
}

impl Service for HostedValidator {
    type Call = ();
    type Reply = ();

    fn handle(&mut self, cx: &mut Cx<'_, ()>, mut input: Input<()>) {
        if input == Input::Stop {
            return cx.halt(Halt::Done);
        }
        self.validator.drive(cx, &mut input);
        for (token, mut check) in self.mailbox.take_checks() {
            assert!(
                check.rules.are_enabled(),
                "topic {} does not validate, but waits for the validator",
                check.topic
            );
            check.rules.validates_payload &= self.bug != Some(PAYLOAD_UNCHECKED.name);
            self.validator.submit(cx, token, check);
        }

        for (token, mut verdict) in self.validator.take_verdicts() {
            if let SchemaVerdict::Unavailable(reason) = &verdict {
                cx.observe(Event::debug("outage"));
                if self.bug == Some(OUTAGE_REJECTS.name) {
                    verdict = SchemaVerdict::Invalid(vec![(0, reason.clone())]);
                } else if self.bug == Some(OUTAGE_ADMITS.name) {
                    verdict = SchemaVerdict::Valid;
                }
            }
            self.mailbox.put_verdict(token, verdict);
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.validator.next_deadline()
    }
}
