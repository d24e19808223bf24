//! Who has to log in: in a share of the runs nodes at their controllers, and guests at brokers.

use klamm_core::config::{Config, MechanismConfig, SecurityProtocol};
use klamm_core::security::delegation::TokenKey;
use klamm_core::security::sasl::{Credentials, Mechanism, Scram};
use klamm_wire::Secret;

use crate::clients::guest::GuestConfig;
use crate::clients::porter::PorterConfig;
use crate::clock::Time;
use crate::random::Stream;
use crate::world::address::{CONTROLLER_LISTENER, GUEST_LISTENER};

/// In so many of a million runs with guests there are delegation tokens.
const TOKENS: u32 = 500_000;

/// No login of a guest lasts longer, if it has an end.
const GUEST_MS_MAX: i64 = 4_000;

/// Those who log in, and who says that they may.
#[derive(Clone, Debug)]
pub(super) struct Guests {
    pub(super) porter: (Time, PorterConfig),
    pub(super) guests: Vec<(Time, GuestConfig)>,
}

/// Secures the listeners.
pub(super) fn secure(seed: u64, configs: &mut [Config]) -> Guests {
    let random = &mut Stream::new(seed, "logins");
    let mut lifetime = || match random.chance(200_000) {
        true => 0,
        false => i64::try_from(random.scaled(2_000, 20_000)).expect("small"),
    };
    // Guests come and go: few of them would see the end of a long login.
    let scram = MechanismConfig { max_reauth_ms: lifetime().min(GUEST_MS_MAX), ..MechanismConfig::default() };
    let password = Secret::from("node-secret");
    let nodes = MechanismConfig {
        passwords: [("node".into(), password.clone())].into(),
        max_reauth_ms: lifetime(),
        ..MechanismConfig::default()
    };
    let credentials =
        Credentials { mechanism: Mechanism::Plain, username: "node".into(), password, by_token: false };
    let delay_ms = i64::try_from(random.scaled(1, 200)).expect("small");
    // Of their own, so that the other runs stay as they are.
    let tokens = &mut Stream::new(seed, "delegation tokens");
    let token_ms = tokens.chance(TOKENS).then(|| tokens.between(500, 8_000));
    for config in configs {
        if token_ms.is_some() {
            config.delegation.key = Some(TokenKey(Secret::from("token-secret")));
            config.delegation.check_interval_ms = 2_000;
        }
        let mechanisms = Scram::ALL.map(|of| (Mechanism::Scram(of), scram.clone()));
        config.secured_listeners.insert(GUEST_LISTENER.into(), SecurityProtocol::SaslPlaintext);
        config.sasl.listeners.insert(GUEST_LISTENER.into(), mechanisms.into());
        config.sasl.failed_delay_ms = delay_ms;
        if !config.controller_listeners.is_empty() {
            config.secured_listeners.insert(CONTROLLER_LISTENER.into(), SecurityProtocol::SaslPlaintext);
            let mechanisms = [(Mechanism::Plain, nodes.clone())].into();
            config.sasl.listeners.insert(CONTROLLER_LISTENER.into(), mechanisms);
            config.sasl.at_controllers = Some(credentials.clone());
        }
    }
    let users: Vec<Scram> = (0..random.between(1, 4)).map(|_| *random.pick(&Scram::ALL)).collect();
    let start = |random: &mut Stream| Time::default().after_ms(random.below(500));
    let guest = |(user, scram): (usize, &Scram)| {
        let config = GuestConfig { user, scram: *scram, pause_ms_max: random.scaled(10, 1_000), token_ms };
        (start(random), config)
    };
    let guests = users.iter().enumerate().map(guest).collect();
    let porter = PorterConfig { users, pause_ms_max: random.scaled(50, 3_000) };
    Guests { porter: (start(random), porter), guests }
}
