//! Expressions.

use bigdecimal::BigDecimal;

use crate::error::Span;
use crate::types::SqlType;

/// An identifier.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Name {
    /// Without quotes; in upper case unless it was quoted.
    pub text: String,
    /// The position.
    pub span: Span,
}

impl Name {
    /// A name without a position. The text is taken as it is.
    pub fn new(text: impl Into<String>) -> Self {
        Self { text: text.into(), span: Span::NONE }
    }

    /// The text.
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

/// An expression. Parentheses leave no trace in the tree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expr {
    /// The operation and its operands.
    pub kind: ExprKind,
    /// The position.
    pub span: Span,
}

/// The forms of an expression. `negated` stands for the NOT inside `NOT IN`, `IS NOT NULL` and the like.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant's comment shows its fields as SQL")]
pub enum ExprKind {
    /// A constant. A minus sign in front of a number is part of the literal.
    Literal(Literal),
    /// `name` or `source.name`.
    Column { source: Option<Name>, name: Name },
    /// `base->name`.
    Field { base: Box<Expr>, name: Name },
    /// `base[index]`.
    Subscript { base: Box<Expr>, index: Box<Expr> },
    /// `-operand` or `+operand`.
    Signed { sign: Sign, operand: Box<Expr> },
    /// `left + right` and so on.
    Arithmetic { op: ArithmeticOp, left: Box<Expr>, right: Box<Expr> },
    /// `left = right` and so on.
    Compare { op: CompareOp, left: Box<Expr>, right: Box<Expr> },
    /// `a AND b AND c`, with at least two operands. A chain is one node, so that its length does not count as nesting.
    Logical { op: LogicalOp, operands: Vec<Expr> },
    /// `NOT operand`.
    Not(Box<Expr>),
    /// `operand IS [NOT] NULL`.
    IsNull { operand: Box<Expr>, negated: bool },
    /// `operand [NOT] BETWEEN low AND high`.
    Between { operand: Box<Expr>, low: Box<Expr>, high: Box<Expr>, negated: bool },
    /// `operand [NOT] IN (list)`.
    In { operand: Box<Expr>, list: Vec<Expr>, negated: bool },
    /// `operand [NOT] LIKE pattern [ESCAPE 'escape']`.
    Like { operand: Box<Expr>, pattern: Box<Expr>, escape: Option<char>, negated: bool },
    /// `CASE WHEN condition THEN result ... [ELSE default] END`.
    Case { branches: Vec<(Expr, Expr)>, default: Option<Box<Expr>> },
    /// `CAST(operand AS ty)`.
    Cast { operand: Box<Expr>, ty: SqlType },
    /// `ARRAY[a, b]`.
    Array(Vec<Expr>),
    /// `MAP(key := value, ...)`.
    Map(Vec<(Expr, Expr)>),
    /// `STRUCT(name := value, ...)`.
    Struct(Vec<(Name, Expr)>),
    /// `name(args)`, with the name in upper case. `COUNT(*)` has no arguments, and `a || b` is `CONCAT(a, b)`.
    Call { name: Name, args: Vec<Expr> },
    /// `(params) => body`. It occurs only as an argument of a call.
    Lambda { params: Vec<Name>, body: Box<Expr> },
    /// A parameter of an enclosing lambda. It is never parsed as a column.
    LambdaVariable(Name),
    /// A unit such as `DAYS`. It occurs only as an argument of a call.
    IntervalUnit(TimeUnit),
}

impl Expr {
    /// An expression without a position.
    pub fn new(kind: ExprKind) -> Self {
        Self { kind, span: Span::NONE }
    }

    /// A reference to a column, without a source.
    pub fn column(name: impl Into<String>) -> Self {
        Self::new(ExprKind::Column { source: None, name: Name::new(name) })
    }

    /// A constant.
    pub fn literal(literal: Literal) -> Self {
        Self::new(ExprKind::Literal(literal))
    }

    /// The constant, if the expression is a literal.
    pub fn as_literal(&self) -> Option<&Literal> {
        match &self.kind {
            ExprKind::Literal(literal) => Some(literal),
            _ => None,
        }
    }

    /// The source and the name, if the expression is a plain column.
    pub fn as_column(&self) -> Option<(Option<&str>, &str)> {
        match &self.kind {
            ExprKind::Column { source, name } => Some((source.as_ref().map(Name::as_str), name.as_str())),
            _ => None,
        }
    }
}

/// A constant.
#[derive(Clone, Debug)]
pub enum Literal {
    /// `NULL`.
    Null,
    /// `TRUE` or `FALSE`.
    Boolean(bool),
    /// A whole number that fits 32 bits.
    Integer(i32),
    /// A larger whole number.
    BigInt(i64),
    /// A number with an exponent. It is finite.
    Double(f64),
    /// A number with a point, with the scale as written.
    Decimal(Box<BigDecimal>),
    /// A string, without its quotes.
    String(String),
}

