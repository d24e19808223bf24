//! One table, and the commands on it.

use std::collections::{BTreeMap, BTreeSet};

use klamm_connect_database::{Dialect, Param, Rows, SqlError};

use crate::parser::Condition;

/// The values of a primary key, or the number of a row in a table without one.
pub(crate) type Key = Vec<Param>;

#[derive(Clone, Debug)]
pub(crate) struct ModelColumn {
    pub(crate) name: String,
    pub(crate) kind: String,
    pub(crate) has_collation: bool,
    pub(crate) default: Param,
    pub(crate) is_required: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Table {
    dialect: Dialect,
    columns: Vec<ModelColumn>,
    key: Vec<usize>,
    rows: BTreeMap<Key, Vec<Param>>,
    inserted: i64,
}

/// The error with PostgreSQL's SQLSTATE or MySQL's number.
pub(crate) fn error(dialect: Dialect, state: &str, code: u16, message: String) -> SqlError {
    if dialect == Dialect::Postgres {
        SqlError::postgres(state, message)
    } else {
        SqlError::mysql(code, state, message)
    }
}

pub(crate) fn text(value: &Param) -> Option<String> {
    match value {
        Param::Null => None,
        Param::Text(text) => Some(text.to_string()),
        other => Some(format!("{other:?}")),
    }
}

impl Table {
    pub(crate) fn new(dialect: Dialect, columns: Vec<ModelColumn>, key: &[String]) -> Result<Self, SqlError> {
        let mut table =
            Self { dialect, columns: Vec::new(), key: Vec::new(), rows: BTreeMap::new(), inserted: 0 };
        table.add_columns(columns)?;
        table.key = table.positions(key)?;
        Ok(table)
    }

    pub(crate) fn add_columns(&mut self, columns: Vec<ModelColumn>) -> Result<(), SqlError> {
        for mut column in columns {
            if self.position(&column.name).is_ok() {
                return Err(error(
                    self.dialect,
                    "42701",
                    1060,
                    format!("column {} already exists", column.name),
                ));
            }
            if self.dialect == Dialect::MySql && column.kind == "boolean" {
                column.kind = "tinyint(1)".into();
            }
            column.default = self.convert(&column, &column.default)?;
            self.rows.values_mut().for_each(|row| row.push(column.default.clone()));
            self.columns.push(column);
        }
        Ok(())
    }

    /// Returns the keys of the rows that it has written.
    pub(crate) fn insert(
        &mut self,
        names: &[String],
        rows: &[Vec<Param>],
        updated: Option<&[String]>,
    ) -> Result<BTreeSet<Key>, SqlError> {
        let (positions, updated) =
            (self.positions(names)?, updated.map(|names| self.positions(names)).transpose()?);
        let mut keys = BTreeSet::new();
        for values in rows {
            let mut row: Vec<_> = self.columns.iter().map(|column| column.default.clone()).collect();
            self.assign(&mut row, positions.iter().copied().zip(values))?;
            self.inserted += 1;
            let number = self.key.is_empty().then_some(Param::Integer(self.inserted));
            let key: Key = self.key.iter().map(|index| row[*index].clone()).chain(number).collect();
            let is_repeated = !keys.insert(key.clone());
            match (self.rows.get_mut(&key), &updated) {
                (None, _) => drop(self.rows.insert(key, row)),
                (Some(_), None) => {
                    return Err(error(self.dialect, "23505", 1062, format!("duplicate key {key:?}")));
                }
                (Some(_), Some(updated))
                    if is_repeated && !updated.is_empty() && self.dialect == Dialect::Postgres =>
                {
                    return Err(SqlError::postgres(
                        "21000",
                        "the statement cannot affect a row a second time",
                    ));
                }
                (Some(old), Some(updated)) => {
                    updated.iter().for_each(|index| old[*index] = row[*index].clone())
                }
            }
        }
        Ok(keys)
    }

    /// The sink never assigns to a key.
    pub(crate) fn update(
        &mut self,
        values: &[(String, Param)],
        condition: &Condition,
    ) -> Result<BTreeSet<Key>, SqlError> {
        let (keys, values) = (self.find(condition)?, self.resolve(values)?);
        for key in &keys {
            let mut row = self.rows[key].clone();
            self.assign(&mut row, values.iter().map(|(index, value)| (*index, value)))?;
            self.rows.insert(key.clone(), row);
        }
        Ok(keys)
    }

    pub(crate) fn delete(&mut self, condition: &Condition) -> Result<BTreeSet<Key>, SqlError> {
        let keys = self.find(condition)?;
        self.rows.retain(|key, _| !keys.contains(key));
        Ok(keys)
    }

