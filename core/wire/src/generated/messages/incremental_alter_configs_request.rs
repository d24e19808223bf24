//! `IncrementalAlterConfigsRequest`: generated from the schema text.

use crate::codec::prelude::*;

/// Request of the IncrementalAlterConfigs API (key 44), versions 0 to 1.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct IncrementalAlterConfigsRequest {
    pub resources: Vec<AlterConfigsResource>,
    pub validate_only: bool,
}

impl Wire for IncrementalAlterConfigsRequest {
    fn min_size(v: Version) -> usize {
        match v.number {
            ..=0 => 5,
            _ => 3,
        }
    }

    fn read(d: &mut Decoder, v: Version) -> Result<Self> {
        let this = Self {
            resources: d.read(v, "IncrementalAlterConfigsRequest.resources")?,
            validate_only: d.read(v, "IncrementalAlterConfigsRequest.validate_only")?,
        };
        d.no_tags(v)?;
        Ok(this)
    }

    fn write(&self, e: &mut Encoder, v: Version) {
        e.write(&self.resources, v, "IncrementalAlterConfigsRequest.resources");
        e.write(&self.validate_only, v, "IncrementalAlterConfigsRequest.validate_only");
        e.no_tags(v);
    }
}

/// Part of [`IncrementalAlterConfigsRequest`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct AlterConfigsResource {
    pub resource_type: i8,
    pub resource_name: Str,
    pub configs: Vec<AlterableConfig>,
}

impl Wire for AlterConfigsResource {
    fn min_size(v: Version) -> usize {
        match v.number {
            ..=0 => 7,
            _ => 4,
        }
    }

    fn read(d: &mut Decoder, v: Version) -> Result<Self> {
        let this = Self {
            resource_type: d.read(v, "AlterConfigsResource.resource_type")?,
            resource_name: d.read(v, "AlterConfigsResource.resource_name")?,
            configs: d.read(v, "AlterConfigsResource.configs")?,
        };
        d.no_tags(v)?;
        Ok(this)
    }

    fn write(&self, e: &mut Encoder, v: Version) {
        e.write(&self.resource_type, v, "AlterConfigsResource.resource_type");
        e.write(&self.resource_name, v, "AlterConfigsResource.resource_name");
        e.write(&self.configs, v, "AlterConfigsResource.configs");
        e.no_tags(v);
    }
}

/// Part of [`IncrementalAlterConfigsRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AlterableConfig {
    pub name: Str,
    pub config_operation: i8,
    pub value: Option<Str>,
}

impl Default for AlterableConfig {
    fn default() -> Self {
        Self {
            name: Str::default(),
            config_operation: 0,
            value: Some(Str::default()),
        }
    }
}

impl Wire for AlterableConfig {
    fn min_size(v: Version) -> usize {
        match v.number {
            ..=0 => 5,
            _ => 4,
        }
    }

    fn read(d: &mut Decoder, v: Version) -> Result<Self> {
        let this = Self {
            name: d.read(v, "AlterableConfig.name")?,
            config_operation: d.read(v, "AlterableConfig.config_operation")?,
            value: d.read(v, "AlterableConfig.value")?,
        };
        d.no_tags(v)?;
        Ok(this)
    }

    fn write(&self, e: &mut Encoder, v: Version) {
        e.write(&self.name, v, "AlterableConfig.name");
        e.write(&self.config_operation, v, "AlterableConfig.config_operation");
        e.write(&self.value, v, "AlterableConfig.value");
        e.no_tags(v);
    }
}

impl Message for IncrementalAlterConfigsRequest {
    const NAME: &'static str = "IncrementalAlterConfigsRequest";
    const VERSIONS: RangeInclusive<i16> = 0..=1;
    const FLEXIBLE_FROM: i16 = 1;
}
