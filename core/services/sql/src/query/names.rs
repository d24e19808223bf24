//! Finds the source of each column that a query names.

use std::collections::BTreeMap;
use std::sync::Arc;

use klamm_sql_expr::FunctionKind;
use klamm_sql_syntax::{Expr, ExprKind, Name, Query, SqlError, SqlType};

use super::is_call;
use super::plan::Extra;
use super::shape::qualified;
use crate::catalog::{ROWOFFSET, ROWPARTITION, ROWTIME, Role, Source, WINDOWEND, WINDOWSTART};

/// A stream or table in FROM or JOIN.
pub(super) struct Relation {
    pub(super) alias: String,
    pub(super) source: Arc<Source>,
    /// Its value columns first, then all others, including the pseudo columns.
    pub(super) columns: Vec<Readable>,
    by_name: BTreeMap<String, usize>,
}

/// A column that a query can read.
pub(super) struct Readable {
    pub(super) name: String,
    pub(super) ty: SqlType,
    /// Where it comes from, unless it is a value column.
    pub(super) extra: Option<Extra>,
}

impl Relation {
    fn new(alias: &str, source: &Arc<Source>) -> Self {
        let mut columns = Vec::new();
        let mut add = |name: &str, ty: &SqlType, extra| {
            columns.push(Readable { name: name.to_owned(), ty: ty.clone(), extra });
        };
        source.value_columns().for_each(|column| add(&column.name, &column.ty, None));
        for column in source.header_columns() {
            let extra = if let Role::Header(key) = &column.role {
                Extra::Header(key.clone())
            } else {
                Extra::Headers
            };
            add(&column.name, &column.ty, Some(extra));
        }
        for (index, column) in source.key_columns().enumerate() {
            add(&column.name, &column.ty, Some(Extra::Key(index)));
        }
        if source.window.is_some() {
            add(WINDOWSTART, &SqlType::BigInt, Some(Extra::WindowStart));
            add(WINDOWEND, &SqlType::BigInt, Some(Extra::WindowEnd));
        }
        add(ROWTIME, &SqlType::BigInt, Some(Extra::Timestamp));
        add(ROWPARTITION, &SqlType::Integer, Some(Extra::Partition));
        add(ROWOFFSET, &SqlType::BigInt, Some(Extra::Offset));
        let by_name =
            columns.iter().enumerate().map(|(index, column)| (column.name.clone(), index)).collect();
        Self { alias: alias.to_owned(), source: source.clone(), columns, by_name }
    }

    pub(super) fn find(&self, name: &str) -> Option<&Readable> {
        self.by_name.get(name).map(|index| &self.columns[*index])
    }

    pub(super) fn column(&self, name: &str) -> Expr {
        qualified(&self.alias, name)
    }

    pub(super) fn keys(&self) -> Vec<Expr> {
        self.source.key_columns().map(|column| self.column(&column.name)).collect()
    }

    /// Whether the expression is its only key column.
    pub(super) fn has_key(&self, expr: &Expr) -> bool {
        matches!(&self.keys()[..], [key] if key == expr)
    }

    /// The columns of `*`: the keys, the window bounds, the values and the headers.
    pub(super) fn star(&self) -> impl Iterator<Item = &str> {
        let source = &self.source;
        let bounds = source.window.iter().flat_map(|_| [WINDOWSTART, WINDOWEND]);
        let others = source.value_columns().chain(source.header_columns()).map(|column| column.name.as_str());
        source.key_columns().map(|column| column.name.as_str()).chain(bounds).chain(others)
    }
}

/// The names that the expressions of a query can use.
pub(super) struct Names {
    pub(super) relations: Vec<Relation>,
    /// The name of the key that the last join generates.
    pub(super) generated_key: Option<String>,
    /// Whether the query has a WINDOW clause, to which the window bounds then refer.
    has_window: bool,
}

impl Names {
    pub(super) fn new(query: &Query, sources: &[Arc<Source>]) -> Result<Self, SqlError> {
        let mut relations: Vec<Relation> = Vec::new();
        let written = std::iter::once(&query.from).chain(query.joins.iter().map(|join| &join.right));
        for (relation, source) in written.zip(sources) {
            let alias = relation.qualifier();
            if relations.iter().any(|known| known.alias == alias.text) {
                let error =
                    SqlError::at(alias.span, format!("The name {} is used for two sources", alias.text));
                return Err(error.with_hint("Give each source of a join its own alias."));
            }
            relations.push(Relation::new(&alias.text, source));
        }
        Ok(Self { relations, generated_key: None, has_window: query.window.is_some() })
    }

