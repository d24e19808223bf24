//! Plans the joins of a query.

use klamm_sql_expr::Compiler;
use klamm_sql_syntax::{Duration, Expr, ExprKind, JoinKind, LogicalOp, SqlError, SqlType};

use super::condition::Condition;
use super::names::{Names, Relation};
use super::plan::{Input, Join, JoinMethod, JoinSide, KeyEncoding, Node, Step};
use super::rows::Rows;
use super::shape::{Shape, Used};
use crate::catalog::KeyWindow;

/// Reads the sources and joins them. The rows have at least the used columns.
pub(super) fn read(
    compiler: &Compiler<'_>,
    names: &Names,
    conditions: &[Condition<'_>],
    filter: Option<&Expr>,
    used: &Used,
) -> Result<Rows, SqlError> {
    // A side that already has the right key does not need its expression.
    let used_from = |index: usize| {
        let evaluated = conditions[index..].iter().filter(|condition| !condition.is_left_key);
        used.clone().and(evaluated.map(|condition| &condition.left))
    };
    let early = early_conditions(conditions, filter);
    let mut rows = Rows::read(&names.relations[0], &used_from(0));
    rows.prefilter(compiler, &early);
    for (index, condition) in conditions.iter().enumerate() {
        let step = JoinStep {
            compiler,
            condition,
            relation: &names.relations[index + 1],
            number: index + 1,
            early: &early,
        };
        rows = step.plan(rows, &used_from(index + 1))?;
    }
    Ok(rows)
}

/// The parts of WHERE that may be applied before the joins. In an outer join of streams, even a record that fails decides
/// which others are unmatched, and when they are emitted.
fn early_conditions<'a>(conditions: &[Condition<'_>], filter: Option<&'a Expr>) -> Vec<&'a Expr> {
    let is_plain =
        |Condition { join, .. }: &Condition<'_>| join.kind == JoinKind::Inner || join.within.is_none();
    match filter.filter(|_| !conditions.is_empty() && conditions.iter().all(is_plain)) {
        Some(Expr { kind: ExprKind::Logical { op: LogicalOp::And, operands }, .. }) => {
            operands.iter().collect()
        }
        filter => filter.into_iter().collect(),
    }
}

struct JoinStep<'a> {
    compiler: &'a Compiler<'a>,
    condition: &'a Condition<'a>,
    /// The right side.
    relation: &'a Relation,
    number: usize,
    early: &'a [&'a Expr],
}

