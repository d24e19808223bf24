//! Key exchange on P-521, which `ring` lacks. In TLS 1.2, a peer may use a P-521 certificate only if this group is offered.

use ring::rand::{SecureRandom as _, SystemRandom};
use rustls::crypto::{ActiveKeyExchange, SharedSecret, SupportedKxGroup};
use rustls::{Error, NamedGroup, PeerMisbehaved};

#[derive(Debug)]
pub(super) struct Secp521r1;

impl SupportedKxGroup for Secp521r1 {
    fn start(&self) -> Result<Box<dyn ActiveKeyExchange>, Error> {
        let mut scalar = [0; 66];
        SystemRandom::new().fill(&mut scalar).map_err(|_| Error::FailedToGetRandomBytes)?;
        // 521 bits. They exceed the order of the curve with a probability of 2^-260.
        scalar[0] &= 1;
        let secret = p521::SecretKey::from_slice(&scalar).map_err(|_| Error::FailedToGetRandomBytes)?;
        let public = p521::ecdsa::VerifyingKey::from(secret.public_key()).to_sec1_point(false);
        Ok(Box::new(Exchange { secret, public: public.as_bytes().to_vec() }))
    }

    fn name(&self) -> NamedGroup {
        NamedGroup::secp521r1
    }
}

struct Exchange {
    secret: p521::SecretKey,
    public: Vec<u8>,
}

impl ActiveKeyExchange for Exchange {
    fn complete(self: Box<Self>, peer: &[u8]) -> Result<SharedSecret, Error> {
        // Only the uncompressed form is legal (RFC 8446, 4.2.8.2).
        let peer = p521::PublicKey::from_sec1_bytes(peer).ok().filter(|_| peer.first() == Some(&4));
        let shared = self.secret.diffie_hellman(&peer.ok_or(PeerMisbehaved::InvalidKeyShare)?);
        Ok(SharedSecret::from(&shared.raw_secret_bytes()[..]))
    }

    fn pub_key(&self) -> &[u8] {
        &self.public
    }

    fn group(&self) -> NamedGroup {
        NamedGroup::secp521r1
    }
}