impl Literal {
    /// The type, which NULL does not have.
    pub fn ty(&self) -> Option<SqlType> {
        Some(match self {
            Self::Null => return None,
            Self::Boolean(_) => SqlType::Boolean,
            Self::Integer(_) => SqlType::Integer,
            Self::BigInt(_) => SqlType::BigInt,
            Self::Double(_) => SqlType::Double,
            Self::Decimal(number) => {
                let scale = number.fractional_digit_count();
                let whole_digits = (number.digits() as i64 - scale).max(1);
                SqlType::Decimal {
                    precision: (whole_digits + scale.max(0)) as u32,
                    scale: scale.max(0) as u32,
                }
            }
            Self::String(_) => SqlType::String,
        })
    }

    /// The value as the text of a property: a string without quotes, anything else as in SQL.
    pub fn to_text(&self) -> String {
        match self {
            Self::Null => "null".to_owned(),
            Self::Boolean(value) => value.to_string(),
            Self::Integer(number) => number.to_string(),
            Self::BigInt(number) => number.to_string(),
            Self::Double(number) => format!("{number:E}"),
            Self::Decimal(number) => number.to_plain_string(),
            Self::String(text) => text.clone(),
        }
    }
}

impl PartialEq for Literal {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Null, Self::Null) => true,
            (Self::Boolean(a), Self::Boolean(b)) => a == b,
            (Self::Integer(a), Self::Integer(b)) => a == b,
            (Self::BigInt(a), Self::BigInt(b)) => a == b,
            (Self::Double(a), Self::Double(b)) => a.to_bits() == b.to_bits(),
            (Self::Decimal(a), Self::Decimal(b)) => a.as_bigint_and_scale() == b.as_bigint_and_scale(),
            (Self::String(a), Self::String(b)) => a == b,
            _ => false,
        }
    }
}

impl Eq for Literal {}

/// The sign in front of an operand.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sign {
    /// `+`.
    Plus,
    /// `-`.
    Minus,
}

/// An arithmetic operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ArithmeticOp {
    /// `+`.
    Add,
    /// `-`.
    Subtract,
    /// `*`.
    Multiply,
    /// `/`.
    Divide,
    /// `%`.
    Modulo,
}

/// A comparison operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CompareOp {
    /// `=`.
    Equal,
    /// `<>` or `!=`.
    NotEqual,
    /// `<`.
    Less,
    /// `<=`.
    LessOrEqual,
    /// `>`.
    Greater,
    /// `>=`.
    GreaterOrEqual,
    /// `IS DISTINCT FROM`.
    Distinct,
    /// `IS NOT DISTINCT FROM`.
    NotDistinct,
}

impl CompareOp {
    /// The operator that gives the same result with the operands swapped.
    pub fn swapped(self) -> Self {
        match self {
            Self::Less => Self::Greater,
            Self::LessOrEqual => Self::GreaterOrEqual,
            Self::Greater => Self::Less,
            Self::GreaterOrEqual => Self::LessOrEqual,
            symmetric => symmetric,
        }
    }
}

/// A logical operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogicalOp {
    /// `AND`.
    And,
    /// `OR`.
    Or,
}

/// A unit of time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeUnit {
    /// `MILLISECOND` or `MILLISECONDS`.
    Milliseconds,
    /// `SECOND` or `SECONDS`.
    Seconds,
    /// `MINUTE` or `MINUTES`.
    Minutes,
    /// `HOUR` or `HOURS`.
    Hours,
    /// `DAY` or `DAYS`.
    Days,
}

impl TimeUnit {
    /// The length in milliseconds.
    pub fn millis(self) -> i64 {
        match self {
            Self::Milliseconds => 1,
            Self::Seconds => 1_000,
            Self::Minutes => 60_000,
            Self::Hours => 3_600_000,
            Self::Days => 86_400_000,
        }
    }

    /// The unit with this name, singular or plural, in any case.
    pub fn from_name(name: &str) -> Option<Self> {
        let singular = name.strip_suffix(['S', 's']).unwrap_or(name);
        [Self::Milliseconds, Self::Seconds, Self::Minutes, Self::Hours, Self::Days]
            .into_iter()
            .find(|unit| unit.name().trim_end_matches('S').eq_ignore_ascii_case(singular))
    }

    /// The plural name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Milliseconds => "MILLISECONDS",
            Self::Seconds => "SECONDS",
            Self::Minutes => "MINUTES",
            Self::Hours => "HOURS",
            Self::Days => "DAYS",
        }
    }
}
