//! Operators.

use super::cursor::{Parsed, Parser};
use crate::ast::{ArithmeticOp, CompareOp, Expr, ExprKind, LogicalOp, Name, Sign};
use crate::error::{Span, SqlError};
use crate::lexer::Token;
use crate::limits::EXPRESSION_DEPTH_MAX;

/// Canonical SQL has up to one pair of parentheses for each level of the tree, and it must parse.
const RECURSION_MAX: usize = 2 * EXPRESSION_DEPTH_MAX + 1;

/// How tightly an operator binds, from loose to tight.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Level {
    Or,
    And,
    Not,
    Predicate,
    Concat,
    Sum,
    Product,
    Sign,
    Access,
}

#[derive(Clone, Copy)]
enum Infix {
    Logical(LogicalOp),
    Compare(CompareOp),
    /// IS, BETWEEN, IN or LIKE.
    Predicate,
    Concat,
    Arithmetic(ArithmeticOp),
    Subscript,
    Field,
}

const INFIXES: &[(&str, Level, Infix)] = &[
    ("OR", Level::Or, Infix::Logical(LogicalOp::Or)),
    ("AND", Level::And, Infix::Logical(LogicalOp::And)),
    ("=", Level::Predicate, Infix::Compare(CompareOp::Equal)),
    ("<>", Level::Predicate, Infix::Compare(CompareOp::NotEqual)),
    ("!=", Level::Predicate, Infix::Compare(CompareOp::NotEqual)),
    ("<", Level::Predicate, Infix::Compare(CompareOp::Less)),
    ("<=", Level::Predicate, Infix::Compare(CompareOp::LessOrEqual)),
    (">", Level::Predicate, Infix::Compare(CompareOp::Greater)),
    (">=", Level::Predicate, Infix::Compare(CompareOp::GreaterOrEqual)),
    ("IS", Level::Predicate, Infix::Predicate),
    ("NOT", Level::Predicate, Infix::Predicate),
    ("BETWEEN", Level::Predicate, Infix::Predicate),
    ("IN", Level::Predicate, Infix::Predicate),
    ("LIKE", Level::Predicate, Infix::Predicate),
    ("||", Level::Concat, Infix::Concat),
    ("+", Level::Sum, Infix::Arithmetic(ArithmeticOp::Add)),
    ("-", Level::Sum, Infix::Arithmetic(ArithmeticOp::Subtract)),
    ("*", Level::Product, Infix::Arithmetic(ArithmeticOp::Multiply)),
    ("/", Level::Product, Infix::Arithmetic(ArithmeticOp::Divide)),
    ("%", Level::Product, Infix::Arithmetic(ArithmeticOp::Modulo)),
    ("[", Level::Access, Infix::Subscript),
    ("->", Level::Access, Infix::Field),
];

fn infix(token: Token<'_>) -> Option<(Level, Infix)> {
    INFIXES.iter().find(|(text, ..)| token.is(text)).map(|(_, level, infix)| (*level, *infix))
}