impl JoinStep<'_> {
    fn plan(&self, mut left: Rows, used: &Used) -> Result<Rows, SqlError> {
        let condition = self.condition;
        let is_right_key = self.relation.has_key(&condition.right);
        let mut right =
            Rows::read(self.relation, &used.clone().and((!is_right_key).then_some(&condition.right)));
        right.prefilter(self.compiler, self.early);
        let method = self.method(&left.node, is_right_key)?;
        self.check_windows(left.node.window, right.node.window)?;
        let right_type = self.prepare(&mut right, &condition.right, is_right_key, used)?;
        let left_type = match method {
            JoinMethod::ForeignKey => self.append_foreign_key(&mut left, used)?,
            _ => self.prepare(&mut left, &condition.left, condition.is_left_key, used)?,
        };
        if left_type != right_type {
            let (left, right) = (&condition.left, &condition.right);
            let error =
                self.error(format!("the types do not match: {left} is {left_type}, {right} is {right_type}"));
            return Err(error.with_hint("Convert one side with CAST."));
        }
        Ok(self.combine(left, right, method, left_type))
    }

    fn method(&self, left: &Node, is_right_key: bool) -> Result<JoinMethod, SqlError> {
        let Condition { join, right, is_left_key, is_foreign_key, .. } = self.condition;
        let keeps_right = matches!(join.kind, JoinKind::Right | JoinKind::Full);
        match (left.is_table, self.relation.source.is_table(), join.within) {
            (false, false, Some(within)) => Ok(JoinMethod::Streams {
                before_ms: within.before.millis(),
                after_ms: within.after.millis(),
                grace_ms: within.grace.map(Duration::millis),
            }),
            (false, false, None) => Err(self
                .error("a stream-stream join needs a WITHIN clause")
                .with_hint("Add one before ON, such as WITHIN 1 HOUR GRACE PERIOD 1 MINUTE.")),
            (true, false, _) => {
                Err(self.error("table-stream joins are not supported").with_hint("Put the stream on the left."))
            }
            (_, true, Some(_)) => Err(self.error("WITHIN applies only to stream-stream joins")),
            _ if !is_right_key => Err(self.error(format!(
                "a table must be joined on its primary key, which must be a single column, but {right} is not that"
            ))),
            (false, ..) if keeps_right => Err(self.error("a stream-table join must be INNER or LEFT")),
            (false, ..) => Ok(JoinMethod::StreamTable),
            _ if *is_left_key => Ok(JoinMethod::Tables),
            _ if !is_foreign_key => Err(self
                .error("a table cannot be repartitioned, and only the first join can be a foreign-key join")
                .with_hint("Store the result of the earlier joins in a table, and join that.")),
            _ if keeps_right => Err(self.error("a foreign-key join must be INNER or LEFT")),
            _ if left.window.is_some() => Err(self.error("windowed tables have no foreign-key joins")),
            _ => Ok(JoinMethod::ForeignKey),
        }
    }

    fn check_windows(&self, left: Option<KeyWindow>, right: Option<KeyWindow>) -> Result<(), SqlError> {
        match (left.map(KeyWindow::size_ms), right.map(KeyWindow::size_ms)) {
            (Some(_), None) | (None, Some(_)) => {
                Err(self.error("a windowed source can only be joined with a windowed source"))
            }
            (Some(left), Some(right)) if left.is_some() != right.is_some() => {
                Err(self.error("session windows can only be joined with session windows"))
            }
            _ => Ok(()),
        }
    }

    /// Gives a side the key of the join, and returns its type.
    fn prepare(&self, side: &mut Rows, expr: &Expr, is_key: bool, used: &Used) -> Result<SqlType, SqlError> {
        if !is_key {
            side.rekey(self.compiler, std::slice::from_ref(expr))?;
            side.node.steps.push(Step::NullJoinKey);
        }
        // The result of a join of tables has no store, and would need one after a step.
        if !(side.node.is_table && matches!(side.node.input, Input::Join(_))) {
            side.retain(used);
        }
        Ok(side.key.fields()[0].1.clone())
    }

    fn append_foreign_key(&self, left: &mut Rows, used: &Used) -> Result<SqlType, SqlError> {
        let columns =
            left.shape.fields().iter().map(|(column, _)| column).filter(|column| used.contains(column));
        let columns: Vec<_> = columns.cloned().collect();
        left.project(self.compiler, &columns.iter().chain([&self.condition.left]).collect::<Vec<_>>())?;
        let ty = left.shape.fields()[columns.len()].1.clone();
        left.shape = left.shape.fields()[..columns.len()].iter().cloned().collect();
        Ok(ty)
    }

    fn combine(&self, left: Rows, right: Rows, method: JoinMethod, key_type: SqlType) -> Rows {
        let is_foreign_key = method == JoinMethod::ForeignKey;
        let preferred: &[&Node] = match method {
            JoinMethod::ForeignKey => &[&right.node],
            JoinMethod::StreamTable => &[&right.node, &left.node],
            _ => &[&left.node, &right.node],
        };
        let mut encodings = preferred.iter().filter_map(|node| node.partitioning.as_ref());
        let encoding =
            encodings.find(|encoding| encoding.is_reproducible()).cloned().unwrap_or(KeyEncoding::Internal);
        let must_move =
            |node: &Node| !node.partitioning.as_ref().is_some_and(|own| own.agrees_with(&encoding));
        let (moves_left, moves_right) = (!is_foreign_key && must_move(&left.node), must_move(&right.node));

        let description = self.describe(method, &left.shape, &right.shape);
        let shape = left.shape.fields().iter().chain(right.shape.fields()).cloned().collect();
        let (is_table, window) = (left.node.is_table, left.node.window);
        let (key, partitioning) = match is_foreign_key {
            true => (left.key, left.node.partitioning.clone()),
            // No expression can refer to the key yet.
            false => (Shape::from_iter([(Expr::column(""), key_type)]), Some(encoding.clone())),
        };
        let join = Join {
            name: format!("join-{}", self.number),
            kind: self.condition.join.kind,
            method,
            left: JoinSide { node: left.node, width: left.shape.len(), is_repartitioned: moves_left },
            right: JoinSide { node: right.node, width: right.shape.len(), is_repartitioned: moves_right },
            encoding: encoding.clone(),
            description,
        };
        let node =
            Node { partitioning, ..Node::new(Input::Join(Box::new(join)), is_table, window, encoding) };
        Rows { node, shape, key }
    }

    fn describe(&self, method: JoinMethod, left: &Shape, right: &Shape) -> String {
        let kind = match self.condition.join.kind {
            JoinKind::Inner => "INNER",
            JoinKind::Left => "LEFT",
            JoinKind::Right => "RIGHT",
            JoinKind::Full => "FULL",
        };
        let method = match method {
            JoinMethod::Streams { before_ms, after_ms, grace_ms } => {
                let grace = grace_ms.map(|grace| format!(" GRACE PERIOD {grace} ms")).unwrap_or_default();
                format!("STREAM-STREAM JOIN WITHIN ({before_ms} ms, {after_ms} ms){grace}")
            }
            JoinMethod::StreamTable => "STREAM-TABLE JOIN".to_owned(),
            JoinMethod::Tables => "TABLE-TABLE JOIN".to_owned(),
            JoinMethod::ForeignKey => "FOREIGN-KEY JOIN".to_owned(),
        };
        let Condition { left: this, right: other, .. } = self.condition;
        format!(
            "{kind} {method} ON {this} = {other}, keeping [{}] and [{}]",
            left.describe(),
            right.describe()
        )
    }

    fn error(&self, reason: impl std::fmt::Display) -> SqlError {
        SqlError::at(self.condition.join.span, format!("Invalid join: {reason}"))
    }
}
