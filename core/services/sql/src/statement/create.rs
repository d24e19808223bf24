//! `CREATE STREAM` and `CREATE TABLE` on a topic.

use std::collections::BTreeSet;
use std::sync::Arc;

use klamm_sql_formats::{Format, Layout, Side};
use klamm_sql_syntax::{ColumnDef, ColumnRole, CreateSource, Name, SourceKind, SqlError, SqlType};

use super::with::With;
use super::{Plan, Planning, Prepared, replace, topic};
use crate::catalog::{
    Action, Column, QueryKind, RESERVED_NAMES, Role, Source, check_room, headers_type, noun,
};
use crate::run::TimestampRule;
use crate::settings::{
    KEY_FORMAT, REPLACE_ENABLED, SOURCE_TABLES_ENABLED, Settings, VALUE_FORMAT, WRAP_SINGLE_VALUES,
};

impl Planning<'_> {
    pub(super) fn create(&self, create: &CreateSource) -> Result<Plan, SqlError> {
        if create.is_source && create.or_replace {
            return Err(SqlError::at(create.name.span, "CREATE OR REPLACE is not supported for a SOURCE"));
        }
        if let Some(unchanged) = self.check_new_name(&create.name, create.or_replace, create.if_not_exists)? {
            return Ok(unchanged);
        }
        let with = With::parse(&create.properties, false)?;
        let locate = |error: SqlError| error.or_at(with.span).or_at(create.name.span);
        let mut source = self.declare(create, &with).map_err(locate)?;
        if let Some(existing) = self.catalog.source(&source.name) {
            replace::check_source(existing, &source).map_err(|error| error.or_at(create.name.span))?;
            source.derived_from.clone_from(&existing.derived_from);
        }
        let create_topic = topic::to_create(&source, &with, None, self.facts).map_err(locate)?;
        let register = topic::to_register(&source, false, self.facts).map_err(locate)?;

        let source = Arc::new(source);
        let is_materialized =
            source.is_read_only && source.is_table() && self.settings.flag(SOURCE_TABLES_ENABLED);
        let query = is_materialized.then(|| {
            let select = format!("SELECT * FROM `{}`", source.name);
            self.new_query(
                QueryKind::SourceTable,
                format!("CST_{}", source.name),
                select,
                vec![source.clone()],
                None,
            )
        });
        let command = self.command(Action::Create { source, query: query.transpose()?.map(Arc::new) });
        Ok(Prepared { create_topic, register, ..Prepared::new(command) }.into())
    }

    /// Checks the name of a new stream or table. Returns the plan if the statement has no effect.
    pub(super) fn check_new_name(
        &self,
        name: &Name,
        replaces: bool,
        may_exist: bool,
    ) -> Result<Option<Plan>, SqlError> {
        if name.text.is_empty()
            || !name.text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
        {
            let message =
                format!("Invalid name '{}': it may only contain letters, digits, '_' and '-'", name.text);
            return Err(SqlError::at(name.span, message));
        }
        if replaces {
            self.settings.require(REPLACE_ENABLED, "CREATE OR REPLACE")?;
        }
        let Some(existing) = self.catalog.source(&name.text) else { return Ok(None) };
        let message = format!("A {} with the name {} already exists", noun(existing.kind), name.text);
        match (may_exist, replaces) {
            (true, _) => Ok(Some(Plan::Unchanged(message))),
            (_, true) => Ok(None),
            _ => Err(SqlError::at(name.span, message).with_hint("Drop it first, or use CREATE OR REPLACE.")),
        }
    }

    fn declare(&self, create: &CreateSource, with: &With) -> Result<Source, SqlError> {
        let topic =
            with.topic.clone().ok_or_else(|| SqlError::new("The WITH clause must have KAFKA_TOPIC"))?;
        let key_format = declared_format(with, Side::Key, self.settings)?;
        let value_format = declared_format(with, Side::Value, self.settings)?;
        let declared = declared_columns(create)?;
        let keys = self.infer(&declared, &key_format, Side::Key, (&topic, with))?;
        let values = self.infer(&declared, &value_format, Side::Value, (&topic, with))?;
        let columns = [keys, declared, values].concat();
        let mut names = BTreeSet::new();
        columns.iter().try_for_each(|column| check_column_name(&column.name, &mut names))?;
        check_keys(create, &columns, with)?;

        let source = Source {
            name: create.name.text.clone(),
            kind: create.kind,
            topic,
            key: Layout::key(key_format, Column::fields(&columns, &Role::Key), &create.name.text)?,
            value: self.value_layout(value_format, &columns, with)?,
            columns,
            window: with.window,
            timestamp: with.timestamp.clone(),
            row_ttl_ms: with.row_ttl_ms,
            is_read_only: create.is_source,
            derived_from: BTreeSet::new(),
            statement: self.text.to_owned(),
        };
        TimestampRule::of(&source)?;
        Ok(source)
    }

    pub(super) fn value_layout(
        &self,
        format: Format,
        columns: &[Column],
        with: &With,
    ) -> Result<Layout, SqlError> {
        let default_wrap = self.settings.get(WRAP_SINGLE_VALUES).map(|flag| flag == "true");
        Layout::value(
            format,
            Column::fields(columns, &Role::Value),
            with.formats.wrap_single_value,
            default_wrap,
        )
    }

    /// The columns of one side that come from the registry.
    fn infer(
        &self,
        declared: &[Column],
        format: &Format,
        side: Side,
        (topic, with): (&str, &With),
    ) -> Result<Vec<Column>, SqlError> {
        let role = if side == Side::Key { Role::Key } else { Role::Value };
        let is_declared = declared.iter().any(|column| column.role == role);
        let subject = side.subject(topic);
        let definition = match format.schema_id {
            Some(_) if is_declared => {
                return Err(SqlError::new(format!(
                    "The {side} columns cannot be declared together with a schema id"
                )));
            }
            Some(id) => topic::schema_by_id(id, self.facts)?,
            None if is_declared || !format.kind.uses_registry() => return Ok(Vec::new()),
            None => self.facts.subjects.get(&subject).ok_or_else(|| {
                SqlError::new(format!(
                    "The {side} schema of the topic {topic} does not exist: there is no subject {subject}"
                ))
                .with_hint(format!(
                    "Declare the {side} columns, register the schema, or choose another format."
                ))
            })?,
        };
        let fields = format.infer(side, definition, with.formats.wrap_single_value)?;
        Ok(fields.into_iter().map(|field| Column::new(field.name, field.ty, role.clone())).collect())
    }
}