impl Parser<'_> {
    pub(super) fn expression(&mut self) -> Parsed<Expr> {
        self.operand(Level::Or)
    }

    /// An expression in which comparisons and logical operators need parentheses.
    pub(super) fn value_expression(&mut self) -> Parsed<Expr> {
        self.operand(Level::Concat)
    }

    /// Completes a node whose operands were parsed since `start`.
    pub(super) fn node(&mut self, start: Span, kind: ExprKind) -> Parsed<Expr> {
        self.height += 1;
        if self.height > EXPRESSION_DEPTH_MAX {
            return Err(too_deep(start));
        }
        Ok(Expr { kind, span: self.since(start) })
    }

    /// Applies the rule for an operand, and accounts for its depth.
    pub(super) fn nested(&mut self, rule: impl FnOnce(&mut Self) -> Parsed<Expr>) -> Parsed<Expr> {
        if self.recursion == RECURSION_MAX {
            return Err(too_deep(self.peek().span()));
        }
        let siblings = std::mem::take(&mut self.height);
        self.recursion += 1;
        let operand = rule(self);
        self.recursion -= 1;
        self.height = self.height.max(siblings);
        operand
    }

    /// An expression whose operators bind at least as tightly as `min`.
    fn operand(&mut self, min: Level) -> Parsed<Expr> {
        self.nested(|parser| parser.operators(min))
    }

    fn boxed(&mut self, min: Level) -> Parsed<Box<Expr>> {
        self.operand(min).map(Box::new)
    }

    fn operators(&mut self, min: Level) -> Parsed<Expr> {
        let start = self.peek().span();
        // Comparisons do not chain: after one, and after NOT, only AND and OR can follow.
        let mut max = if self.at("NOT") { Level::And } else { Level::Access };
        let mut left = self.prefixed(min)?;
        while let Some((level, infix)) = infix(self.peek()).filter(|(level, _)| (min..=max).contains(level)) {
            if self.at("-> *") {
                break;
            }
            let kind = self.infix(Box::new(left), level, infix)?;
            left = self.node(start, kind)?;
            max = if level == Level::Predicate { Level::And } else { level };
        }
        Ok(left)
    }

    fn prefixed(&mut self, min: Level) -> Parsed<Expr> {
        let token = self.peek();
        let is_not = token.is("NOT") && min <= Level::Not;
        if !(is_not || token.is("+") || (token.is("-") && !self.peek_at(1).is_number())) {
            return self.primary();
        }
        self.advance();
        let operand = self.boxed(if is_not { Level::Not } else { Level::Sign })?;
        let sign = if token.is("+") { Sign::Plus } else { Sign::Minus };
        self.node(
            token.span(),
            if is_not { ExprKind::Not(operand) } else { ExprKind::Signed { sign, operand } },
        )
    }

    fn infix(&mut self, left: Box<Expr>, level: Level, infix: Infix) -> Parsed<ExprKind> {
        match infix {
            Infix::Logical(op) => self.logical(*left, op),
            Infix::Predicate => self.predicate(left),
            Infix::Concat => self.concat(*left),
            Infix::Compare(op) => {
                self.advance();
                self.boxed(Level::Concat).map(|right| ExprKind::Compare { op, left, right })
            }
            Infix::Arithmetic(op) => {
                self.advance();
                let tighter = if level == Level::Sum { Level::Product } else { Level::Sign };
                self.boxed(tighter).map(|right| ExprKind::Arithmetic { op, left, right })
            }
            Infix::Subscript => {
                self.advance();
                let index = self.boxed(Level::Concat)?;
                self.expect("]").map(|()| ExprKind::Subscript { base: left, index })
            }
            Infix::Field => {
                self.advance();
                self.name().map(|name| ExprKind::Field { base: left, name })
            }
        }
    }

    fn logical(&mut self, first: Expr, op: LogicalOp) -> Parsed<ExprKind> {
        let (word, tighter) = if op == LogicalOp::Or { ("OR", Level::And) } else { ("AND", Level::Not) };
        let mut operands = vec![first];
        while self.eat(word) {
            operands.push(self.operand(tighter)?);
        }
        Ok(ExprKind::Logical { op, operands })
    }

    fn concat(&mut self, left: Expr) -> Parsed<ExprKind> {
        let name = Name { text: "CONCAT".to_owned(), span: self.advance().span() };
        Ok(ExprKind::Call { name, args: vec![left, self.operand(Level::Sum)?] })
    }

    fn predicate(&mut self, operand: Box<Expr>) -> Parsed<ExprKind> {
        if self.eat("IS") {
            return self.is_predicate(operand);
        }
        let negated = self.eat("NOT");
        if self.eat("BETWEEN") {
            let low = self.boxed(Level::Concat)?;
            self.expect("AND")?;
            return self.boxed(Level::Concat).map(|high| ExprKind::Between { operand, low, high, negated });
        }
        if self.eat("IN") {
            return self.parenthesized(Self::expression).map(|list| ExprKind::In { operand, list, negated });
        }
        self.expect("LIKE")?;
        let pattern = self.boxed(Level::Concat)?;
        self.clause("ESCAPE", Self::escape).map(|escape| ExprKind::Like { operand, pattern, escape, negated })
    }

    fn is_predicate(&mut self, operand: Box<Expr>) -> Parsed<ExprKind> {
        let negated = self.eat("NOT");
        if self.eat("NULL") {
            return Ok(ExprKind::IsNull { operand, negated });
        }
        self.expect("DISTINCT FROM")?;
        let op = if negated { CompareOp::NotDistinct } else { CompareOp::Distinct };
        self.boxed(Level::Concat).map(|right| ExprKind::Compare { op, left: operand, right })
    }

    fn escape(&mut self) -> Parsed<char> {
        let span = self.peek().span();
        self.string()?
            .parse()
            .map_err(|_| SqlError::at(span, "ESCAPE needs a string of exactly one character"))
    }
}

fn too_deep(span: Span) -> SqlError {
    SqlError::at(
        span,
        format!("The expression is nested more deeply than the limit of {EXPRESSION_DEPTH_MAX} levels"),
    )
    .with_hint("Each operator in a chain such as a + b + c adds a level. Group long chains with parentheses.")
}
