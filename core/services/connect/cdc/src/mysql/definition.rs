//! The definition of a table, and how a statement changes it.

use klamm_wire::Str;

use super::ddl::{Alteration, KeyKind, Place};
use super::indexes::Indexes;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DataType {
    /// With its number of bytes.
    Integer(u8),
    /// The server makes it `TINYINT(1)`, so only a statement in the binlog has it.
    Boolean,
    Float,
    Double,
    Decimal,
    Bit,
    Year,
    Date,
    Time,
    DateTime,
    Timestamp,
    Char,
    VarChar,
    Text,
    Binary,
    VarBinary,
    Blob,
    Enum,
    Set,
    Json,
    Point,
    Geometry,
    Vector,
}

/// A default value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Literal {
    Text(Str),
    Binary(Vec<u8>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ColumnDefinition {
    pub(super) name: Str,
    pub(super) kind: DataType,
    /// The name of the type in the statement.
    pub(super) spelling: &'static str,
    /// The first number after the type.
    pub(super) length: Option<u32>,
    pub(super) scale: Option<u32>,
    pub(super) is_unsigned: bool,
    pub(super) has_zerofill: bool,
    /// In a table, present exactly for the types of text.
    pub(super) charset: Option<Str>,
    pub(super) labels: Vec<Str>,
    pub(super) is_optional: bool,
    /// With `AUTO_INCREMENT` or `ON UPDATE`.
    pub(super) is_generated: bool,
    pub(super) default: Option<Literal>,
}

impl ColumnDefinition {
    pub(super) fn new(name: Str, kind: DataType, spelling: &'static str) -> Self {
        Self {
            name,
            kind,
            spelling,
            length: None,
            scale: None,
            is_unsigned: false,
            has_zerofill: false,
            charset: None,
            labels: Vec::new(),
            is_optional: true,
            is_generated: false,
            default: None,
        }
    }

    /// Such as `INT UNSIGNED`.
    pub(super) fn type_name(&self) -> Str {
        let unsigned = if self.is_unsigned { " UNSIGNED" } else { "" };
        format!("{}{unsigned}{}", self.spelling, if self.has_zerofill { " ZEROFILL" } else { "" }).into()
    }

    /// The length that Debezium reports.
    pub(super) fn reported_length(&self) -> Option<i64> {
        match self.kind {
            DataType::Enum => Some(1),
            DataType::Set => Some(2 * self.labels.len() as i64 - 1),
            _ => self.length.map(i64::from),
        }
    }

    /// The digits after the seconds.
    pub(super) fn precision(&self) -> u8 {
        self.length.unwrap_or(0).min(6) as u8
    }

    /// Text in the character set `binary` is bytes.
    fn set_charset(&mut self, charset: &Str) {
        let as_bytes = match self.kind {
            DataType::Char => Some((DataType::Binary, "BINARY")),
            DataType::VarChar => Some((DataType::VarBinary, "VARBINARY")),
            DataType::Text => Some((DataType::Blob, "BLOB")),
            DataType::Enum | DataType::Set => None,
            _ => return self.charset = None,
        };
        match as_bytes.filter(|_| &**charset == "binary") {
            Some(bytes) => ((self.kind, self.spelling), self.charset) = (bytes, None),
            None => self.charset = Some(charset.clone()),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TableDefinition {
    pub(super) columns: Vec<ColumnDefinition>,
    /// The primary key, or as in Debezium the first unique key.
    pub(super) key: Vec<Str>,
    indexes: Indexes,
    pub(super) charset: Str,
}

impl TableDefinition {
    pub(super) fn empty(charset: Str) -> Self {
        Self { columns: Vec::new(), key: Vec::new(), indexes: Indexes::default(), charset }
    }

    /// Applies the clauses of one statement. As on the server, they all refer to the columns before it, so that two columns can
    /// exchange their names. An error means that the definition was not the server's.
    pub(super) fn alter(&mut self, alterations: &[Alteration], database_charset: &Str) -> Result<(), String> {
        let effective = |alteration: &Alteration| match alteration {
            Alteration::If(column, exists, then) if self.position(column).is_ok() == *exists => then.clone(),
            other => vec![other.clone()],
        };
        let alterations: &[Alteration] = &alterations.iter().flat_map(effective).collect::<Vec<_>>();
        let mut converts = false;
        for alteration in alterations {
            if let Alteration::DefaultCharset(charset) | Alteration::Convert(charset) = alteration {
                self.charset = if &**charset == "default" { database_charset } else { charset }.clone();
                converts |= matches!(alteration, Alteration::Convert(_));
            }
        }
        self.change_columns(alterations)?;
        self.place_columns(alterations)?;
        for column in &mut self.columns {
            let charset = column.charset.take().filter(|_| !converts);
            column.set_charset(charset.as_ref().unwrap_or(&self.charset));
        }
        self.change_keys(alterations)
    }

    fn position(&self, name: &str) -> Result<usize, String> {
        let found = self.columns.iter().position(|column| is_same_name(&column.name, name));
        found.ok_or_else(|| format!("it has no column {name}"))
    }

    /// Drops and replaces columns where they are.
    fn change_columns(&mut self, alterations: &[Alteration]) -> Result<(), String> {
        let mut changed: Vec<_> = self.columns.iter().cloned().map(Some).collect();
        for alteration in alterations {
            match alteration {
                Alteration::DropColumn(name) => changed[self.position(name)?] = None,
                Alteration::Define { old: Some(old), column, .. } => {
                    changed[self.position(old)?] = Some((**column).clone());
                }
                Alteration::RenameColumn(old, new) => {
                    changed[self.position(old)?].iter_mut().for_each(|column| column.name = new.clone());
                }
                _ => {}
            }
        }
        let new_name = |name: &Str| Some(changed[self.position(name).ok()?].as_ref()?.name.clone());
        let mut indexes = self.indexes.clone();
        indexes.rename_columns(new_name);
        (self.key, self.indexes) = (self.key.iter().filter_map(new_name).collect(), indexes);
        self.columns = changed.into_iter().flatten().collect();
        Ok(())
    }

    /// Adds and moves columns, in the order of the clauses. `AFTER` refers to the new names.
    fn place_columns(&mut self, alterations: &[Alteration]) -> Result<(), String> {
        for alteration in alterations {
            let Alteration::Define { old, column, place } = alteration else { continue };
            match (old, place) {
                (Some(_), None) => continue,
                (Some(_), Some(_)) => _ = self.columns.remove(self.position(&column.name)?),
                _ if self.position(&column.name).is_ok() => {
                    return Err(format!("it has a column {}", column.name));
                }
                _ => {}
            }
            let at = match place {
                None => self.columns.len(),
                Some(Place::First) => 0,
                Some(Place::After(name)) => self.position(name)? + 1,
            };
            self.columns.insert(at, (**column).clone());
        }
        for alteration in alterations {
            if let Alteration::SetDefault(name, default) = alteration {
                let at = self.position(name)?;
                self.columns[at].default.clone_from(default);
            }
        }
        Ok(())
    }

    fn change_keys(&mut self, alterations: &[Alteration]) -> Result<(), String> {
        let mut indexes = std::mem::take(&mut self.indexes);
        let column = |name: &Str| self.position(name).map(|at| &self.columns[at]);
        indexes.alter(alterations, |name| Ok(column(name)?.name.clone()))?;

        let key = indexes.key(&self.key, |name| column(name).is_ok_and(|it| !it.is_optional));
        let is_primary = key.is_some_and(|index| index.kind == KeyKind::Primary);
        self.key = key.map(|index| index.columns.clone()).unwrap_or_default();
        self.indexes = indexes;
        for column in &mut self.columns {
            column.is_optional &= !(is_primary && self.key.contains(&column.name));
        }
        Ok(())
    }
}

/// The names of columns are compared without case.
pub(super) fn is_same_name(one: &str, other: &str) -> bool {
    one.chars().flat_map(char::to_lowercase).eq(other.chars().flat_map(char::to_lowercase))
}