    pub(super) fn is_join(&self) -> bool {
        self.relations.len() > 1
    }

    /// The number of sources that have a column with this name.
    pub(super) fn count(&self, name: &str) -> usize {
        self.relations.iter().filter(|relation| relation.find(name).is_some()).count()
    }

    pub(super) fn relation(&self, alias: &Name) -> Result<&Relation, SqlError> {
        self.relations.iter().find(|relation| relation.alias == alias.text).ok_or_else(|| {
            let error =
                SqlError::at(alias.span, format!("{} is not a source or an alias of this query", alias.text));
            if self.count(&alias.text) > 0 {
                return error.with_hint("To read a field of a struct, write -> instead of the dot.");
            }
            error.suggest(&alias.text, self.relations.iter().map(|relation| &relation.alias))
        })
    }

    /// The expression with the source in every column.
    pub(super) fn resolve(&self, expr: &Expr, clause: &str) -> Result<Expr, SqlError> {
        expr.try_rewrite(|part| {
            if let Some(call) = self.with_default_argument(part) {
                return Ok(Some(call));
            }
            let ExprKind::Column { source, name } = &part.kind else { return Ok(None) };
            let source = self.source_of(source.as_ref(), name, clause)?.map(Name::new);
            Ok(Some(Expr::new(ExprKind::Column { source, name: name.clone() })))
        })
    }

    pub(super) fn resolve_all(&self, exprs: &[Expr], clause: &str) -> Result<Vec<Expr>, SqlError> {
        exprs.iter().map(|expr| self.resolve(expr, clause)).collect()
    }

    /// An aggregate function without arguments gets ROWTIME. COUNT needs none.
    fn with_default_argument(&self, call: &Expr) -> Option<Expr> {
        let ExprKind::Call { name, args } = &call.kind else { return None };
        let takes_rowtime = args.is_empty() && name.text != "COUNT" && is_call(call, FunctionKind::Aggregate);
        let args = takes_rowtime.then(|| vec![self.relations[0].column(ROWTIME)])?;
        Some(Expr::new(ExprKind::Call { name: name.clone(), args }))
    }

    fn source_of(&self, alias: Option<&Name>, name: &Name, clause: &str) -> Result<Option<&str>, SqlError> {
        let relations = match alias {
            Some(alias) => std::slice::from_ref(self.relation(alias)?),
            None => &self.relations,
        };
        if self.has_window && is_window_bound(&name.text) {
            return if clause == "SELECT" { Ok(None) } else { Err(misplaced_bound(name)) };
        }
        if alias.is_none() && self.generated_key.as_ref() == Some(&name.text) {
            return Ok(None);
        }
        let found: Vec<_> = relations.iter().filter(|relation| relation.find(&name.text).is_some()).collect();
        match found[..] {
            [only] => Ok(Some(&only.alias)),
            [] => Err(unknown_column(relations, name, clause)),
            _ => {
                let choices: Vec<_> =
                    found.iter().map(|relation| relation.column(&name.text).to_string()).collect();
                let error = SqlError::at(name.span, format!("The column {} is ambiguous", name.text));
                Err(error.with_hint(format!("Write {}.", choices.join(" or "))))
            }
        }
    }
}

pub(super) fn is_window_bound(name: &str) -> bool {
    [WINDOWSTART, WINDOWEND].contains(&name)
}

pub(super) fn misplaced_bound(name: &Name) -> SqlError {
    let message = format!(
        "{} of a windowed aggregation can only be used in the SELECT list, outside aggregate functions",
        name.text
    );
    SqlError::at(name.span, message)
}

fn unknown_column(relations: &[Relation], name: &Name, clause: &str) -> SqlError {
    let error = SqlError::at(name.span, format!("The column {} in {clause} cannot be resolved", name.text));
    if is_window_bound(&name.text) {
        return error.with_hint("Window bounds exist only in windowed sources and windowed aggregations.");
    }
    error.suggest(&name.text, relations.iter().flat_map(|relation| relation.by_name.keys()))
}
