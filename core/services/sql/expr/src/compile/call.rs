//! Calls: choosing the overload, typing lambdas, widening the arguments, and binding.

use std::sync::Arc;

use klamm_schema::Value;
use klamm_sql_syntax::{Expr, ExprKind, Name, SqlError, SqlType};

use super::checker::{Checked, Checker, NULL_HINT, Typed, bounded};
use crate::eval::Node;
use crate::function::{
    ArgType, Bind, Binder, Call, Function, FunctionKind, Match, Overload, ParamType, resolve, widened,
};
use crate::value::Rules;

/// A call with its overload and its compiled arguments.
pub(super) struct Resolved<'a> {
    name: &'static str,
    pub(super) overload: &'a Overload,
    pub(super) args: Vec<Node>,
    call: Call<'a>,
}

impl Resolved<'_> {
    /// The implementation and the type of its result.
    pub(super) fn bind<T: ?Sized>(&mut self, bind: &Bind<T>) -> Checked<(Arc<T>, SqlType)> {
        let implementation = bind(&mut self.call)?;
        let untyped = || {
            SqlError::new(format!("Cannot infer the type of the result of {}", self.name))
                .with_hint(NULL_HINT)
        };
        Ok((implementation, bounded(self.call.returns.clone().ok_or_else(untyped)?)?))
    }
}

impl<'a> Checker<'a> {
    pub(super) fn scalar_call(&mut self, name: &Name, args: &[Expr]) -> Checked {
        let function = self.function(name)?;
        if function.kind() != FunctionKind::Scalar {
            return Err(misplaced(function));
        }
        let mut resolved = self.resolve(function, args)?;
        let Overload { binder: Binder::Scalar(bind), accepts_nulls, .. } = resolved.overload else {
            return Err(misplaced(function));
        };
        let (function, ty) = resolved.bind(bind)?;
        Ok(Typed::new(Node::Call { function, args: resolved.args, accepts_nulls: *accepts_nulls }, ty))
    }

    pub(super) fn function(&self, name: &Name) -> Checked<&'a Function> {
        self.registry.get(name.as_str()).ok_or_else(|| {
            SqlError::at(name.span, format!("Can't find any functions with the name '{}'", name.text))
                .with_hint("SHOW FUNCTIONS lists all functions.")
                .suggest(name.as_str(), self.registry.iter().map(|function| function.name))
        })
    }

    pub(super) fn resolve(&mut self, function: &'a Function, exprs: &[Expr]) -> Checked<Resolved<'a>> {
        let mut args = Vec::new();
        for expr in exprs {
            args.push(self.argument(expr)?);
        }
        let types: Vec<_> = exprs.iter().zip(&args).map(|(expr, arg)| arg_type(expr, arg)).collect();
        let mut chosen = resolve(function, &types)?;
        for (index, expr) in exprs.iter().enumerate() {
            if let ExprKind::Lambda { params, body } = &expr.kind {
                args[index].node =
                    self.lambda(params, body, index, &mut chosen).map_err(|it| it.or_at(expr.span))?;
            }
        }
        self.complete(function, &chosen, exprs, args)
    }

    /// A lambda is only a placeholder until the other arguments have given its parameters their types.
    fn argument(&mut self, expr: &Expr) -> Checked {
        let untyped = |value| Ok(Typed { node: Node::Constant(value), ty: None, is_literal: false });
        match &expr.kind {
            ExprKind::Lambda { .. } => untyped(Value::Null),
            ExprKind::IntervalUnit(unit) => untyped(Value::Int64(unit.millis())),
            ExprKind::Call { .. } => self.check(expr).map(|call| Typed { node: call.node.or_null(), ..call }),
            _ => self.check(expr),
        }
    }

    fn lambda(&mut self, names: &[Name], body: &Expr, index: usize, chosen: &mut Match<'_>) -> Checked<Node> {
        let untyped = || SqlError::new("Cannot infer the types of the lambda").with_hint(NULL_HINT);
        let ParamType::Lambda(params, returns) = chosen.params[index] else { return Err(untyped()) };
        let params = names
            .iter()
            .zip(params)
            .map(|(name, param)| Some((name.text.clone(), chosen.instantiate(param)?)));
        self.lambdas.push(params.collect::<Option<_>>().ok_or_else(untyped)?);
        let result = self.check(body)?;
        self.lambdas.pop();
        match &result.ty {
            Some(ty) if !chosen.accept(returns, ty, false) => {
                let expected = chosen.instantiate(returns).map_or(returns.to_string(), |ty| ty.to_string());
                Err(SqlError::at(
                    body.span,
                    format!("The function does not accept a lambda that returns {ty}: expected {expected}"),
                ))
            }
            _ => Ok(Node::Lambda(Box::new(result.node))),
        }
    }

    fn complete(
        &self,
        function: &Function,
        chosen: &Match<'a>,
        exprs: &[Expr],
        args: Vec<Typed>,
    ) -> Checked<Resolved<'a>> {
        let returns = chosen.instantiate(&chosen.overload.signature.returns);
        let mut call = Call { types: Vec::new(), constants: Vec::new(), returns, settings: self.settings };
        let mut nodes = Vec::new();
        for ((expr, param), mut arg) in exprs.iter().zip(&chosen.params).zip(args) {
            if let Some(ty) =
                arg.ty.as_ref().map(|ty| widened(param, ty)).or_else(|| chosen.instantiate(param))
            {
                let rules = if arg.ty == Some(SqlType::String) { Rules::Assign } else { Rules::Widen };
                arg = arg.convert(&ty, rules)?;
            }
            let is_literal = matches!(expr.kind, ExprKind::Literal(_) | ExprKind::IntervalUnit(_));
            call.constants.push(arg.constant().filter(|_| is_literal).cloned());
            call.types.push(arg.ty);
            nodes.push(arg.node);
        }
        Ok(Resolved { name: function.name, overload: chosen.overload, args: nodes, call })
    }
}

fn arg_type(expr: &Expr, arg: &Typed) -> ArgType {
    match &expr.kind {
        ExprKind::Lambda { params, .. } => ArgType::Lambda(params.len()),
        ExprKind::IntervalUnit(_) => ArgType::IntervalUnit,
        _ => arg.ty.clone().map_or(ArgType::Null, ArgType::Value),
    }
}

fn misplaced(function: &Function) -> SqlError {
    let (kind, hint) = match function.kind() {
        FunctionKind::Table => ("Table", "Use it in the SELECT list, and not inside another table function."),
        _ => (
            "Aggregate",
            "Use it in SELECT or HAVING of a query with GROUP BY, and not inside another aggregate.",
        ),
    };
    SqlError::new(format!("{kind} function {} is not allowed here", function.name)).with_hint(hint)
}
