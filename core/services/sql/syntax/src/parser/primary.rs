//! Operands: literals, columns, constructors, calls and lambdas.

use super::cursor::{Parsed, Parser, distinct};
use crate::ast::{Expr, ExprKind, Name, TimeUnit};
use crate::error::SqlError;
use crate::keywords::is_reserved;
use crate::lexer::Kind;

/// The functions whose first argument is a unit, so that `DAY` is not a column there.
const TAKE_A_UNIT: &[&str] = &["DATEADD", "DATESUB", "TIMEADD", "TIMESUB", "TIMESTAMPADD", "TIMESTAMPSUB"];

impl Parser<'_> {
    pub(super) fn primary(&mut self) -> Parsed<Expr> {
        let start = self.peek().span();
        if self.at("(") {
            self.advance();
            let inner = self.expression()?;
            return self.expect(")").map(|()| inner);
        }
        let rule = match () {
            () if self.at("CASE") => Self::case,
            () if self.at("CAST") => Self::cast,
            () if self.is_at_decimal() => Self::constant,
            () if self.at("ARRAY [") => Self::array,
            () if self.at("MAP (") => Self::map,
            () if self.at("STRUCT (") => Self::structure,
            () if self.is_name_at(0) && self.peek_at(1).is("(") => Self::call,
            () if self.is_name_at(0) => Self::column,
            () => Self::constant,
        };
        let kind = rule(self)?;
        self.node(start, kind)
    }

    fn constant(&mut self) -> Parsed<ExprKind> {
        if let Some(literal) = self.literal()? {
            return Ok(ExprKind::Literal(literal));
        }
        let error = self.missing_name("an expression");
        Err(match () {
            () if self.at("SELECT") => error.with_hint(SUBQUERY_HINT),
            () if self.at("DISTINCT") => {
                error.with_hint("DISTINCT is not supported. Use GROUP BY or COUNT_DISTINCT.")
            }
            () => error,
        })
    }

    fn column(&mut self) -> Parsed<ExprKind> {
        let name = self.name()?;
        if self.at(".") {
            self.advance();
            return Ok(ExprKind::Column { source: Some(name), name: self.name()? });
        }
        let is_param = self.lambda_params.contains(name.as_str());
        Ok(if is_param { ExprKind::LambdaVariable(name) } else { ExprKind::Column { source: None, name } })
    }

    fn case(&mut self) -> Parsed<ExprKind> {
        self.advance();
        let mut branches = Vec::new();
        while self.eat("WHEN") {
            let condition = self.expression()?;
            self.expect("THEN")?;
            branches.push((condition, self.expression()?));
        }
        if branches.is_empty() {
            return Err(self
                .unexpected()
                .with_hint("Write each condition in full: CASE WHEN x = 1 THEN ... END."));
        }
        let default = self.clause("ELSE", Self::expression)?.map(Box::new);
        self.expect("END").map(|()| ExprKind::Case { branches, default })
    }

    fn cast(&mut self) -> Parsed<ExprKind> {
        self.expect("CAST (")?;
        let operand = Box::new(self.expression()?);
        self.expect("AS")?;
        let ty = self.sql_type()?;
        self.expect(")").map(|()| ExprKind::Cast { operand, ty })
    }

    fn array(&mut self) -> Parsed<ExprKind> {
        self.expect("ARRAY [")?;
        self.list_until("]", Self::expression).map(ExprKind::Array)
    }

    fn map(&mut self) -> Parsed<ExprKind> {
        self.expect("MAP (")?;
        self.list_until(")", |parser| Ok((parser.expression()?, parser.assigned()?))).map(ExprKind::Map)
    }

    fn structure(&mut self) -> Parsed<ExprKind> {
        self.expect("STRUCT (")?;
        let fields = self.list_until(")", |parser| Ok((parser.name()?, parser.assigned()?)))?;
        distinct("field name", fields.iter().map(|(name, _)| name))?;
        Ok(ExprKind::Struct(fields))
    }

    fn assigned(&mut self) -> Parsed<Expr> {
        self.expect(":=")?;
        self.expression()
    }

    fn call(&mut self) -> Parsed<ExprKind> {
        let mut name = self.name()?;
        name.text.make_ascii_uppercase();
        if self.eat("( * )") {
            return Ok(ExprKind::Call { name, args: Vec::new() });
        }
        self.advance();
        let mut expects_unit = TAKE_A_UNIT.contains(&name.as_str());
        let args = self.list_until(")", |parser| parser.argument(std::mem::take(&mut expects_unit)))?;
        Ok(ExprKind::Call { name, args })
    }

    fn argument(&mut self, expects_unit: bool) -> Parsed<Expr> {
        let token = self.peek();
        let unit = TimeUnit::from_name(token.text).filter(|_| token.kind == Kind::Word);
        match unit.filter(|_| expects_unit || is_reserved(token.text)) {
            Some(unit) => self.nested(|parser| {
                parser.advance();
                parser.node(token.span(), ExprKind::IntervalUnit(unit))
            }),
            None if self.at_lambda() => self.nested(Self::lambda),
            None => self.expression(),
        }
    }

    fn at_lambda(&self) -> bool {
        if !self.at("(") {
            return self.peek_at(1).is("=>");
        }
        let mut last = 1;
        while self.is_name_at(last) && self.peek_at(last + 1).is(",") {
            last += 2;
        }
        self.peek_at(last + 1).is(")") && self.peek_at(last + 2).is("=>")
    }

    fn lambda(&mut self) -> Parsed<Expr> {
        let start = self.peek().span();
        let params = self.lambda_head()?;
        let body = Box::new(self.expression()?);
        for param in &params {
            self.lambda_params.remove(param.as_str());
        }
        self.node(start, ExprKind::Lambda { params, body })
    }

    fn lambda_head(&mut self) -> Parsed<Vec<Name>> {
        let params = if self.at("(") { self.parenthesized(Self::name)? } else { vec![self.name()?] };
        if let Some(param) = params.iter().find(|param| !self.lambda_params.insert(param.text.clone())) {
            return Err(SqlError::at(param.span, format!("The lambda parameter {param} is already in use"))
                .with_hint("Give the parameters of nested lambdas different names."));
        }
        self.expect("=>").map(|()| params)
    }
}

pub(super) const SUBQUERY_HINT: &str =
    "Subqueries are not supported. Create a stream or table for the inner query.";
