//! The walk over an expression, and the rules for names, arithmetic, CASE and CAST.

use klamm_schema::Value;
use klamm_sql_syntax::limits::{TYPE_DEPTH_MAX, TYPE_NODES_MAX};
use klamm_sql_syntax::{ArithmeticOp, Expr, ExprKind, Literal, Name, Sign, SqlError, SqlType};

use super::scope::{Scope, Slot};
use crate::eval::Node;
use crate::function::{Registry, Settings};
use crate::value::arithmetic::result_type;
use crate::value::{Conversion, Rules, literal_value};

pub(super) type Checked<T = Typed> = Result<T, SqlError>;

/// A node with its type.
pub(super) struct Typed {
    pub(super) node: Node,
    /// A bare NULL has none.
    pub(super) ty: Option<SqlType>,
    /// Whether it is a literal, or a constructor of literals. Then the node is a constant.
    pub(super) is_literal: bool,
}

impl Typed {
    pub(super) fn new(node: Node, ty: SqlType) -> Self {
        Self { node, ty: Some(ty), is_literal: false }
    }

    pub(super) fn literal(literal: &Literal) -> Self {
        Self { node: Node::Constant(literal_value(literal)), ty: literal.ty(), is_literal: true }
    }

    pub(super) fn constant(&self) -> Option<&Value> {
        if let Node::Constant(value) = &self.node { Some(value) } else { None }
    }

    pub(super) fn type_name(&self) -> String {
        self.ty.as_ref().map_or("NULL".to_owned(), SqlType::to_string)
    }

    /// Converts to a type. A constant is converted now; if that fails, only a CAST leaves the failure to the rows.
    pub(super) fn convert(self, to: &SqlType, rules: Rules) -> Checked {
        let conversion = match &self.ty {
            None => Conversion::Same,
            Some(from) => Conversion::new(from, to, rules).ok_or_else(|| match rules {
                Rules::Cast => SqlError::new(format!("Cast of {from} to {to} is not supported")),
                _ => SqlError::new(format!("Expected type {to}, but found {from}"))
                    .with_hint("Convert it with CAST."),
            })?,
        };
        let node = match self.constant().map(|value| conversion.apply(value)) {
            Some(Ok(value)) => Node::Constant(value),
            Some(Err(error)) if rules != Rules::Cast => return Err(SqlError::new(error.message())),
            _ if conversion == Conversion::Same => self.node,
            _ => Node::Convert(Box::new(self.node), conversion),
        };
        Ok(Self { node, ty: Some(to.clone()), is_literal: self.is_literal && rules != Rules::Cast })
    }
}

impl From<Slot> for Typed {
    fn from(slot: Slot) -> Self {
        Self::new(Node::Column(slot.index), slot.ty)
    }
}

pub(super) struct Checker<'a> {
    pub(super) registry: &'a Registry,
    pub(super) settings: &'a Settings,
    scope: &'a dyn Scope,
    /// The parameters of the enclosing lambdas, from the outermost.
    pub(super) lambdas: Vec<Vec<(String, SqlType)>>,
}

impl<'a> Checker<'a> {
    pub(super) fn new(registry: &'a Registry, settings: &'a Settings, scope: &'a dyn Scope) -> Self {
        Self { registry, settings, scope, lambdas: Vec::new() }
    }

    pub(super) fn check(&mut self, expr: &Expr) -> Checked {
        if expr.as_literal().is_none()
            && let Some(slot) = self.scope.computed(expr)
        {
            return Ok(slot.into());
        }
        self.dispatch(expr).map_err(|error| error.or_at(expr.span))
    }

    /// An operand that must be BOOLEAN.
    pub(super) fn boolean(&mut self, expr: &Expr, what: &str) -> Checked<Node> {
        self.of_type(expr, &SqlType::Boolean, what)
    }

    pub(super) fn of_type(&mut self, expr: &Expr, ty: &SqlType, what: &str) -> Checked<Node> {
        let typed = self.check(expr)?;
        if typed.ty.as_ref() != Some(ty) {
            return Err(SqlError::at(
                expr.span,
                format!("{what} must be {ty}, but is {}", typed.type_name()),
            ));
        }
        Ok(typed.node)
    }

    fn dispatch(&mut self, expr: &Expr) -> Checked {
        match &expr.kind {
            ExprKind::Literal(literal) => Ok(Typed::literal(literal)),
            ExprKind::Column { source, name } => self.scope.column(source.as_ref(), name).map(Typed::from),
            ExprKind::LambdaVariable(name) => self.lambda_variable(name),
            ExprKind::Field { base, name } => self.field(base, name),
            ExprKind::Subscript { base, index } => self.subscript(base, index),
            ExprKind::Signed { sign, operand } => self.signed(*sign, operand),
            ExprKind::Arithmetic { op, left, right } => self.arithmetic(*op, left, right),
            ExprKind::Compare { op, left, right } => self.compare(*op, left, right),
            ExprKind::Logical { op, operands } => self.logical(*op, operands),
            ExprKind::Not(operand) => self.not(operand),
            ExprKind::IsNull { operand, negated } => self.is_null(operand, *negated),
            ExprKind::Between { operand, low, high, negated } => self.between(operand, low, high, *negated),
            ExprKind::In { operand, list, negated } => self.is_in(operand, list, *negated),
            ExprKind::Like { operand, pattern, escape, negated } => {
                self.like(operand, pattern, *escape, *negated)
            }
            ExprKind::Case { branches, default } => self.case(branches, default.as_deref()),
            ExprKind::Cast { operand, ty } => self.cast(operand, ty),
            ExprKind::Array(elements) => self.array(elements),
            ExprKind::Map(entries) => self.map(entries),
            ExprKind::Struct(fields) => self.structure(fields),
            ExprKind::Call { name, args } => self.scalar_call(name, args),
            ExprKind::Lambda { .. } | ExprKind::IntervalUnit(_) => {
                Err(SqlError::new("A lambda or a unit can only be an argument of a function"))
            }
        }
    }

