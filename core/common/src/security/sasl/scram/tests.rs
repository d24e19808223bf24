//! Both sides against the examples of the standards, and against each other.

use alloc::format;

use klamm_wire::{Secret, Str};

use super::super::server::{Step, Users};
use super::super::{LoginError, SaltedPasswords};
use super::*;
use crate::rng::Rng;
use crate::security::delegation::LiveToken;
use crate::security::tokens::Claims;

struct One(Scram, Str, Credential);

impl Users for One {
    fn has_password(&self, _: &str, _: &[u8]) -> bool {
        false
    }

    fn credential(&self, scram: Scram, name: &str) -> Option<Credential> {
        (scram == self.0 && *name == *self.1).then(|| self.2.clone())
    }

    /// A token of the same name has the password `token`.
    fn token(&self, id: &str) -> Result<LiveToken, &'static str> {
        let token = LiveToken { owner: "alice".into(), password: Secret::from("token"), expires_ms: 5 };
        if *id == *self.1 { Ok(token) } else { Err("there is no such token") }
    }

    fn claims(&self, _: &str) -> Result<Claims, &'static str> {
        Err("nobody has tokens here")
    }
}

fn known(scram: Scram, name: &str, password: &str, salt: &[u8]) -> One {
    let salted = scram.salt_password(password.as_bytes(), salt, 4096);
    One(scram, name.into(), Credential::new(scram, &salted, Secret::from(salt), 4096))
}

fn text(step: Result<Step, super::super::Refusal>) -> alloc::string::String {
    match step.expect("it goes on") {
        Step::Challenge(answer) | Step::Done { answer, .. } => answer.text().expect("text").into(),
        other => panic!("{other:?}"),
    }
}

