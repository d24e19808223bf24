//! The tree that is evaluated for each row. Columns and constants are borrowed, and never copied on the way.

use std::borrow::Cow;
use std::sync::Arc;

use klamm_schema::Value;
use klamm_sql_syntax::{ArithmeticOp, CompareOp, LogicalOp};

use super::call::{call_scalar, with_args};
use super::env::{Env, NULL};
use crate::budget::Size;
use crate::context::{Context, EvalError};
use crate::function::Scalar;
use crate::value::arithmetic::{self, null_operand};
use crate::value::{Conversion, Pattern, compare, distinct_keys, equals, test};

pub(crate) enum Node {
    Constant(Value),
    Column(usize),
    /// A parameter of the lambda that is `up` levels above the innermost.
    Param {
        up: usize,
        index: usize,
    },
    Field(Box<Self>, usize),
    Element(Box<[Self; 2]>),
    Entry(Box<[Self; 2]>),
    Negate(Box<Self>),
    Arithmetic {
        op: ArithmeticOp,
        operands: Box<[Self; 2]>,
        scale: u32,
    },
    Condition(Box<Condition>),
    Case {
        branches: Vec<(Self, Self)>,
        default: Box<Self>,
    },
    Convert(Box<Self>, Conversion),
    Array(Vec<Self>),
    Map(Vec<(Self, Self)>),
    Struct(Vec<Self>),
    Call {
        function: Arc<dyn Scalar>,
        args: Vec<Self>,
        accepts_nulls: bool,
    },
    /// The body of a lambda, which the function that takes it evaluates.
    Lambda(Box<Self>),
    /// Reports a failure of the operand, and continues with NULL.
    OrNull(Box<Self>),
}

/// An operation whose result is true or false, and never NULL.
pub(crate) enum Condition {
    Compare(CompareOp, Node, Node),
    Logical(LogicalOp, Vec<Node>),
    Not(Node),
    IsNull(Node),
    Between {
        operand: Node,
        low: Node,
        high: Node,
    },
    /// The constants are sorted.
    In {
        operand: Node,
        constants: Vec<Value>,
        others: Vec<Node>,
    },
    Like(Node, Pattern),
    LikeComputed {
        operand: Node,
        pattern: Node,
        escape: Option<char>,
    },
}

pub(super) type Evaluated<'a> = Result<Cow<'a, Value>, EvalError>;

impl Node {
    /// The node, with its failures confined to it.
    pub(crate) fn or_null(self) -> Self {
        match self {
            Self::Constant(_) | Self::Column(_) | Self::Lambda(_) | Self::OrNull(_) => self,
            _ => Self::OrNull(Box::new(self)),
        }
    }

    #[inline]
    pub(super) fn eval<'a>(&'a self, env: &Env<'a>, cx: &mut dyn Context) -> Evaluated<'a> {
        self.eval_counted(env, cx, false)
    }

    /// The value as a part of a result. Its memory stays counted.
    #[inline]
    pub(super) fn eval_owned(&self, env: &Env<'_>, cx: &mut dyn Context) -> Result<Value, EvalError> {
        self.eval_counted(env, cx, true).map(Cow::into_owned)
    }

    /// Likewise, but a failure is reported, and the value is NULL.
    pub(super) fn eval_owned_or_null(&self, env: &Env<'_>, cx: &mut dyn Context) -> Value {
        self.eval_owned(env, cx).map_err(|error| env.budget.report(cx, error)).unwrap_or_default()
    }

    #[inline]
    fn eval_counted<'a>(&'a self, env: &Env<'a>, cx: &mut dyn Context, is_copied: bool) -> Evaluated<'a> {
        env.budget.charge(0)?;
        let before = env.budget.held_bytes();
        let value = self.eval_uncharged(env, cx);
        // The operands are gone.
        env.budget.release_to(before);

        let value = value?;
        let size = Size::of(&value);
        env.budget.charge(size.steps)?;
        if is_copied || matches!(value, Cow::Owned(_)) {
            env.budget.hold(size.bytes)?;
        }
        Ok(value)
    }

    /// For a container of which only one part is read: it costs nothing unless it has to be built.
    fn eval_part_of<'a>(&'a self, env: &Env<'a>, cx: &mut dyn Context) -> Evaluated<'a> {
        match self {
            Self::Column(_) | Self::Constant(_) | Self::Param { .. } | Self::Field(..) | Self::Element(_) => {
                self.eval_uncharged(env, cx)
            }
            _ => self.eval(env, cx),
        }
    }

