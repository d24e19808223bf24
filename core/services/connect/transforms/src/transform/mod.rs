//! The transforms.

mod cast;
pub(crate) mod debezium;
mod extract_field;
pub(crate) mod fields;
mod flatten;
mod headers;
mod insert_field;
mod mask_field;
mod replace_field;
mod reshape;
mod router;
mod timestamp_converter;

use std::fmt::Debug;

use dyn_clone::DynClone;
use klamm_connect_api::{ConfigDef, Data, Error, Record, Settings};

use crate::plugin::{Class, Invalid, Part, TransformClass};
use cast::Cast;
use debezium::{EventRouter, ExtractNewDocumentState, ExtractNewRecordState, TableRouter};
use extract_field::ExtractField;
use flatten::Flatten;
use headers::{DropHeaders, HeaderFrom, InsertHeader};
use insert_field::InsertField;
use mask_field::MaskField;
use replace_field::ReplaceField;
use reshape::{HoistField, SetSchemaMetadata, ValueToKey};
use router::{RegexRouter, TimestampRouter};
use timestamp_converter::TimestampConverter;

/// Whether a record continues through the chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Keep,
    Drop,
}

pub(crate) trait Transform: DynClone + Debug + Send {
    fn definition() -> ConfigDef
    where
        Self: Sized;

    /// `part` is the value, unless the name of the class ends in `$Key`.
    fn new(settings: &Settings, part: Part) -> Result<Self, Invalid>
    where
        Self: Sized;

    /// Changes the record, whose contents are unspecified after an error. Only a sink record has an offset.
    fn apply(&mut self, record: &mut Record, offset: Option<i64>) -> Result<Outcome, Error>;
}

dyn_clone::clone_trait_object!(Transform);

/// A transform that needs only the key or only the value.
trait DataTransform: Clone + Debug + Send {
    fn definition() -> ConfigDef;

    fn new(settings: &Settings) -> Result<Self, Invalid>;

    fn apply(&mut self, data: &mut Data) -> Result<(), Error>;
}

#[derive(Clone, Debug)]
struct OnPart<T>(Part, T);

impl<T: DataTransform> Transform for OnPart<T> {
    fn definition() -> ConfigDef {
        T::definition()
    }

    fn new(settings: &Settings, part: Part) -> Result<Self, Invalid> {
        Ok(Self(part, T::new(settings)?))
    }

    fn apply(&mut self, record: &mut Record, _: Option<i64>) -> Result<Outcome, Error> {
        self.1.apply(self.0.of(record)).map(|()| Outcome::Keep)
    }
}

const fn class<T: Transform + 'static>(name: &'static str) -> TransformClass {
    Class {
        name,
        definition: T::definition,
        create: |settings, origin| Ok(Box::new(T::new(settings, origin.part)?)),
    }
}

pub(crate) const CLASSES: &[TransformClass] = &[
    class::<OnPart<Cast>>("org.apache.kafka.connect.transforms.Cast$Key"),
    class::<OnPart<Cast>>("org.apache.kafka.connect.transforms.Cast$Value"),
    class::<DropHeaders>("org.apache.kafka.connect.transforms.DropHeaders"),
    class::<OnPart<ExtractField>>("org.apache.kafka.connect.transforms.ExtractField$Key"),
    class::<OnPart<ExtractField>>("org.apache.kafka.connect.transforms.ExtractField$Value"),
    class::<Filter>("org.apache.kafka.connect.transforms.Filter"),
    class::<OnPart<Flatten>>("org.apache.kafka.connect.transforms.Flatten$Key"),
    class::<OnPart<Flatten>>("org.apache.kafka.connect.transforms.Flatten$Value"),
    class::<HeaderFrom>("org.apache.kafka.connect.transforms.HeaderFrom$Key"),
    class::<HeaderFrom>("org.apache.kafka.connect.transforms.HeaderFrom$Value"),
    class::<OnPart<HoistField>>("org.apache.kafka.connect.transforms.HoistField$Key"),
    class::<OnPart<HoistField>>("org.apache.kafka.connect.transforms.HoistField$Value"),
    class::<InsertField>("org.apache.kafka.connect.transforms.InsertField$Key"),
    class::<InsertField>("org.apache.kafka.connect.transforms.InsertField$Value"),
    class::<InsertHeader>("org.apache.kafka.connect.transforms.InsertHeader"),
    class::<OnPart<MaskField>>("org.apache.kafka.connect.transforms.MaskField$Key"),
    class::<OnPart<MaskField>>("org.apache.kafka.connect.transforms.MaskField$Value"),
    class::<RegexRouter>("org.apache.kafka.connect.transforms.RegexRouter"),
    class::<OnPart<ReplaceField>>("org.apache.kafka.connect.transforms.ReplaceField$Key"),
    class::<OnPart<ReplaceField>>("org.apache.kafka.connect.transforms.ReplaceField$Value"),
    class::<OnPart<SetSchemaMetadata>>("org.apache.kafka.connect.transforms.SetSchemaMetadata$Key"),
    class::<OnPart<SetSchemaMetadata>>("org.apache.kafka.connect.transforms.SetSchemaMetadata$Value"),
    class::<OnPart<TimestampConverter>>("org.apache.kafka.connect.transforms.TimestampConverter$Key"),
    class::<OnPart<TimestampConverter>>("org.apache.kafka.connect.transforms.TimestampConverter$Value"),
    class::<TimestampRouter>("org.apache.kafka.connect.transforms.TimestampRouter"),
    class::<ValueToKey>("org.apache.kafka.connect.transforms.ValueToKey"),
    class::<TableRouter>("io.debezium.transforms.ByLogicalTableRouter"),
    class::<ExtractNewDocumentState>("io.debezium.connector.mongodb.transforms.ExtractNewDocumentState"),
    class::<ExtractNewRecordState>("io.debezium.transforms.ExtractNewRecordState"),
    Class {
        create: |settings, _| Ok(Box::new(TableRouter::with_key_field(settings, "__dbz__sourceIdentifier")?)),
        ..class::<TableRouter>("io.debezium.transforms.ToLogicalTopicRouter")
    },
    Class {
        create: |settings, _| Ok(Box::new(ExtractNewRecordState::with_defaults(settings, true)?)),
        ..class::<ExtractNewRecordState>("io.debezium.transforms.UnwrapFromEnvelope")
    },
    class::<EventRouter>("io.debezium.transforms.outbox.EventRouter"),
];

#[derive(Clone, Debug)]
struct Filter;

impl Transform for Filter {
    fn definition() -> ConfigDef {
        ConfigDef::default()
    }

    fn new(_: &Settings, _: Part) -> Result<Self, Invalid> {
        Ok(Self)
    }

    fn apply(&mut self, _: &mut Record, _: Option<i64>) -> Result<Outcome, Error> {
        Ok(Outcome::Drop)
    }
}
