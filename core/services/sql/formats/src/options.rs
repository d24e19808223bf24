//! The properties of a `WITH` clause that concern formats.

use klamm_sql_syntax::SqlError;

use crate::format::{Format, FormatKind, Nullable, Side};

/// The properties of a `WITH` clause that concern formats.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct FormatOptions {
    /// `WRAP_SINGLE_VALUE`.
    pub wrap_single_value: Option<bool>,
    both: Option<FormatKind>,
    key: SideOptions,
    value: SideOptions,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct SideOptions {
    kind: Option<FormatKind>,
    delimiter: Option<char>,
    schema_id: Option<i32>,
    full_name: Option<String>,
    nullable: Option<Nullable>,
}

impl FormatOptions {
    /// The names of the properties.
    pub const PROPERTIES: &[&str] = &[
        "FORMAT",
        "KEY_FORMAT",
        "VALUE_FORMAT",
        "KEY_DELIMITER",
        "VALUE_DELIMITER",
        "KEY_SCHEMA_ID",
        "VALUE_SCHEMA_ID",
        "KEY_SCHEMA_FULL_NAME",
        "VALUE_SCHEMA_FULL_NAME",
        "VALUE_AVRO_SCHEMA_FULL_NAME",
        "KEY_PROTOBUF_NULLABLE_REPRESENTATION",
        "VALUE_PROTOBUF_NULLABLE_REPRESENTATION",
        "WRAP_SINGLE_VALUE",
    ];

    /// Whether this is one of the [`Self::PROPERTIES`], in any letter case.
    pub fn is_property(name: &str) -> bool {
        Self::PROPERTIES.iter().any(|known| known.eq_ignore_ascii_case(name))
    }

    /// Reads names and the texts of their literals. Properties that do not concern formats are ignored.
    ///
    /// # Errors
    /// A value is invalid, or two properties exclude each other.
    pub fn parse<N: AsRef<str>, T: AsRef<str>>(
        properties: impl IntoIterator<Item = (N, T)>,
    ) -> Result<Self, SqlError> {
        let mut options = Self::default();
        for (name, text) in properties.into_iter().filter(|(name, _)| Self::is_property(name.as_ref())) {
            options.set(&name.as_ref().to_ascii_uppercase(), text.as_ref())?;
        }
        for side in [Side::Key, Side::Value] {
            if options.both.is_some() && options.side(side).kind.is_some() {
                let message =
                    format!("Cannot supply both '{}_FORMAT' and 'FORMAT' properties", side.prefix());
                return Err(
                    SqlError::new(message).with_hint("FORMAT sets both the key and the value format.")
                );
            }
        }
        Ok(options)
    }

    /// The format that the clause names for one side.
    pub fn kind(&self, side: Side) -> Option<FormatKind> {
        self.side(side).kind.or(self.both)
    }

    /// The schema id that the clause gives for one side.
    pub fn schema_id(&self, side: Side) -> Option<i32> {
        self.side(side).schema_id
    }

    /// The format of one side. `fallback` is that of a query's leftmost source, or the default format. If it is of the same
    /// kind, its delimiter is inherited.
    ///
    /// # Errors
    /// There is no format, or a property does not fit it.
    pub fn format(&self, side: Side, fallback: Option<&Format>) -> Result<Format, SqlError> {
        let prefix = side.prefix();
        let kind = self.kind(side).or(fallback.map(|it| it.kind)).ok_or_else(|| {
            SqlError::new(format!("Statement is missing the '{prefix}_FORMAT' property from the WITH clause"))
                .with_hint(format!(
                    "Provide one, or set a default with 'ksql.persistence.default.format.{side}'."
                ))
        })?;
        let SideOptions { delimiter, schema_id, full_name, nullable, .. } = self.side(side).clone();
        let is_protobuf = kind.language() == Some(klamm_schema::Format::Protobuf);
        let unfit = [
            ("DELIMITER", delimiter.is_some() && kind != FormatKind::Delimited),
            ("SCHEMA_ID", schema_id.is_some() && !kind.uses_registry()),
            ("SCHEMA_FULL_NAME", full_name.is_some() && kind.language().is_none()),
            ("PROTOBUF_NULLABLE_REPRESENTATION", nullable.is_some() && !is_protobuf),
        ];
        if let Some((name, _)) = unfit.iter().find(|(_, is_unfit)| *is_unfit) {
            return Err(SqlError::new(format!(
                "The '{kind}' format does not support the property {prefix}_{name}"
            )));
        }
        let delimiter = delimiter.or(fallback.filter(|it| it.kind == kind).and_then(|it| it.delimiter));
        Ok(Format { kind, delimiter: delimiter.filter(|it| *it != ','), schema_id, full_name, nullable })
    }

    fn side(&self, side: Side) -> &SideOptions {
        if side == Side::Key { &self.key } else { &self.value }
    }

    fn set(&mut self, name: &str, text: &str) -> Result<(), SqlError> {
        let invalid =
            |expected: &str| SqlError::new(format!("Invalid value '{text}' for {name}: expected {expected}"));
        let (side, property) = match name.strip_prefix("KEY_") {
            Some(property) => (&mut self.key, property),
            None => (&mut self.value, name.strip_prefix("VALUE_").unwrap_or(name)),
        };
        match property {
            "FORMAT" if name == property => self.both = Some(text.parse()?),
            "FORMAT" => side.kind = Some(text.parse()?),
            "DELIMITER" => {
                let expected = "a single ASCII character other than a quotation mark, 'TAB' or 'SPACE'";
                side.delimiter = Some(delimiter(text).ok_or_else(|| invalid(expected))?);
            }
            "SCHEMA_ID" => side.schema_id = Some(text.trim().parse().map_err(|_| invalid("an integer"))?),
            "PROTOBUF_NULLABLE_REPRESENTATION" => {
                side.nullable = Some(match text.trim().to_ascii_uppercase().as_str() {
                    "OPTIONAL" => Nullable::Optional,
                    "WRAPPER" => Nullable::Wrapper,
                    _ => return Err(invalid("OPTIONAL or WRAPPER")),
                });
            }
            "WRAP_SINGLE_VALUE" => {
                let wraps = text.trim().to_ascii_lowercase().parse();
                self.wrap_single_value = Some(wraps.map_err(|_| invalid("true or false"))?);
            }
            _ if text.trim().is_empty() => return Err(SqlError::new(format!("{name} cannot be empty"))),
            _ if side.full_name.is_some() => {
                return Err(SqlError::new(
                    "Cannot supply both 'VALUE_AVRO_SCHEMA_FULL_NAME' and 'VALUE_SCHEMA_FULL_NAME' properties",
                ));
            }
            _ => side.full_name = Some(text.trim().to_owned()),
        }
        Ok(())
    }
}

fn delimiter(text: &str) -> Option<char> {
    match (text, text.as_bytes()) {
        ("TAB", _) => Some('\t'),
        ("SPACE", _) => Some(' '),
        (_, &[byte]) if byte > b' ' && byte != b'"' => Some(byte.into()),
        _ => None,
    }
}