    #[inline]
    fn eval_uncharged<'a>(&'a self, env: &Env<'a>, cx: &mut dyn Context) -> Evaluated<'a> {
        match self {
            Self::Column(index) => Ok(Cow::Borrowed(env.column(*index))),
            Self::Constant(value) => Ok(Cow::Borrowed(value)),
            _ => self.operate(env, cx),
        }
    }

    /// The value of a boolean expression, if it is not NULL.
    pub(super) fn truth(&self, env: &Env<'_>, cx: &mut dyn Context) -> Result<Option<bool>, EvalError> {
        if let Self::Condition(condition) = self {
            let before = env.budget.held_bytes();
            let truth = condition.holds(env, cx);
            env.budget.release_to(before);
            return truth.map(Some);
        }
        Ok(if let Value::Boolean(value) = *self.eval(env, cx)? { Some(value) } else { None })
    }

    fn operate<'a>(&'a self, env: &Env<'a>, cx: &mut dyn Context) -> Evaluated<'a> {
        let owned = match self {
            Self::Column(_) | Self::Constant(_) => return self.eval_uncharged(env, cx),
            Self::Param { up, index } => return Ok(Cow::Borrowed(env.param(*up, *index))),
            Self::Field(base, index) => {
                return base.eval_part_of(env, cx).map(|base| part(base, |it| field(it, *index)));
            }
            Self::Element(operands) => return subscript(operands, Self::eval_part_of, element, env, cx),
            Self::Entry(operands) => return subscript(operands, Self::eval, entry, env, cx),
            Self::Case { branches, default } => return case(branches, default, env, cx),
            Self::OrNull(operand) => {
                return operand.eval(env, cx).or_else(|error| confine(error, env, cx).map(Cow::Owned));
            }
            Self::Negate(operand) => operand.eval(env, cx).and_then(|value| arithmetic::negate(&value)),
            Self::Convert(operand, conversion) => {
                operand.eval(env, cx).and_then(|value| conversion.apply_within(&value, env.budget))
            }
            Self::Arithmetic { op, operands, scale } => {
                with_pair(&operands[0], &operands[1], env, cx, |left, right| {
                    arithmetic::apply(*op, left, right, *scale)
                })
            }
            Self::Condition(condition) => condition.holds(env, cx).map(Value::Boolean),
            Self::Array(elements) => values(elements, env, cx).map(Value::Array),
            Self::Struct(fields) => values(fields, env, cx).map(Value::Struct),
            Self::Map(entries) => map(entries, env, cx),
            Self::Call { function, args, accepts_nulls } => {
                with_args(args, env, cx, |args, cx| call_scalar(&**function, args, *accepts_nulls, cx))
            }
            // Any value but NULL, which would skip the call.
            Self::Lambda(_) => Ok(Value::Boolean(true)),
        };
        owned.map(Cow::Owned)
    }
}

impl Condition {
    fn holds(&self, env: &Env<'_>, cx: &mut dyn Context) -> Result<bool, EvalError> {
        match self {
            Self::Compare(op, left, right) => {
                with_pair(left, right, env, cx, |left, right| test(*op, left, right))
            }
            Self::Logical(op, operands) => logical(*op, operands, env, cx),
            Self::Not(operand) => {
                operand.truth(env, cx)?.map(|value| !value).ok_or_else(|| null_operand("NOT"))
            }
            Self::IsNull(operand) => operand.eval(env, cx).map(|value| value.is_null()),
            Self::Between { operand, low, high } => between(operand, low, high, env, cx),
            Self::In { operand, constants, others } => is_in(operand, constants, others, env, cx),
            Self::Like(operand, pattern) => operand
                .eval(env, cx)
                .and_then(|text| pattern.matches_within(like_operand(&text)?, env.budget)),
            Self::LikeComputed { operand, pattern, escape } => {
                with_pair(operand, pattern, env, cx, |text, pattern| {
                    let pattern = like_operand(pattern)?;
                    env.budget.hold(Pattern::bytes_for(pattern))?;
                    env.budget.charge(pattern.len())?;
                    Pattern::new(pattern, *escape).matches_within(like_operand(text)?, env.budget)
                })
            }
        }
    }
}

#[inline]
fn with_pair<T>(
    left: &Node,
    right: &Node,
    env: &Env<'_>,
    cx: &mut dyn Context,
    apply: impl FnOnce(&Value, &Value) -> Result<T, EvalError>,
) -> Result<T, EvalError> {
    let (left, right) = (left.eval(env, cx)?, right.eval(env, cx)?);
    apply(&left, &right)
}

