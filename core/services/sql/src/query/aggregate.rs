//! Plans GROUP BY and WINDOW.

use std::sync::Arc;

use klamm_sql_expr::{CompiledAggregate, Compiler, FunctionKind};
use klamm_sql_syntax::{Duration, Expr, ExprKind, SqlError, SqlType, Window, WindowKind};

use super::names::{is_window_bound, misplaced_bound};
use super::plan::{Aggregate, Extra, Input, KeyEncoding, Node, Step, Windows};
use super::rows::{Rows, check_key_type};
use super::shape::Shape;
use super::{DAY_MS, calls, list};
use crate::catalog::{KeyWindow, WINDOWEND, WINDOWSTART};

/// The most hopping windows that one record can belong to.
const OVERLAP_MAX: i64 = 100_000;

/// The aggregation of a query.
pub(super) struct Grouping<'a> {
    pub(super) by: &'a [Expr],
    /// Whether the records already have the grouping expression as their key.
    pub(super) keeps_key: bool,
    pub(super) is_pull: bool,
    /// The expressions that are evaluated on the result.
    pub(super) outputs: &'a [&'a Expr],
    pub(super) windows: Option<Windows>,
}

impl Grouping<'_> {
    pub(super) fn plan(&self, compiler: &Compiler<'_>, mut input: Rows) -> Result<Rows, SqlError> {
        let calls = calls(self.outputs.iter().copied(), FunctionKind::Aggregate)?;
        let arguments = arguments(&calls)?;
        let new_key = if self.keeps_key { &[] } else { self.by };
        input.project(compiler, &arguments.iter().copied().chain(new_key).collect::<Vec<_>>())?;
        let key = self.key(&input, arguments.len())?;
        if !input.node.is_table {
            input.node.steps.push(Step::RequireRow);
        }

        let scope: Shape = input.shape.fields()[..arguments.len()].iter().cloned().collect();
        let functions: Arc<[_]> =
            calls.iter().map(|call| compiler.aggregate(call, &scope)).collect::<Result<_, _>>()?;
        self.check_table(&input.node, &calls, &functions)?;
        let types = functions.iter().map(|function| function.ty().clone());
        let shape: Shape = calls.iter().copied().cloned().zip(types).collect();

        let kept = input.node.partitioning.clone().filter(|_| self.keeps_key);
        let aggregate = Aggregate {
            description: self.describe(&shape, &key, &scope),
            input: input.node,
            key_width: new_key.len(),
            is_repartitioned: !self.keeps_key && !self.is_pull,
            functions: functions.clone(),
            windows: self.windows,
        };
        let (window, encoding) =
            (self.windows.map(|windows| key_window(windows.kind)), kept.unwrap_or(KeyEncoding::Internal));
        let mut node = Node::new(Input::Aggregate(Box::new(aggregate)), true, window, encoding);
        node.steps.push(Step::Results(functions));
        let mut rows = Rows { node, shape, key };
        self.append_key(&mut rows);
        Ok(rows)
    }

    fn key(&self, input: &Rows, argument_count: usize) -> Result<Shape, SqlError> {
        let fields =
            if self.keeps_key { input.key.fields() } else { &input.shape.fields()[argument_count..] };
        let typed = self.by.iter().zip(fields);
        typed.map(|(expr, (_, ty))| check_key_type(expr, ty).map(|()| (expr.clone(), ty.clone()))).collect()
    }

    fn check_table(
        &self,
        input: &Node,
        calls: &[&Expr],
        functions: &[CompiledAggregate],
    ) -> Result<(), SqlError> {
        let one_way = calls.iter().zip(functions).find(|(_, function)| !function.can_undo());
        match one_way.filter(|_| input.is_table) {
            Some((call, _)) => {
                let message =
                    format!("{call} cannot be applied to a table, because it cannot remove a row again");
                Err(SqlError::at(call.span, message).with_hint("Aggregate a stream instead."))
            }
            None => Ok(()),
        }
    }

    /// Appends the parts of the key that the outputs use.
    fn append_key(&self, rows: &mut Rows) {
        let parts = rows.key.fields().iter().enumerate();
        let mut extras: Vec<_> =
            parts.map(|(index, (expr, ty))| (Extra::Key(index), expr.clone(), ty.clone())).collect();
        if self.windows.is_some() {
            extras.push((Extra::WindowStart, Expr::column(WINDOWSTART), SqlType::BigInt));
            extras.push((Extra::WindowEnd, Expr::column(WINDOWEND), SqlType::BigInt));
        }
        for (extra, expr, ty) in extras {
            if self.outputs.iter().any(|output| output.descendants().any(|part| *part == expr)) {
                rows.append(extra, expr, ty);
            }
        }
    }

    fn describe(&self, results: &Shape, key: &Shape, arguments: &Shape) -> String {
        let calls = list(results.fields().iter().map(|(call, _)| call));
        let mut text = format!("AGGREGATE {calls} OF [{}] BY [{}]", arguments.describe(), key.describe());
        if let Some(Windows { kind, grace_ms, retention_ms, is_final }) = self.windows {
            let (name, length) = (key_window(kind).name(), length_ms(kind));
            text += &format!(" IN {name} WINDOWS OF {length} ms");
            if let WindowKind::Hopping { advance, .. } = kind {
                text += &format!(", ADVANCE BY {} ms", advance.millis());
            }
            text += &format!(", GRACE PERIOD {grace_ms} ms, RETENTION {retention_ms} ms");
            text += if is_final { ", EMIT FINAL" } else { "" };
        }
        text
    }
}

