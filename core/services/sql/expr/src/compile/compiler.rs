//! The entry points of compilation.

use std::sync::Arc;

use klamm_schema::Value;
use klamm_sql_syntax::{Expr, ExprKind, SqlError, SqlType};

use super::checker::{Checker, Typed};
use super::scope::{Columns, Scope};
use crate::budget::Budget;
use crate::context::{Context, EvalError, FixedContext};
use crate::eval::{Compiled, CompiledAggregate, CompiledTableFunction, Node};
use crate::function::{Bind, Binder, Registry, Settings};
use crate::value::Rules;

/// The implementation of a call, its arguments and the type of its result.
type Bound<T> = (Arc<T>, Arc<[Node]>, SqlType);

/// Checks and compiles expressions. Errors have the span of the part that is wrong.
#[derive(Clone, Copy, Debug)]
pub struct Compiler<'a> {
    registry: &'a Registry,
    settings: &'a Settings,
}

impl<'a> Compiler<'a> {
    /// A compiler for the expressions of one query.
    pub fn new(registry: &'a Registry, settings: &'a Settings) -> Self {
        Self { registry, settings }
    }

    /// Compiles an expression. Calls of aggregate and table functions must be [computed](Scope::computed) by the scope.
    pub fn compile(&self, expr: &Expr, scope: &dyn Scope) -> Result<Compiled, SqlError> {
        self.checker(scope).check(expr).map(compiled)
    }

    /// Compiles an expression that must be BOOLEAN.
    pub fn predicate(&self, expr: &Expr, scope: &dyn Scope) -> Result<Compiled, SqlError> {
        let node = self.checker(scope).boolean(expr, "A condition")?;
        Ok(compiled(Typed::new(node, SqlType::Boolean)))
    }

    /// Evaluates an expression without columns, and coerces the value as INSERT VALUES does. Any failure is an error.
    ///
    /// Numbers widen, decimals must fit without rounding, strings convert to time types, and structs may omit fields.
    pub fn constant(&self, expr: &Expr, ty: &SqlType, cx: &mut dyn Context) -> Result<Value, SqlError> {
        self.constant_within(expr, ty, &Budget::default(), cx)
    }

    /// [`Self::constant`] with the budget of a statement.
    #[doc(hidden)]
    pub fn constant_within(
        &self,
        expr: &Expr,
        ty: &SqlType,
        budget: &Budget,
        cx: &mut dyn Context,
    ) -> Result<Value, SqlError> {
        let typed = self.checker(&Columns::default()).check(expr)?;
        let typed = typed.convert(ty, Rules::Assign).map_err(|error| error.or_at(expr.span))?;
        let mut own = FixedContext::new(cx.now_ms(), cx.random_bits());
        let value = compiled(typed).try_eval_within(&[], budget, &mut own);
        // A budget with too many errors reports no more, so a part may have failed unseen.
        let unseen =
            budget.has_omitted_reports().then(|| EvalError::new("The statement has too many errors"));
        let failure = own.errors.into_iter().next().or(unseen);
        failure.map_or(value, Err).map_err(|error| SqlError::at(expr.span, error.message()))
    }

    /// Compiles a call of an aggregate function. The scope is that of the rows before grouping.
    pub fn aggregate(&self, call: &Expr, scope: &dyn Scope) -> Result<CompiledAggregate, SqlError> {
        let (function, args, ty) = self.bind(call, scope, "an aggregate", |binder| match binder {
            Binder::Aggregate(bind) => Some(bind),
            _ => None,
        })?;
        Ok(CompiledAggregate { function, args, ty })
    }

    /// Compiles a call of a table function.
    pub fn table_function(&self, call: &Expr, scope: &dyn Scope) -> Result<CompiledTableFunction, SqlError> {
        let (function, args, ty) = self.bind(call, scope, "a table", |binder| match binder {
            Binder::Table(bind) => Some(bind),
            _ => None,
        })?;
        Ok(CompiledTableFunction { function, args, ty })
    }

    /// Binds a call whose arguments are like columns of a projection: one that fails is NULL.
    fn bind<T: ?Sized>(
        &self,
        call: &Expr,
        scope: &dyn Scope,
        kind: &str,
        select: fn(&Binder) -> Option<&Bind<T>>,
    ) -> Result<Bound<T>, SqlError> {
        let wrong_kind = || SqlError::at(call.span, format!("Expected a call of {kind} function"));
        let ExprKind::Call { name, args } = &call.kind else { return Err(wrong_kind()) };
        let mut checker = self.checker(scope);
        let function = checker.function(name)?;
        let mut resolved = checker.resolve(function, args).map_err(|error| error.or_at(call.span))?;
        let bind = select(&resolved.overload.binder).ok_or_else(wrong_kind)?;
        let (implementation, ty) = resolved.bind(bind).map_err(|error| error.or_at(call.span))?;
        Ok((implementation, resolved.args.into_iter().map(Node::or_null).collect(), ty))
    }

    fn checker<'s>(&self, scope: &'s dyn Scope) -> Checker<'s>
    where
        'a: 's,
    {
        Checker::new(self.registry, self.settings, scope)
    }
}

fn compiled(typed: Typed) -> Compiled {
    Compiled { node: Arc::new(typed.node), ty: typed.ty }
}
