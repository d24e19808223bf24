//! Adds the stateless steps to a plan.

use klamm_sql_expr::{Compiler, FunctionKind};
use klamm_sql_syntax::{Expr, ExprKind, Literal, SqlError, SqlType};

use super::names::Relation;
use super::plan::{Extra, Input, KeyEncoding, Node, Output, Projection, Step};
use super::shape::{Shape, Used};
use super::{calls, is_call, list};

/// A plan under construction, with the meaning of its rows and keys.
pub(super) struct Rows {
    pub(super) node: Node,
    pub(super) shape: Shape,
    pub(super) key: Shape,
}

impl Rows {
    /// Reads a stream or table. Only the used columns have values.
    pub(super) fn read(relation: &Relation, used: &Used) -> Self {
        let source = &relation.source;
        let timestamp = source.timestamp.as_ref().map(|timestamp| &timestamp.column);
        let (mut shape, mut decoded, mut extras) = (Shape::default(), Vec::new(), Vec::new());
        for column in &relation.columns {
            let expr = relation.column(&column.name);
            match &column.extra {
                None => decoded.push(used.contains(&expr) || timestamp == Some(&column.name)),
                Some(extra) if used.contains(&expr) => extras.push(extra.clone()),
                Some(_) => continue,
            }
            shape.push(expr, column.ty.clone());
        }
        let input = Input::Source { source: source.clone(), decoded, width: shape.len() };
        let mut node =
            Node::new(input, source.is_table(), source.window, KeyEncoding::External(source.key.clone()));
        node.row_ttl_ms = source.row_ttl_ms;
        node.steps.push(Step::NullKey(source.key.clone()));
        node.steps.extend((!extras.is_empty()).then_some(Step::Append(extras)));
        let key =
            source.key_columns().map(|column| (relation.column(&column.name), column.ty.clone())).collect();
        Self { node, shape, key }
    }

    /// Appends a part of the key to each row.
    pub(super) fn append(&mut self, extra: Extra, expr: Expr, ty: SqlType) {
        self.node.steps.push(Step::Append(vec![extra]));
        self.shape.push(expr, ty);
    }

    pub(super) fn filter(&mut self, compiler: &Compiler<'_>, condition: &Expr) -> Result<(), SqlError> {
        let predicate = compiler.predicate(condition, &self.shape)?;
        let step = if self.node.is_table { Step::Keep(predicate) } else { Step::Where(predicate) };
        self.node.push(step, format!("FILTER {condition}"));
        self.node.is_filtered = true;
        Ok(())
    }

    /// Applies the conditions that only read this stream before it is joined. They must also be applied afterwards.
    pub(super) fn prefilter(&mut self, compiler: &Compiler<'_>, conditions: &[&Expr]) {
        let is_local = |part: &Expr| match &part.kind {
            ExprKind::Column { .. } => self.shape.position(part).is_some(),
            // A function without arguments, such as RANDOM, may give another result the second time.
            ExprKind::Call { args, .. } => !args.is_empty(),
            _ => true,
        };
        let local = conditions
            .iter()
            .filter(|condition| !self.node.is_table && condition.descendants().all(is_local));
        let compiled: Vec<_> = local
            .filter_map(|condition| Some((condition, compiler.predicate(condition, &self.shape).ok()?)))
            .collect();
        for (condition, predicate) in compiled {
            self.node.push(Step::Prefilter(predicate), format!("FILTER {condition}"));
        }
    }

    /// Replaces the key by the values of expressions.
    pub(super) fn rekey(&mut self, compiler: &Compiler<'_>, exprs: &[Expr]) -> Result<(), SqlError> {
        if let (Some(_), Some(first)) = (self.node.window, exprs.first()) {
            let error = SqlError::at(first.span, "Repartitioning of windowed sources is not supported");
            return Err(error.with_hint("Use the key column of the source."));
        }
        let (mut parts, mut key) = (Vec::new(), Shape::default());
        for expr in exprs {
            let mut columns = expr.descendants().filter(|part| part.as_column().is_some());
            let reads_key = columns.all(|column| self.key.position(column).is_some());
            let scope = if reads_key { &self.key } else { &self.shape };
            let (compiled, ty) = scope.compile(compiler, expr)?;
            check_key_type(expr, &ty)?;
            parts.push((compiled, reads_key));
            key.push(expr.clone(), ty);
        }
        let description = if exprs.is_empty() { "NULL".to_owned() } else { list(exprs) };
        self.node.push(Step::Rekey { parts, key_width: self.key.len() }, format!("REKEY {description}"));
        self.node.partitioning = None;
        self.node.window = None;
        self.key = key;
        Ok(())
    }

    /// Gives one row for each result of the table functions in the expressions.
    pub(super) fn explode(&mut self, compiler: &Compiler<'_>, exprs: &[&Expr]) -> Result<(), SqlError> {
        let calls = calls(exprs.iter().copied(), FunctionKind::Table)?;
        let Some(first) = calls.first() else { return Ok(()) };
        if self.node.is_table {
            return Err(SqlError::at(first.span, "Table functions need a stream, but the source is a table"));
        }
        let parts = exprs.iter().flat_map(|expr| expr.descendants());
        for case in parts.filter(|part| matches!(part.kind, ExprKind::Case { .. })) {
            super::forbid([case], FunctionKind::Table, "CASE")?;
        }
        let functions: Vec<_> =
            calls.iter().map(|call| compiler.table_function(call, &self.shape)).collect::<Result<_, _>>()?;
        let without_calls =
            |part: &Expr| is_call(part, FunctionKind::Table).then(|| Expr::literal(Literal::Null));
        let used = Used::of(&exprs.iter().map(|expr| expr.rewrite(without_calls)).collect::<Vec<_>>());
        let kept = self.shape.fields().iter().map(|(column, _)| used.contains(column)).collect();
        for (call, function) in calls.iter().zip(&functions) {
            self.shape.push((*call).clone(), function.ty().clone());
        }
        self.node.push(Step::Explode { functions, kept }, format!("FLAT MAP {}", list(calls)));
        Ok(())
    }

    /// Removes the values that are not used.
    pub(super) fn retain(&mut self, used: &Used) {
        let fields = self.shape.fields().iter().enumerate().filter(|(_, (expr, _))| used.contains(expr));
        let (outputs, shape): (Vec<_>, Vec<_>) =
            fields.map(|(index, field)| (Output::Move(index), field.clone())).unzip();
        if outputs.len() < self.shape.len() {
            self.node.steps.push(Step::Project(Projection { outputs, is_in_place: true }));
            self.shape = shape.into_iter().collect();
        }
    }

    /// Replaces each row by the values of expressions.
    pub(super) fn project(&mut self, compiler: &Compiler<'_>, exprs: &[&Expr]) -> Result<(), SqlError> {
        let (mut outputs, mut shape) = (Vec::new(), Shape::default());
        for expr in exprs {
            let (compiled, ty) = self.shape.compile(compiler, expr)?;
            outputs.push((*expr, Output::Compute(compiled)));
            shape.push((*expr).clone(), ty);
        }
        self.node.steps.push(Step::Project(self.shape.projection(outputs)));
        self.shape = shape;
        Ok(())
    }
}

pub(super) fn check_key_type(expr: &Expr, ty: &SqlType) -> Result<(), SqlError> {
    super::check_key_type(&expr.to_string(), ty).map_err(|error| error.or_at(expr.span))
}
