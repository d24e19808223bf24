//! Who waits for the offsets topic.

use klamm_wire::ApiKey;

use super::*;
use crate::connection::Call;
use crate::edge::{Client, ListenerKind};
use crate::group::FindKeys;
use crate::security::Principal;

/// Goal: who looks for a coordinator before there is an offsets topic waits for it, all of them as long as the first.
#[test]
fn who_looks_for_a_coordinator_waits_for_the_offsets_topic() {
    let mut stage = Stage::new(Config::default());
    let mut coordinator = GroupCoordinator::new();
    let look = |connection| {
        let call = Call {
            ticket: Ticket { connection: ConnId(connection), sequence: 0 },
            api_key: ApiKey::FindCoordinator,
            api_version: 4,
            client_id: None,
            peer: Client { host: "h".into(), listener: "PLAINTEXT".into(), kind: ListenerKind::Broker },
            principal: Principal::anonymous(),
            by_token: false,
            groups: Default::default(),
            is_own: false,
        };
        (call, FindKeys { key_type: 0, keys: vec![GROUP.into()] })
    };
    let deadline = stage.now.monotonic.after_ms(2000);
    for connection in [1, 2] {
        let (call, keys) = look(connection);
        coordinator.park_find(&mut stage.cx(), call, keys);
        stage.advance_ms(500);
        assert_eq!(stage.next_deadline(), Some(deadline));
    }
    assert_eq!(coordinator.take_waiting_for_topic(&mut stage.cx()), [look(1), look(2)]);
    assert_eq!(stage.next_deadline(), None);
    assert_eq!(coordinator.take_waiting_for_topic(&mut stage.cx()), []);
}