/// Goal: every byte is as in the example. Source: RFC 7677, section 3.
#[test]
fn the_example_of_the_standard_is_reproduced() {
    let salt =
        [0x5b, 0x6d, 0x99, 0x68, 0x9d, 0x12, 0x35, 0x8e, 0xec, 0xa0, 0x4b, 0x14, 0x12, 0x36, 0xfa, 0x81];
    let users = known(Scram::Sha256, "user", "pencil", &salt);
    let (mut client, first) = Client::new("user", false, &"rOprNGfwEbeRWgbNEkqO".into());
    assert_eq!(first.text(), Some("n,,n=user,r=rOprNGfwEbeRWgbNEkqO"));
    let mut server = Server::Begins("%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0".into());
    let challenge = text(server.take(Scram::Sha256, &first, &users));
    let nonce = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
    assert_eq!(challenge, format!("r={nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"));
    let mut salted = SaltedPasswords::default();
    let password = Secret::from("pencil");
    let proof = client.take(Scram::Sha256, &password, &mut salted, challenge.as_bytes()).expect("legal");
    let proof = proof.expect("a proof");
    let expected = format!("c=biws,r={nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=");
    assert_eq!(proof.text(), Some(&*expected));
    let last = text(server.take(Scram::Sha256, &proof, &users));
    assert_eq!(last, "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
    assert_eq!(client.take(Scram::Sha256, &password, &mut salted, last.as_bytes()), Ok(None));
}

/// Goal: only the password opens, and only as long as the user is there.
#[test]
fn who_does_not_know_the_password_stays_out() {
    for scram in Scram::ALL {
        let users = known(scram, "a,b", "secret", b"salt");
        for (password, others, reason) in [
            ("secret", None, None),
            ("Secret", None, Some("wrong password")),
            ("secret", Some("other"), Some("the user's credentials changed during authentication")),
        ] {
            let (mut client, first) = Client::new("a,b", false, &"abc".into());
            let mut server = Server::Begins("def".into());
            let challenge = text(server.take(scram, &first, &users));
            let (password, mut salted) = (Secret::from(password), SaltedPasswords::default());
            let proof = client.take(scram, &password, &mut salted, challenge.as_bytes()).expect("legal");
            let then = others.map(|password| known(scram, "a,b", password, b"salt"));
            let outcome = server.take(scram, &proof.expect("a proof"), then.as_ref().unwrap_or(&users));
            match (outcome, reason) {
                (Ok(Step::Done { name, .. }), None) => assert_eq!(&*name, "a,b"),
                (Err(refusal), Some(reason)) => assert_eq!(refusal.reason, reason),
                (outcome, _) => panic!("{outcome:?}"),
            }
        }
    }
}

/// Goal: a server that does not know the user is found out, and one that wants too much work as well.
#[test]
fn a_client_does_not_trust_any_server() {
    let mut salted = SaltedPasswords::default();
    let password = Secret::from("secret");
    for (challenge, is_legal) in [
        ("r=abcdef,s=c2FsdA==,i=4096", true),
        ("r=abcdef,s=c2FsdA==,i=4095", false),
        ("r=abcdef,s=c2FsdA==,i=2000000000", false),
        ("r=abc,s=c2FsdA==,i=4096", false),
        ("r=xyzdef,s=c2FsdA==,i=4096", false),
    ] {
        let (mut client, _) = Client::new("a", false, &"abc".into());
        let outcome = client.take(Scram::Sha256, &password, &mut salted, challenge.as_bytes());
        assert_eq!(outcome.is_ok(), is_legal, "{challenge}");
        if is_legal {
            let lie = client.take(Scram::Sha256, &password, &mut salted, b"v=AAAA");
            assert_eq!(lie, Err(LoginError::Server("its SCRAM server signature is invalid")));
        }
    }
}

/// Goal: nothing that can be sent makes either side panic, and no damaged message opens. Method: whole exchanges in which one byte of
/// one message is another one, is missing, or is there twice.
#[test]
fn damaged_messages_are_refused() {
    let users = known(Scram::Sha256, "a", "secret", b"salt");
    let (mut rng, mut salted, password) = (Rng::new(1), SaltedPasswords::default(), Secret::from("secret"));
    let mut damage = |is_struck: bool, message: &Secret| {
        let mut bytes = message.to_vec();
        let place = usize::try_from(rng.below(bytes.len() as u64)).expect("small");
        match rng.below(3) {
            _ if !is_struck => {}
            0 => bytes[place] ^= 1 << rng.below(8),
            1 => drop(bytes.remove(place)),
            _ => bytes.insert(place, bytes[place]),
        }
        Secret(bytes.into())
    };
    for round in 0..150 {
        let (mut client, first) = Client::new("a", false, &"abc".into());
        let mut server = Server::Begins("def".into());
        let Ok(Step::Challenge(challenge)) =
            server.take(Scram::Sha256, &damage(round % 3 == 0, &first), &users)
        else {
            continue;
        };
        let challenge = damage(round % 3 == 1, &challenge);
        let Ok(Some(proof)) = client.take(Scram::Sha256, &password, &mut salted, &challenge) else {
            continue;
        };
        let sent = damage(round % 3 == 2, &proof);
        let outcome = server.take(Scram::Sha256, &sent, &users);
        // Nobody is in as somebody else, and what was changed on the way does not count.
        assert!(outcome.is_err() || sent == proof, "{:?}", sent.text());
    }
}

/// Goal: who shows a token is its owner, and only with the token's own password. Source: KIP-48.
#[test]
fn a_token_lets_in_as_its_owner() {
    for scram in Scram::ALL {
        let users = known(scram, "an-id", "secret", b"salt");
        for (id, password, expected) in [
            ("an-id", "token", Ok("alice")),
            ("an-id", "secret", Err("wrong password")),
            ("other", "token", Err("there is no such token")),
        ] {
            let (mut client, first) = Client::new(id, true, &"abc".into());
            let mut server = Server::Begins("def".into());
            let salting = match server.take(scram, &first, &users) {
                Ok(Step::Salt(salting)) => salting,
                other => {
                    assert_eq!(other.expect_err("nothing else follows").reason, expected.unwrap_err());
                    continue;
                }
            };
            let challenge = server.salted(scram, &salting.run());
            let (password, mut salted) = (Secret::from(password), SaltedPasswords::default());
            let proof = client.take(scram, &password, &mut salted, &challenge).expect("legal");
            match server.take(scram, &proof.expect("a proof"), &users) {
                Ok(Step::Done { name, token, .. }) => {
                    assert_eq!(Ok(&*name), expected);
                    assert_eq!(token.map(|token| token.expires_ms), Some(5));
                }
                other => assert_eq!(other.expect_err("it is not in").reason, expected.unwrap_err()),
            }
        }
    }
}
