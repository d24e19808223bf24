//! Passwords as they are salted: each takes milliseconds, and all runs have the same few.

use core::cell::RefCell;

use klamm_core::security::sasl::{ITERATIONS_DEFAULT, SaltedPasswords, Scram};
use klamm_core::sorted::SortedMap;
use klamm_wire::Secret;

use super::guest::password_of;

thread_local! {
    static OF_CLIENTS: RefCell<SortedMap<Scram, SaltedPasswords>> = const { RefCell::new(SortedMap::new()) };
    static OF_USERS: RefCell<SortedMap<(Scram, u8), Secret>> = const { RefCell::new(SortedMap::new()) };
}

/// Lets a client log in with what was salted before, in whatever run.
pub(crate) fn with_salted<T>(scram: Scram, log_in: impl FnOnce(&mut SaltedPasswords) -> T) -> T {
    OF_CLIENTS.with_borrow_mut(|known| log_in(known.entry(scram).or_default()))
}

/// The salt of the password with this number, and what both become after [`ITERATIONS_DEFAULT`] rounds.
pub(crate) fn salted_password(scram: Scram, number: u8) -> (Secret, Secret) {
    let salt = Secret::from(&*format!("salt-{number}"));
    let salted = OF_USERS.with_borrow_mut(|known| {
        let salted = || scram.salt_password(&password_of(number), &salt, ITERATIONS_DEFAULT);
        known.entry((scram, number)).or_insert_with(salted).clone()
    });
    (salt, salted)
}
