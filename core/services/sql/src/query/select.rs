//! Expands the SELECT list, and names its columns.

use std::collections::{BTreeMap, BTreeSet};

use klamm_sql_expr::Compiler;
use klamm_sql_syntax::{Expr, ExprKind, Name, SelectItem, Span, SqlError, SqlType};

use super::names::{Names, Relation, is_window_bound};
use super::shape::Shape;
use crate::catalog::{RESERVED_NAMES, check_room};

/// A column of the result.
pub(super) struct Item {
    pub(super) name: String,
    pub(super) expr: Expr,
    /// The key column that it selects.
    pub(super) key: Option<usize>,
}

/// Turns a SELECT list into items.
pub(super) struct Expansion<'a> {
    names: &'a Names,
    compiler: &'a Compiler<'a>,
    /// The expressions of PARTITION BY, which `*` includes.
    new_key: &'a [Expr],
    is_stored: bool,
    /// The next number for each prefix of generated names.
    numbers: BTreeMap<String, usize>,
    items: Vec<Item>,
}

impl<'a> Expansion<'a> {
    pub(super) fn new(
        names: &'a Names,
        compiler: &'a Compiler<'a>,
        new_key: &'a [Expr],
        is_stored: bool,
    ) -> Self {
        Self { names, compiler, new_key, is_stored, numbers: BTreeMap::new(), items: Vec::new() }
    }

    pub(super) fn expand(mut self, select: &[SelectItem]) -> Result<Vec<Item>, SqlError> {
        for item in select {
            match item {
                SelectItem::All { source, span } => self.add_star(source.as_ref(), *span)?,
                SelectItem::StructAll { base } => self.add_fields(base)?,
                SelectItem::Expr { expr, alias } => {
                    let expr = self.names.resolve(expr, "SELECT")?;
                    let name =
                        alias.as_ref().map_or_else(|| self.default_name(&expr), |alias| alias.text.clone());
                    self.add(name, expr)?;
                }
            }
        }
        Ok(self.items)
    }

    fn add(&mut self, name: String, expr: Expr) -> Result<(), SqlError> {
        if self.is_stored && RESERVED_NAMES.contains(&name.as_str()) {
            let error = SqlError::at(expr.span, format!("Reserved column name in SELECT: {name}"));
            return Err(error.with_hint("Remove the column, or give it an alias."));
        }
        check_room(self.items.len()).map_err(|error| error.or_at(expr.span))?;
        self.items.push(Item { name, expr, key: None });
        Ok(())
    }

    fn add_star(&mut self, alias: Option<&Name>, span: Span) -> Result<(), SqlError> {
        let names = self.names;
        let relations = match alias {
            Some(alias) => std::slice::from_ref(names.relation(alias)?),
            None => &names.relations,
        };
        let is_complete = relations.len() == names.relations.len();
        let mut exprs: Vec<Expr> =
            names.generated_key.iter().filter(|_| is_complete).map(Expr::column).collect();
        exprs.extend(relations.iter().flat_map(|relation| relation.star().map(|name| relation.column(name))));
        if is_complete && !self.new_key.is_empty() {
            exprs = self.with_new_key(exprs, relations);
        }
        for expr in exprs {
            let name = match expr.as_column() {
                Some((Some(alias), name)) if names.is_join() => format!("{alias}_{name}"),
                // The key of the record has the window.
                Some((_, name)) if self.is_stored && is_window_bound(name) => continue,
                // A pseudo column of PARTITION BY.
                Some((_, name)) if self.is_stored && RESERVED_NAMES.contains(&name) => {
                    self.generate("KSQL_COL", true)
                }
                _ => self.default_name(&expr),
            };
            self.add(name, Expr { span, ..expr })?;
        }
        Ok(())
    }

    /// The columns of `*` after PARTITION BY: the new key comes first, and the old key of a single source last.
    fn with_new_key(&self, mut columns: Vec<Expr>, relations: &[Relation]) -> Vec<Expr> {
        if let [only] = relations {
            columns.rotate_left(only.source.key_columns().count());
        }
        columns.retain(|column| !self.new_key.contains(column));
        self.new_key.iter().filter(|part| !super::is_null(part)).cloned().chain(columns).collect()
    }

    fn add_fields(&mut self, base: &Expr) -> Result<(), SqlError> {
        let base = self.names.resolve(base, "SELECT")?;
        let relations = self.names.relations.iter();
        let all: Shape = relations
            .flat_map(|relation| {
                relation.columns.iter().map(|column| (relation.column(&column.name), column.ty.clone()))
            })
            .collect();
        let (_, ty) = all.compile(self.compiler, &base)?;
        let SqlType::Struct(fields) = &ty else {
            return Err(SqlError::at(base.span, format!("->* needs a STRUCT, but the type is {ty}")));
        };
        fields.iter().try_for_each(|field| {
            let kind = ExprKind::Field { base: Box::new(base.clone()), name: Name::new(&field.name) };
            self.add(field.name.clone(), Expr { kind, span: base.span })
        })
    }

    fn default_name(&mut self, expr: &Expr) -> String {
        match &expr.kind {
            ExprKind::Column { source: Some(alias), name } if self.names.count(&name.text) > 1 => {
                format!("{}_{}", alias.text, name.text)
            }
            ExprKind::Column { name, .. } => name.text.clone(),
            ExprKind::Field { name, .. } => self.generate(&name.text, false),
            _ => self.generate("KSQL_COL", true),
        }
    }

    /// The next name with this prefix that no source has.
    fn generate(&mut self, prefix: &str, shows_zero: bool) -> String {
        let next = self.numbers.entry(prefix.to_owned()).or_default();
        loop {
            let number = std::mem::replace(next, *next + 1);
            let name =
                if number == 0 && !shows_zero { prefix.to_owned() } else { format!("{prefix}_{number}") };
            if self.names.count(&name) == 0 {
                return name;
            }
        }
    }
}

pub(super) fn check_distinct_names(items: &[Item]) -> Result<(), SqlError> {
    let mut seen = BTreeSet::new();
    let Some(item) = items.iter().find(|item| !seen.insert(&item.name)) else { return Ok(()) };
    let error = SqlError::at(item.expr.span, format!("Duplicate column name in SELECT: {}", item.name));
    Err(error.with_hint("Remove one of the columns, or give it an alias."))
}

/// Checks that a stored result has each key column once, and a value column. `origin` says where the key comes from.
pub(super) fn check_stored(items: &[Item], key: &[Expr], origin: &str, span: Span) -> Result<(), SqlError> {
    for (index, part) in key.iter().enumerate() {
        let mut selecting = items.iter().filter(|item| item.key == Some(index));
        if selecting.next().is_none() {
            let error =
                SqlError::at(span, format!("The SELECT list must include the key column {part}, {origin}"));
            return Err(error.with_hint(format!("Add {part} to it.")));
        }
        if let Some(second) = selecting.next() {
            let error = SqlError::at(
                second.expr.span,
                format!("The SELECT list has the key column {part} more than once"),
            );
            return Err(error.with_hint("Use AS_VALUE() to copy a key column into the value."));
        }
    }
    if items.iter().all(|item| item.key.is_some()) {
        let error = SqlError::at(span, "The SELECT list has no value columns");
        return Err(error.with_hint("Select another column, or copy the key with AS_VALUE()."));
    }
    Ok(())
}
