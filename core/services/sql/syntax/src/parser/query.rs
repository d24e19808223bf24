//! Queries.

use std::collections::BTreeSet;

use super::cursor::{Parsed, Parser};
use super::primary::SUBQUERY_HINT;
use crate::ast::{
    Duration, Emit, Expr, Join, JoinKind, Name, OrderItem, Query, Relation, SelectItem, TimeUnit, Window,
    WindowKind, Within,
};
use crate::error::SqlError;
use crate::lexer::Kind;
use crate::limits::JOINS_MAX;

impl Parser<'_> {
    pub(super) fn query(&mut self) -> Parsed<Box<Query>> {
        let start = self.peek().span();
        self.expect("SELECT")?;
        let select = self.list(Self::select_item)?;
        self.expect("FROM")?;
        Ok(Box::new(Query {
            select,
            from: self.relation()?,
            joins: self.joins()?,
            window: self.clause("WINDOW", Self::window)?,
            filter: self.clause("WHERE", Self::expression)?,
            group_by: self.keys("GROUP BY")?,
            partition_by: self.keys("PARTITION BY")?,
            having: self.clause("HAVING", Self::expression)?,
            order_by: self.clause("ORDER BY", |parser| parser.list(Self::order_item))?.unwrap_or_default(),
            emit: self.clause("EMIT", Self::emit)?,
            limit: self.clause("LIMIT", Self::count)?,
            span: self.since(start),
        }))
    }

    /// The name of a stream or table, or an alias of one.
    pub(super) fn source_name(&mut self) -> Parsed<Name> {
        let name = self.name()?;
        if !name.text.chars().all(|it| it.is_ascii_alphanumeric() || it == '_' || it == '-') {
            return Err(SqlError::at(
                name.span,
                "Source names may only contain letters, digits, '_' and '-'",
            ));
        }
        Ok(name)
    }

    pub(super) fn duration(&mut self) -> Parsed<Duration> {
        let amount = self.whole_number(i64::MAX)?;
        let token = self.peek();
        let Some(unit) = TimeUnit::from_name(token.text).filter(|_| token.kind == Kind::Word) else {
            return Err(self.missing("MILLISECONDS, SECONDS, MINUTES, HOURS or DAYS"));
        };
        self.advance();
        Ok(Duration { amount, unit })
    }

    fn select_item(&mut self) -> Parsed<SelectItem> {
        let start = self.peek().span();
        let is_qualified = self.peek_at(1).is(".") && self.peek_at(2).is("*");
        if is_qualified || self.at("*") {
            let source = if is_qualified { Some(self.name()?) } else { None };
            self.expect(if is_qualified { ". *" } else { "*" })?;
            return Ok(SelectItem::All { source, span: self.since(start) });
        }
        let expr = self.expression()?;
        if self.at("-> *") {
            self.expect("-> *")?;
            return Ok(SelectItem::StructAll { base: expr });
        }
        Ok(SelectItem::Expr { expr, alias: self.alias(Self::name)? })
    }

    fn alias(&mut self, name: fn(&mut Self) -> Parsed<Name>) -> Parsed<Option<Name>> {
        let starts_clause =
            ["EMIT CHANGES", "EMIT FINAL", "PARTITION BY", "ORDER BY"].iter().any(|it| self.at(it))
                || (self.at("EMIT") && self.is_name_at(1) && self.peek_at(2).is(";"));
        if self.eat("AS") || (self.is_name_at(0) && !starts_clause) { name(self).map(Some) } else { Ok(None) }
    }

    fn relation(&mut self) -> Parsed<Relation> {
        if self.at("( SELECT") {
            return Err(self.missing("a name").with_hint(SUBQUERY_HINT));
        }
        Ok(Relation { name: self.source_name()?, alias: self.alias(Self::source_name)? })
    }

    fn joins(&mut self) -> Parsed<Vec<Join>> {
        let mut joins = Vec::new();
        loop {
            let start = self.peek().span();
            let Some(kind) = self.join_kind()? else { return Ok(joins) };
            if joins.len() == JOINS_MAX {
                return Err(SqlError::at(
                    start,
                    format!("The query has more than the limit of {JOINS_MAX} joins"),
                ));
            }
            let right = self.relation()?;
            let within = self.clause("WITHIN", Self::within)?;
            self.expect("ON")?;
            joins.push(Join { kind, right, within, on: self.expression()?, span: self.since(start) });
        }
    }

    fn join_kind(&mut self) -> Parsed<Option<JoinKind>> {
        if self.eat("JOIN") || self.phrase("INNER JOIN")? {
            return Ok(Some(JoinKind::Inner));
        }
        let kinds = [("LEFT", JoinKind::Left), ("RIGHT", JoinKind::Right), ("FULL", JoinKind::Full)];
        let Some((_, kind)) = kinds.into_iter().find(|(word, _)| self.eat(word)) else { return Ok(None) };
        self.eat("OUTER");
        self.expect("JOIN").map(|()| Some(kind))
    }

    fn within(&mut self) -> Parsed<Within> {
        let start = self.peek().span();
        let is_pair = self.eat("(");
        let before = self.duration()?;
        let mut after = before;
        if is_pair {
            self.expect(",")?;
            after = self.duration()?;
            self.expect(")")?;
        }
        let grace = self.clause("GRACE PERIOD", Self::duration)?;
        Ok(Within { before, after, grace, span: self.since(start) })
    }

    fn window(&mut self) -> Parsed<Window> {
        let start = self.peek().span();
        // ksqlDB accepts a name for the window, and ignores it.
        if self.is_name_at(0) && self.peek_at(1).kind == Kind::Word {
            self.advance();
        }
        let kind = self.window_kind()?;
        let retention = if self.eat(", RETENTION") { Some(self.duration()?) } else { None };
        let grace = self.clause(", GRACE PERIOD", Self::duration)?;
        self.expect(")")?;
        Ok(Window { kind, retention, grace, span: self.since(start) })
    }

    fn window_kind(&mut self) -> Parsed<WindowKind> {
        if self.eat("TUMBLING") {
            Ok(WindowKind::Tumbling { size: self.duration_after("( SIZE")? })
        } else if self.eat("HOPPING") {
            Ok(WindowKind::Hopping {
                size: self.duration_after("( SIZE")?,
                advance: self.duration_after(", ADVANCE BY")?,
            })
        } else if self.eat("SESSION") {
            Ok(WindowKind::Session { gap: self.duration_after("(")? })
        } else {
            self.expect("SLIDING")?;
            Ok(WindowKind::Sliding { size: self.duration_after("( SIZE")? })
        }
    }

    fn duration_after(&mut self, words: &'static str) -> Parsed<Duration> {
        self.expect(words)?;
        self.duration()
    }

    /// The expressions of GROUP BY or PARTITION BY, which may be in one pair of parentheses.
    fn keys(&mut self, clause: &'static str) -> Parsed<Vec<Expr>> {
        if !self.phrase(clause)? {
            return Ok(Vec::new());
        }
        let keys = if self.at_tuple() {
            self.parenthesized(Self::value_expression)?
        } else {
            self.list(Self::value_expression)?
        };
        let mut seen = BTreeSet::new();
        if let Some(key) = keys.iter().find(|key| !seen.insert(key.to_string())) {
            return Err(SqlError::at(key.span, format!("Duplicate {clause} expression: {key}")));
        }
        Ok(keys)
    }

    /// Whether parentheses come next that directly contain a comma.
    fn at_tuple(&self) -> bool {
        let mut depth = 0;
        for token in (0..).map(|distance| self.peek_at(distance)).take_while(|token| token.kind != Kind::End)
        {
            depth += i32::from(token.is("(") || token.is("[")) - i32::from(token.is(")") || token.is("]"));
            if depth <= 0 || (depth == 1 && token.is(",")) {
                return depth == 1;
            }
        }
        false
    }

    fn order_item(&mut self) -> Parsed<OrderItem> {
        let expr = self.expression()?;
        let descending = !self.eat("ASC") && self.eat("DESC");
        let nulls_first = !self.eat("NULLS LAST") && self.eat("NULLS FIRST");
        Ok(OrderItem { expr, descending, nulls_first })
    }

    fn emit(&mut self) -> Parsed<Emit> {
        if self.eat("CHANGES") { Ok(Emit::Changes) } else { self.expect("FINAL").map(|()| Emit::Final) }
    }
}
