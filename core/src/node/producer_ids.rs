//! Blocks of producer ids, which the controller gives to this broker.

use klamm_wire::ErrorCode;
use klamm_wire::messages::{AllocateProducerIdsRequest, Response};

use crate::api;
use crate::controller::ProducerIdBlock;
use crate::edge::{Effects, Purpose};
use crate::node::Node;
use crate::node::peers::{Lost, PeerCall};
use crate::time::Now;

const VERSION: i16 = 0;

impl Node {
    /// Asks for the next block of producer ids. Whoever waits for one is answered in any case.
    pub(crate) fn allocate_producer_ids(&mut self, now: Now, fx: &mut Effects) {
        let (broker_id, broker_epoch) = (self.env.config.node_id, self.lifecycle.broker_epoch());
        let request = AllocateProducerIdsRequest { broker_id, broker_epoch };
        let asked = PeerCall::ProducerIds;
        if !self.ask_controller(now, fx, Purpose::Forward, VERSION, request.into(), asked) {
            api::on_producer_id_block(self, now, fx, Err(ErrorCode::NOT_CONTROLLER));
        }
    }

    /// The controller has answered, or its answer is lost, and the block with it.
    pub(crate) fn on_producer_ids(&mut self, now: Now, fx: &mut Effects, answer: Result<Response, Lost>) {
        let block = match answer {
            Ok(Response::AllocateProducerIds(answer)) if answer.error_code == ErrorCode::NONE => {
                Ok(ProducerIdBlock { first: answer.producer_id_start, length: answer.producer_id_len })
            }
            Ok(Response::AllocateProducerIds(answer)) => Err(answer.error_code),
            Ok(other) => unreachable!("AllocateProducerIds is answered by {:?}", other.api_key()),
            Err(Lost) => Err(ErrorCode::REQUEST_TIMED_OUT),
        };
        api::on_producer_id_block(self, now, fx, block);
    }
}