    pub(crate) fn select(&self, names: &[String], condition: &Condition) -> Result<Rows, SqlError> {
        let positions =
            if names.is_empty() { (0..self.columns.len()).collect() } else { self.positions(names)? };
        let names: Vec<_> = positions.iter().map(|index| self.columns[*index].name.as_str()).collect();
        let row = |key: &Key| positions.iter().map(|index| text(&self.rows[key][*index])).collect();
        Ok(Rows::of(&names, self.find(condition)?.iter().map(row)))
    }

    /// The keys that a condition names, whether or not their rows exist.
    pub(crate) fn named_keys(&self, condition: &Condition) -> Vec<Key> {
        let key = |values: &[(usize, Param)]| -> Option<Key> {
            self.key
                .iter()
                .map(|index| Some(values.iter().find(|(known, _)| known == index)?.1.clone()))
                .collect()
        };
        condition.iter().filter_map(|equalities| key(&self.resolve(equalities).ok()?)).collect()
    }

    /// The rows of `describe_table`.
    pub(crate) fn description(&self) -> Vec<Vec<Option<String>>> {
        let flag = |flag: bool| if self.dialect == Dialect::Postgres { ["f", "t"] } else { ["0", "1"] }[usize::from(flag)];
        let row = |column: &ModelColumn| {
            let is_text =
                column.kind.contains("char") || column.kind.contains("text") || column.kind == "json";
            let compares_bytes = self.dialect == Dialect::Postgres || !is_text || column.has_collation;
            let indexes = if self.key.is_empty() { "0" } else { "1" };
            let cells = [
                &column.name,
                &column.kind,
                flag(!column.is_required),
                flag(false),
                flag(compares_bytes),
                indexes,
            ];
            cells.map(|cell| Some(cell.to_owned())).to_vec()
        };
        self.columns.iter().map(row).collect()
    }

    pub(crate) fn content(&self) -> Vec<BTreeMap<String, Option<String>>> {
        let names = || self.columns.iter().map(|column| column.name.clone());
        self.rows.values().map(|row| names().zip(row.iter().map(text)).collect()).collect()
    }

    fn find(&self, condition: &Condition) -> Result<BTreeSet<Key>, SqlError> {
        let alternatives: Vec<_> = condition.iter().map(|it| self.resolve(it)).collect::<Result<_, _>>()?;
        let holds = |row: &[Param]| {
            alternatives.iter().any(|it| it.iter().all(|(index, value)| row[*index] == *value))
        };
        Ok(self.rows.iter().filter(|(_, row)| holds(row)).map(|(key, _)| key.clone()).collect())
    }

    fn assign<'a>(
        &self,
        row: &mut [Param],
        values: impl Iterator<Item = (usize, &'a Param)>,
    ) -> Result<(), SqlError> {
        for (index, value) in values {
            row[index] = self.convert(&self.columns[index], value)?;
        }
        match self
            .columns
            .iter()
            .zip(row)
            .find(|(column, value)| column.is_required && **value == Param::Null)
        {
            Some((column, _)) => {
                Err(error(self.dialect, "23502", 1048, format!("column {} cannot be null", column.name)))
            }
            None => Ok(()),
        }
    }

    fn convert(&self, column: &ModelColumn, value: &Param) -> Result<Param, SqlError> {
        let Some(text) = text(value) else { return Ok(Param::Null) };
        let invalid =
            || error(self.dialect, "22003", 1264, format!("invalid value for column {}", column.name));
        let bits = match column.kind.as_str() {
            "tinyint" | "tinyint(1)" => 8,
            "smallint" => 16,
            "integer" => 32,
            "bigint" => 64,
            "boolean" => {
                return Ok(if matches!(text.as_str(), "1" | "t" | "true") { "t" } else { "f" }.into());
            }
            _ if self.dialect == Dialect::Postgres && text.contains('\0') => return Err(invalid()),
            _ => return Ok(text.as_str().into()),
        };
        let number = text.parse::<i64>().ok().filter(|number| matches!(number >> (bits - 1), 0 | -1));
        number.map(Param::Integer).ok_or_else(invalid)
    }

    fn resolve(&self, values: &[(String, Param)]) -> Result<Vec<(usize, Param)>, SqlError> {
        let resolve = |(name, value): &(String, Param)| {
            let index = self.position(name)?;
            Ok((index, self.convert(&self.columns[index], value)?))
        };
        values.iter().map(resolve).collect()
    }

    fn positions(&self, names: &[String]) -> Result<Vec<usize>, SqlError> {
        names.iter().map(|name| self.position(name)).collect()
    }

    fn position(&self, name: &str) -> Result<usize, SqlError> {
        let ignores_case = self.dialect == Dialect::MySql;
        let is_same =
            |it: &ModelColumn| it.name == name || (ignores_case && it.name.eq_ignore_ascii_case(name));
        let missing = || error(self.dialect, "42703", 1054, format!("column {name} does not exist"));
        self.columns.iter().position(is_same).ok_or_else(missing)
    }
}