/// The format that the clause names, or else the default.
pub(super) fn declared_format(with: &With, side: Side, settings: &Settings) -> Result<Format, SqlError> {
    let default = settings.get(if side == Side::Key { KEY_FORMAT } else { VALUE_FORMAT });
    with.formats.format(side, default.map(str::parse).transpose()?.map(Format::new).as_ref())
}

pub(super) fn check_column_name<'a>(name: &'a str, seen: &mut BTreeSet<&'a str>) -> Result<(), SqlError> {
    if RESERVED_NAMES.contains(&name) {
        return Err(
            SqlError::new(format!("{name} is a reserved column name")).with_hint("Choose another name.")
        );
    }
    check_room(seen.len())?;
    if !seen.insert(name) {
        return Err(SqlError::new(format!("Duplicate column name: {name}")));
    }
    Ok(())
}

fn declared_columns(create: &CreateSource) -> Result<Vec<Column>, SqlError> {
    let (mut names, mut headers) = (BTreeSet::new(), BTreeSet::new());
    let columns = create.columns.iter().map(|column| {
        let role = check_column_name(&column.name.text, &mut names)
            .and_then(|()| role(column, create.kind, &mut headers));
        Ok(Column::new(
            &column.name.text,
            column.ty.clone(),
            role.map_err(|error| error.or_at(column.name.span))?,
        ))
    });
    columns.collect()
}

/// `headers` has the keys of the earlier header columns, and `None` for HEADERS.
fn role<'a>(
    column: &'a ColumnDef,
    kind: SourceKind,
    headers: &mut BTreeSet<Option<&'a str>>,
) -> Result<Role, SqlError> {
    let invalid = |reason: String| Err(SqlError::new(format!("The column {} {reason}", column.name.text)));
    let (role, header, ty) = match (&column.role, kind) {
        (ColumnRole::Value, _) => return Ok(Role::Value),
        (ColumnRole::Key, SourceKind::Stream) | (ColumnRole::PrimaryKey, SourceKind::Table) => {
            return Ok(Role::Key);
        }
        (ColumnRole::Key, _) => return invalid("is a KEY, but a table has a PRIMARY KEY".to_owned()),
        (ColumnRole::PrimaryKey, _) => return invalid("is a PRIMARY KEY, but a stream has a KEY".to_owned()),
        (ColumnRole::Headers, _) => (Role::Headers, None, headers_type()),
        (ColumnRole::Header(key), _) => (Role::Header(key.clone()), Some(key.as_str()), SqlType::Bytes),
    };
    if column.ty != ty {
        return invalid(format!("is a header column, so it must have the type {ty}"));
    }
    if !headers.insert(header) || (headers.len() > 1 && headers.contains(&None)) {
        return invalid("reads a header that another column already reads".to_owned());
    }
    Ok(role)
}

fn check_keys(create: &CreateSource, columns: &[Column], with: &With) -> Result<(), SqlError> {
    let error = |message: &str| SqlError::at(create.name.span, message);
    if columns.is_empty() {
        return Err(error("The statement does not define any columns")
            .with_hint("Columns are inferred only for the formats AVRO, JSON_SR and PROTOBUF."));
    }
    match (columns.iter().any(|column| column.role == Role::Key), create.kind, with.window) {
        (false, SourceKind::Table, _) => Err(error("A table needs a PRIMARY KEY")
            .with_hint("Add PRIMARY KEY after the type of its key column.")),
        (false, _, Some(_)) => Err(error("A windowed source needs a key column")),
        _ => Ok(()),
    }
}
