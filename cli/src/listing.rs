//! Lists that need a response from every broker.

use crate::exit::{Failure, Outcome};
use crate::logging::say;

/// The whole list, if necessary from `wait_for_all`. If that fails, the part that is known, with the failure that must end the command.
pub(crate) fn completed<T>(
    (known, is_complete): (T, bool),
    wait_for_all: impl FnOnce() -> Result<T, Failure>,
) -> (T, Outcome) {
    if is_complete {
        return (known, Ok(()));
    }
    say("waiting for a broker that has not responded yet");
    match wait_for_all() {
        Ok(all) => (all, Ok(())),
        Err(failure) => {
            let what = format!("the list is incomplete: {}", failure.what);
            (known, Err(Failure { what, ..failure }))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exit::Exit;

    /// Goal: a command succeeds only with the whole list.
    #[test]
    fn a_partial_list_is_completed_or_fails() {
        assert_eq!(completed((1, true), || unreachable!()), (1, Ok(())));
        assert_eq!(completed((1, false), || Ok(2)), (2, Ok(())));

        let (known, outcome) = completed((1, false), || Err(Failure::new(Exit::Unreachable, "what", "why")));
        assert_eq!((known, outcome.map_err(|failure| failure.exit)), (1, Err(Exit::Unreachable)));
    }
}
