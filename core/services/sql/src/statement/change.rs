//! DROP, ALTER, custom types, and the control of queries.

use std::collections::BTreeSet;
use std::sync::Arc;

use klamm_sql_formats::Layout;
use klamm_sql_syntax::{AlterSource, DropSource, Name, QueryTarget, SourceKind, SqlError, SqlType};

use super::create::check_column_name;
use super::{Plan, Planning, Prepared, check_writable_topic};
use crate::catalog::{Action, Column, QueryKind, Role, Source, keyword, noun};

impl Planning<'_> {
    pub(super) fn drop_source(&self, drop: &DropSource) -> Result<Plan, SqlError> {
        let name = &drop.name.text;
        if drop.if_exists && self.catalog.source(name).is_none() {
            return Ok(Plan::Unchanged(format!("The {} {name} does not exist.", noun(drop.kind))));
        }
        let source = self.source_of_kind(&drop.name, drop.kind, "DROP")?;
        let refuse = |reason: String| SqlError::at(drop.name.span, format!("Cannot drop {name}: {reason}"));
        let derived = self.catalog.sources().filter(|other| other.derived_from.contains(name));
        if let Some(derived) = list(derived.map(|other| &other.name)) {
            return Err(refuse(format!("it is read by {derived}")).with_hint("Drop those first."));
        }
        let users = self.catalog.readers(name).chain(self.catalog.writers(name));
        if let Some(ids) =
            list(users.filter(|query| query.kind == QueryKind::InsertInto).map(|query| &query.id))
        {
            return Err(
                refuse(format!("it is used by the queries {ids}")).with_hint("Terminate those first.")
            );
        }
        let mut prepared = Prepared::new(self.command(Action::Drop { name: name.clone(), kind: drop.kind }));
        if drop.delete_topic {
            self.check_deletable(source).map_err(|error| error.or_at(drop.name.span))?;
            let registered =
                [&source.key, &source.value].into_iter().filter(|layout| layout.format.kind.uses_registry());
            prepared.delete_subjects = registered.map(|layout| layout.side.subject(&source.topic)).collect();
            prepared.delete_topic = Some(source.topic.clone());
        }
        Ok(prepared.into())
    }

    fn check_deletable(&self, source: &Source) -> Result<(), SqlError> {
        let refuse = |reason: String| {
            Err(SqlError::new(format!("Cannot delete the topic {}: {reason}", source.topic)))
        };
        let others =
            self.catalog.sources().filter(|other| other.topic == source.topic && other.name != source.name);
        match list(others.map(|other| &other.name)) {
            _ if source.is_read_only => refuse(format!("{} is read-only", source.name)),
            Some(others) => refuse(format!("it is also the topic of {others}")),
            None => check_writable_topic(&source.topic),
        }
    }

    pub(super) fn alter(&self, alter: &AlterSource) -> Result<Plan, SqlError> {
        let old = self.source_of_kind(&alter.name, alter.kind, "ALTER")?;
        let refuse =
            |reason: &str| SqlError::at(alter.name.span, format!("Cannot alter {}: {reason}", old.name));
        if old.is_read_only {
            return Err(refuse("it is read-only"));
        }
        if !old.derived_from.is_empty() {
            return Err(refuse("it was created with AS SELECT").with_hint("Use CREATE OR REPLACE."));
        }
        if old.value.is_unwrapped {
            return Err(refuse("its value is a single column without a record around it"));
        }
        let mut names: BTreeSet<_> = old.columns.iter().map(|column| column.name.as_str()).collect();
        let mut source = Source::clone(old);
        for (name, ty) in &alter.columns {
            check_column_name(&name.text, &mut names).map_err(|error| error.or_at(name.span))?;
            source.columns.push(Column::new(&name.text, ty.clone(), Role::Value));
        }
        let fields = Column::fields(&source.columns, &Role::Value);
        source.value = Layout::value(old.value.format.clone(), fields, None, None)
            .map_err(|error| error.or_at(alter.name.span))?;
        Ok(self.only(Action::Alter { source: Arc::new(source) }))
    }

    pub(super) fn create_type(&self, name: &Name, ty: &SqlType, may_exist: bool) -> Result<Plan, SqlError> {
        let Some(existing) = self.catalog.types().get(&name.text) else {
            return Ok(self.only(Action::CreateType { name: name.text.clone(), ty: ty.clone() }));
        };
        let message = format!("The type {} already exists, as {existing}", name.text);
        if may_exist { Ok(Plan::Unchanged(message)) } else { Err(SqlError::at(name.span, message)) }
    }

    pub(super) fn drop_type(&self, name: &Name, may_be_missing: bool) -> Result<Plan, SqlError> {
        let (types, message) = (self.catalog.types(), format!("The type {} does not exist", name.text));
        match (types.contains_key(&name.text), may_be_missing) {
            (true, _) => Ok(self.only(Action::DropType { name: name.text.clone() })),
            (false, true) => Ok(Plan::Unchanged(message)),
            (false, false) => Err(SqlError::at(name.span, message).suggest(&name.text, types.keys())),
        }
    }

    /// TERMINATE, PAUSE or RESUME. The query of a SOURCE table runs as long as the table exists.
    pub(super) fn control(
        &self,
        target: &QueryTarget,
        action: fn(Vec<String>) -> Action,
    ) -> Result<Plan, SqlError> {
        let QueryTarget::Id(id) = target else {
            let queries = self.catalog.queries().filter(|query| query.kind != QueryKind::SourceTable);
            return Ok(self.only(action(queries.map(|query| query.id.clone()).collect())));
        };
        let query = self.catalog.find_query(id)?;
        if query.kind == QueryKind::SourceTable {
            let error = SqlError::at(id.span, format!("The query {} belongs to a SOURCE table", query.id));
            return Err(error.with_hint("Drop the table to stop it."));
        }
        Ok(self.only(action(vec![query.id.clone()])))
    }

    fn source_of_kind(&self, name: &Name, kind: SourceKind, verb: &str) -> Result<&Arc<Source>, SqlError> {
        let source = self.catalog.find_source(name)?;
        if source.kind != kind {
            let error = SqlError::at(
                name.span,
                format!("{} is a {}, not a {}", name.text, noun(source.kind), noun(kind)),
            );
            return Err(error.with_hint(format!("Use {verb} {}.", keyword(source.kind))));
        }
        Ok(source)
    }

    /// A command that changes nothing outside the catalogue.
    fn only(&self, action: Action) -> Plan {
        Prepared::new(self.command(action)).into()
    }
}

fn list<'a>(names: impl Iterator<Item = &'a String>) -> Option<String> {
    let names: BTreeSet<_> = names.map(String::as_str).collect();
    (!names.is_empty()).then(|| Vec::from_iter(names).join(", "))
}