    fn lambda_variable(&self, name: &Name) -> Checked {
        let found = self.lambdas.iter().rev().enumerate().find_map(|(up, params)| {
            let index = params.iter().position(|(param, _)| *param == name.text)?;
            Some(Typed::new(Node::Param { up, index }, params[index].1.clone()))
        });
        found.ok_or_else(|| {
            SqlError::new(format!(
                "The lambda parameter {name} cannot be used in an aggregate or table function"
            ))
        })
    }

    fn signed(&mut self, sign: Sign, operand: &Expr) -> Checked {
        let operand = self.check(operand)?;
        if !operand.ty.as_ref().is_some_and(SqlType::is_number) {
            return Err(SqlError::new(format!(
                "The operand of {sign} must be a number, but is {}",
                operand.type_name()
            )));
        }
        let node = if sign == Sign::Minus { Node::Negate(Box::new(operand.node)) } else { operand.node };
        Ok(Typed { node, ty: operand.ty, is_literal: false })
    }

    fn arithmetic(&mut self, op: ArithmeticOp, left: &Expr, right: &Expr) -> Checked {
        let left = self.check(left)?;
        arithmetic(op, left, self.check(right)?)
    }

    fn case(&mut self, branches: &[(Expr, Expr)], default: Option<&Expr>) -> Checked {
        let mut ty = None;
        let mut nodes = Vec::new();
        for (condition, result) in branches {
            nodes.push((self.boolean(condition, "The condition of WHEN")?, self.branch(result, &mut ty)?));
        }
        let default =
            default.map_or(Ok(Node::Constant(Value::Null)), |default| self.branch(default, &mut ty))?;
        let ty = ty.ok_or_else(|| SqlError::new("All branches of CASE are NULL").with_hint(NULL_HINT))?;
        Ok(Typed::new(Node::Case { branches: nodes, default: Box::new(default) }, ty))
    }

    fn branch(&mut self, result: &Expr, common: &mut Option<SqlType>) -> Checked<Node> {
        let Typed { node, ty, .. } = self.check(result)?;
        match (&*common, ty) {
            (Some(expected), Some(found)) if *expected != found => {
                let message = format!(
                    "The branches of CASE must have one type: expected {expected}, but found {found}"
                );
                return Err(SqlError::at(result.span, message).with_hint("Convert it with CAST."));
            }
            (None, ty) => *common = ty,
            _ => {}
        }
        Ok(node)
    }

    fn cast(&mut self, operand: &Expr, ty: &SqlType) -> Checked {
        let typed = self.check(operand)?.convert(ty, Rules::Cast)?;
        Ok(Typed { node: typed.node.or_null(), ..typed })
    }
}

pub(super) const NULL_HINT: &str = "Give NULL a type, as in CAST(NULL AS STRING).";

fn arithmetic(op: ArithmeticOp, left: Typed, right: Typed) -> Checked {
    let ty = match (&left.ty, &right.ty) {
        (Some(a), Some(b)) if a.is_number() && b.is_number() => result_type(op, a, b)?,
        (Some(SqlType::String), Some(SqlType::String)) if op == ArithmeticOp::Add => SqlType::String,
        _ => {
            let (left, right) = (left.type_name(), right.type_name());
            return Err(SqlError::new(format!("Unsupported arithmetic types: {left} {op} {right}")));
        }
    };
    let (operands, scale) = match ty {
        SqlType::Decimal { scale, .. } => ([left.node, right.node], scale),
        _ => ([left.convert(&ty, Rules::Widen)?.node, right.convert(&ty, Rules::Widen)?.node], 0),
    };
    Ok(Typed::new(Node::Arithmetic { op, operands: Box::new(operands), scale }, ty))
}

/// Checks the limits of a type that an expression builds. Nested lambdas can double its size at each level.
pub(super) fn bounded(ty: SqlType) -> Checked<SqlType> {
    fn fits(ty: &SqlType, depth: usize, nodes: &mut usize) -> bool {
        *nodes += 1;
        depth <= TYPE_DEPTH_MAX
            && *nodes <= TYPE_NODES_MAX
            && ty.children().all(|child| fits(child, depth + 1, nodes))
    }
    if !fits(&ty, 0, &mut 0) {
        return Err(SqlError::new(format!(
            "The type of the expression is above the limit of {TYPE_DEPTH_MAX} nested levels or {TYPE_NODES_MAX} parts"
        )));
    }
    Ok(ty)
}
