//! `IncrementalAlterConfigsResponse`: generated from the schema text.

use crate::codec::prelude::*;

/// Response of the IncrementalAlterConfigs API (key 44), versions 0 to 1.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct IncrementalAlterConfigsResponse {
    pub throttle_time_ms: i32,
    pub responses: Vec<AlterConfigsResourceResponse>,
}

impl Wire for IncrementalAlterConfigsResponse {
    fn min_size(v: Version) -> usize {
        match v.number {
            ..=0 => 8,
            _ => 6,
        }
    }

    fn read(d: &mut Decoder, v: Version) -> Result<Self> {
        let this = Self {
            throttle_time_ms: d.read(v, "IncrementalAlterConfigsResponse.throttle_time_ms")?,
            responses: d.read(v, "IncrementalAlterConfigsResponse.responses")?,
        };
        d.no_tags(v)?;
        Ok(this)
    }

    fn write(&self, e: &mut Encoder, v: Version) {
        e.write(&self.throttle_time_ms, v, "IncrementalAlterConfigsResponse.throttle_time_ms");
        e.write(&self.responses, v, "IncrementalAlterConfigsResponse.responses");
        e.no_tags(v);
    }
}

/// Part of [`IncrementalAlterConfigsResponse`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AlterConfigsResourceResponse {
    pub error_code: ErrorCode,
    pub error_message: Option<Str>,
    pub resource_type: i8,
    pub resource_name: Str,
}

impl Default for AlterConfigsResourceResponse {
    fn default() -> Self {
        Self {
            error_code: ErrorCode::NONE,
            error_message: Some(Str::default()),
            resource_type: 0,
            resource_name: Str::default(),
        }
    }
}

impl Wire for AlterConfigsResourceResponse {
    fn min_size(v: Version) -> usize {
        match v.number {
            ..=0 => 7,
            _ => 6,
        }
    }

    fn read(d: &mut Decoder, v: Version) -> Result<Self> {
        let this = Self {
            error_code: d.read(v, "AlterConfigsResourceResponse.error_code")?,
            error_message: d.read(v, "AlterConfigsResourceResponse.error_message")?,
            resource_type: d.read(v, "AlterConfigsResourceResponse.resource_type")?,
            resource_name: d.read(v, "AlterConfigsResourceResponse.resource_name")?,
        };
        d.no_tags(v)?;
        Ok(this)
    }

    fn write(&self, e: &mut Encoder, v: Version) {
        e.write(&self.error_code, v, "AlterConfigsResourceResponse.error_code");
        e.write(&self.error_message, v, "AlterConfigsResourceResponse.error_message");
        e.write(&self.resource_type, v, "AlterConfigsResourceResponse.resource_type");
        e.write(&self.resource_name, v, "AlterConfigsResourceResponse.resource_name");
        e.no_tags(v);
    }
}

impl Message for IncrementalAlterConfigsResponse {
    const NAME: &'static str = "IncrementalAlterConfigsResponse";
    const VERSIONS: RangeInclusive<i16> = 0..=1;
    const FLEXIBLE_FROM: i16 = 1;
}