/// The distinct arguments that are computed from the input. Literals stay in the calls, which may demand them.
fn arguments<'a>(calls: &[&'a Expr]) -> Result<Vec<&'a Expr>, SqlError> {
    let mut arguments = Vec::new();
    for argument in calls.iter().flat_map(|call| call.children()) {
        for part in argument.descendants() {
            if let ExprKind::Column { source: None, name } = &part.kind
                && is_window_bound(&name.text)
            {
                return Err(misplaced_bound(name));
            }
        }
        let stays = matches!(
            argument.kind,
            ExprKind::Literal(_) | ExprKind::Lambda { .. } | ExprKind::IntervalUnit(_)
        );
        if !stays && !arguments.contains(&argument) {
            arguments.push(argument);
        }
    }
    Ok(arguments)
}

/// Checks a WINDOW clause, and adds its defaults.
pub(super) fn windows(window: &Window, is_final: bool) -> Result<Windows, SqlError> {
    let invalid = |reason: String| Err(SqlError::at(window.span, format!("Invalid window: {reason}")));
    let (kind, length) = (window.kind, length_ms(window.kind));
    if length == 0 {
        return invalid("its size or gap must be at least 1 ms".to_owned());
    }
    if let WindowKind::Hopping { advance, .. } = kind {
        if !(1..=length).contains(&advance.millis()) {
            return invalid(format!("ADVANCE BY must be between 1 ms and the size of {length} ms"));
        }
        if length / advance.millis() > OVERLAP_MAX {
            return invalid(format!("the size must be at most {OVERLAP_MAX} times ADVANCE BY"));
        }
    }
    let default_grace = if is_final { 0 } else { (DAY_MS - length).max(0) };
    let grace_ms = window.grace.map_or(default_grace, Duration::millis);
    let span = if matches!(kind, WindowKind::Sliding { .. }) { length.saturating_mul(2) } else { length };
    let least = span.saturating_add(grace_ms);
    let retention_ms = window.retention.map_or(least, Duration::millis);
    if retention_ms < least {
        return invalid(format!(
            "its RETENTION of {retention_ms} ms is less than the {least} ms that its size and its grace period of {grace_ms} ms need"
        ));
    }
    Ok(Windows { kind, grace_ms, retention_ms, is_final })
}

/// The size, or the gap of sessions.
fn length_ms(kind: WindowKind) -> i64 {
    match kind {
        WindowKind::Tumbling { size } | WindowKind::Hopping { size, .. } | WindowKind::Sliding { size } => {
            size.millis()
        }
        WindowKind::Session { gap } => gap.millis(),
    }
}

fn key_window(kind: WindowKind) -> KeyWindow {
    match kind {
        WindowKind::Tumbling { size } => KeyWindow::Tumbling(size.millis()),
        WindowKind::Hopping { size, .. } => KeyWindow::Hopping(size.millis()),
        WindowKind::Sliding { size } => KeyWindow::Sliding(size.millis()),
        WindowKind::Session { .. } => KeyWindow::Session,
    }
}
