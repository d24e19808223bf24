//! Requests that ask several shards: the response leaves when all have answered.

use klamm_wire::messages::Response;

use crate::connection::Ticket;
use crate::sorted::SortedMap;

/// The requests that wait, by ticket.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Gathers(SortedMap<Ticket, Gather>);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Gather {
    /// Answers that have not come yet.
    left: usize,
    /// What has come so far.
    response: Response,
}

impl Gathers {
    /// A request waits for so many answers, at least one; its response begins as `empty`.
    pub(crate) fn begin(&mut self, ticket: Ticket, answers: usize, empty: Response) {
        assert!(answers > 0, "a request that asks several shards has to wait for at least one answer");
        let replaced = self.0.insert(ticket, Gather { left: answers, response: empty });
        assert!(replaced.is_none(), "{ticket:?} is already waiting for answers of shards");
    }

    /// Puts an answer into its response, by `add`. Returns the response if it was the last one.
    pub(crate) fn take_in(&mut self, ticket: Ticket, add: impl FnOnce(&mut Response)) -> Option<Response> {
        let gather =
            self.0.get_mut(&ticket).expect("an answer of a shard belongs to a request that waits for it");
        add(&mut gather.response);
        gather.left -= 1;
        let is_last = gather.left == 0;
        is_last.then(|| self.0.remove(&ticket).expect("it was just there").response)
    }
}
