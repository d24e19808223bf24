//! The definitions of all tables at one position of the binlog.

use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_wire::Str;

use super::ddl::{self, Alteration, Context, Statement};
use super::definition::TableDefinition;
use crate::debezium::TableId;

/// The error says why the definition is unknown. That matters only for a table that is captured.
pub(super) type Known = Result<Arc<TableDefinition>, Str>;

/// What a statement has done to one database or table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Database(Str),
    Created(TableId),
    /// With its new name.
    Altered(TableId),
    Dropped(TableId),
}

/// It also has the tables that are not captured, because one may be renamed or copied to a name that is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Catalog {
    folds_case: bool,
    server_charset: Str,
    charsets: BTreeMap<Str, Str>,
    tables: BTreeMap<TableId, Known>,
}

impl Catalog {
    pub(super) fn new(folds_case: bool, server_charset: Str) -> Self {
        Self { folds_case, server_charset, charsets: BTreeMap::new(), tables: BTreeMap::new() }
    }

    /// An empty catalog of the same server.
    pub(super) fn emptied(&self) -> Self {
        Self::new(self.folds_case, self.server_charset.clone())
    }

    /// The id of a table that the server names.
    pub(super) fn id(&self, database: &str, table: &str) -> TableId {
        let fold = |name: &str| if self.folds_case { name.to_lowercase().into() } else { name.into() };
        TableId { namespace: fold(database), name: fold(table) }
    }

    pub(super) fn contains(&self, id: &TableId) -> bool {
        self.tables.contains_key(id)
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = &TableId> {
        self.tables.keys()
    }

    pub(super) fn table(&self, id: &TableId) -> Known {
        self.tables
            .get(id)
            .cloned()
            .unwrap_or_else(|| Err(format!("the schema history has no table {id}").into()))
    }

    pub(super) fn parse(&self, sql: &str, context: &Context) -> Result<Statement, String> {
        ddl::parse(sql, context, self.folds_case)
    }

    /// Returns nothing for a statement that concerns no definition.
    pub(super) fn apply(&mut self, statement: Statement, context: &Context) -> Vec<Outcome> {
        match statement {
            Statement::CreateDatabase { name, charset, keeps_existing } => {
                let charset =
                    charset.or(context.server_charset.clone()).unwrap_or(self.server_charset.clone());
                let kept = self.charsets.get(&name).filter(|_| keeps_existing).cloned();
                self.charsets.insert(name.clone(), kept.unwrap_or(charset));
                vec![Outcome::Database(name)]
            }
            Statement::AlterDatabase { name, charset } => {
                self.charsets.extend(charset.map(|charset| (name.clone(), charset)));
                vec![Outcome::Database(name)]
            }
            Statement::DropDatabase(name) => {
                self.charsets.remove(&name);
                self.tables.retain(|id, _| id.namespace != name);
                vec![Outcome::Database(name)]
            }
            Statement::CreateTable { id, keeps_existing: true, .. } if self.contains(&id) => Vec::new(),
            Statement::CreateTable { id, like, alterations, .. } => {
                let empty = || Ok(Arc::new(TableDefinition::empty(self.charset(&id))));
                let base = like.map_or_else(empty, |like| self.table(&like));
                self.tables.insert(id.clone(), self.altered(&id, base, &alterations));
                vec![Outcome::Created(id)]
            }
            Statement::AlterTable(id, alterations) => vec![self.alter(id, &alterations)],
            Statement::DropTables(ids) => {
                ids.iter().for_each(|id| _ = self.tables.remove(id));
                ids.into_iter().map(Outcome::Dropped).collect()
            }
            Statement::RenameTables(pairs) => {
                pairs.into_iter().map(|(from, to)| self.rename(from, to)).collect()
            }
            Statement::SetServerCharset(charset) => {
                self.server_charset = charset;
                Vec::new()
            }
            Statement::Truncate(_) | Statement::Write(_) | Statement::Other => Vec::new(),
        }
    }

    fn charset(&self, id: &TableId) -> Str {
        self.charsets.get(&id.namespace).unwrap_or(&self.server_charset).clone()
    }

    fn alter(&mut self, id: TableId, alterations: &Result<Vec<Alteration>, String>) -> Outcome {
        self.tables.insert(id.clone(), self.altered(&id, self.table(&id), alterations));
        let new_name = alterations.iter().flatten().rev().find_map(|alteration| match alteration {
            Alteration::Rename(to) => Some(to.clone()),
            _ => None,
        });
        match new_name {
            Some(to) => self.rename(id, to),
            None => Outcome::Altered(id),
        }
    }

    fn altered(&self, id: &TableId, base: Known, alterations: &Result<Vec<Alteration>, String>) -> Known {
        let alterations =
            alterations.as_ref().map_err(|reason| format!("a statement cannot be parsed ({reason})"))?;
        let mut table = Arc::unwrap_or_clone(base?);
        let result = table.alter(alterations, &self.charset(id));
        result.map_err(|reason| format!("a statement does not fit the schema history ({reason})"))?;
        Ok(Arc::new(table))
    }

    fn rename(&mut self, from: TableId, to: TableId) -> Outcome {
        let table = self.table(&from);
        self.tables.remove(&from);
        self.tables.insert(to.clone(), table);
        Outcome::Altered(to)
    }
}
