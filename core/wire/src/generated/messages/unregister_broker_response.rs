//! `UnregisterBrokerResponse`: generated from the schema text.

use crate::codec::prelude::*;

/// Response of the UnregisterBroker API (key 64), version 0.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct UnregisterBrokerResponse {
    pub throttle_time_ms: i32,
    pub error_code: ErrorCode,
    pub error_message: Option<Str>,
}

impl Default for UnregisterBrokerResponse {
    fn default() -> Self {
        Self {
            throttle_time_ms: 0,
            error_code: ErrorCode::NONE,
            error_message: Some(Str::default()),
        }
    }
}

impl Wire for UnregisterBrokerResponse {
    fn min_size(_: Version) -> usize {
        8
    }

    fn read(d: &mut Decoder, v: Version) -> Result<Self> {
        let this = Self {
            throttle_time_ms: d.read(v, "UnregisterBrokerResponse.throttle_time_ms")?,
            error_code: d.read(v, "UnregisterBrokerResponse.error_code")?,
            error_message: d.read(v, "UnregisterBrokerResponse.error_message")?,
        };
        d.no_tags(v)?;
        Ok(this)
    }

    fn write(&self, e: &mut Encoder, v: Version) {
        e.write(&self.throttle_time_ms, v, "UnregisterBrokerResponse.throttle_time_ms");
        e.write(&self.error_code, v, "UnregisterBrokerResponse.error_code");
        e.write(&self.error_message, v, "UnregisterBrokerResponse.error_message");
        e.no_tags(v);
    }
}

impl Message for UnregisterBrokerResponse {
    const NAME: &'static str = "UnregisterBrokerResponse";
    const VERSIONS: RangeInclusive<i16> = 0..=0;
    const FLEXIBLE_FROM: i16 = 0;
}