fn logical(op: LogicalOp, operands: &[Node], env: &Env<'_>, cx: &mut dyn Context) -> Result<bool, EvalError> {
    let decisive = op == LogicalOp::Or;
    for operand in operands {
        if operand.truth(env, cx)?.ok_or_else(|| null_operand(op))? == decisive {
            return Ok(decisive);
        }
    }
    Ok(!decisive)
}

fn between(
    operand: &Node,
    low: &Node,
    high: &Node,
    env: &Env<'_>,
    cx: &mut dyn Context,
) -> Result<bool, EvalError> {
    let value = operand.eval(env, cx)?;
    Ok(test(CompareOp::GreaterOrEqual, &value, &*low.eval(env, cx)?)?
        && test(CompareOp::LessOrEqual, &value, &*high.eval(env, cx)?)?)
}

fn is_in(
    operand: &Node,
    constants: &[Value],
    others: &[Node],
    env: &Env<'_>,
    cx: &mut dyn Context,
) -> Result<bool, EvalError> {
    let value = operand.eval(env, cx)?;
    let mut is_found = constants.binary_search_by(|constant| compare(constant, &value)).is_ok();
    let before = env.budget.held_bytes();
    for other in others {
        is_found |= equals(&*other.eval(env, cx)?, &value);
        env.budget.release_to(before);
    }
    Ok(is_found && !value.is_null())
}

fn like_operand(value: &Value) -> Result<&str, EvalError> {
    value.as_str().ok_or_else(|| null_operand("LIKE"))
}

fn case<'a>(
    branches: &'a [(Node, Node)],
    default: &'a Node,
    env: &Env<'a>,
    cx: &mut dyn Context,
) -> Evaluated<'a> {
    for (condition, result) in branches {
        if condition.truth(env, cx)?.ok_or_else(|| null_operand("WHEN"))? {
            return result.eval(env, cx);
        }
    }
    default.eval(env, cx)
}

/// Reports the failure of a part, which becomes NULL. Without steps, the whole expression fails instead.
fn confine(error: EvalError, env: &Env<'_>, cx: &mut dyn Context) -> Result<Value, EvalError> {
    if env.budget.is_spent() {
        return Err(error);
    }
    env.budget.report(cx, error);
    Ok(Value::Null)
}

/// An element of a constructor.
fn value(node: &Node, env: &Env<'_>, cx: &mut dyn Context) -> Result<Value, EvalError> {
    node.eval_owned(env, cx).or_else(|error| confine(error, env, cx))
}

fn values(nodes: &[Node], env: &Env<'_>, cx: &mut dyn Context) -> Result<Vec<Value>, EvalError> {
    let mut values = Vec::with_capacity(nodes.len());
    for node in nodes {
        values.push(value(node, env, cx)?);
    }
    Ok(values)
}

fn map(entries: &[(Node, Node)], env: &Env<'_>, cx: &mut dyn Context) -> Result<Value, EvalError> {
    let entries = entries.iter().map(|entry| Ok((value(&entry.0, env, cx)?, value(&entry.1, env, cx)?)));
    Ok(Value::Map(distinct_keys(entries.collect::<Result<_, EvalError>>()?)))
}

fn subscript<'a>(
    [base, index]: &'a [Node; 2],
    eval_base: fn(&'a Node, &Env<'a>, &mut dyn Context) -> Evaluated<'a>,
    select: for<'v> fn(&'v Value, &Value) -> Option<&'v Value>,
    env: &Env<'a>,
    cx: &mut dyn Context,
) -> Evaluated<'a> {
    let (base, index) = (eval_base(base, env, cx)?, index.eval(env, cx)?);
    Ok(part(base, |base| select(base, &index)))
}

/// A part of a container, or NULL. It is borrowed if the container is.
fn part<'a>(container: Cow<'a, Value>, select: impl Fn(&Value) -> Option<&Value>) -> Cow<'a, Value> {
    match container {
        Cow::Borrowed(container) => Cow::Borrowed(select(container).unwrap_or(&NULL)),
        Cow::Owned(container) => Cow::Owned(select(&container).cloned().unwrap_or_default()),
    }
}

fn field(structure: &Value, index: usize) -> Option<&Value> {
    if let Value::Struct(fields) = structure { fields.get(index) } else { None }
}

fn element<'v>(array: &'v Value, index: &Value) -> Option<&'v Value> {
    let Value::Array(elements) = array else { return None };
    let index = index.as_i64()?;
    elements.get(usize::try_from(if index < 0 { index + elements.len() as i64 } else { index - 1 }).ok()?)
}

fn entry<'v>(map: &'v Value, key: &Value) -> Option<&'v Value> {
    let Value::Map(entries) = map else { return None };
    entries.iter().find(|entry| equals(&entry.0, key)).map(|entry| &entry.1)
}
