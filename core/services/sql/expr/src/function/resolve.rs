//! Chooses the overload for the types of a call's arguments.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;

use klamm_sql_syntax::{SqlError, SqlType};

use super::registry::{Function, Overload};
use super::signature::{ParamType, Signature};
use crate::value::arithmetic::{digits, width};

/// What is known about an argument before the overload is chosen.
#[derive(Clone, Debug)]
pub(crate) enum ArgType {
    Null,
    Value(SqlType),
    IntervalUnit,
    /// With the number of its parameters.
    Lambda(usize),
}

/// An overload that accepts the arguments.
pub(crate) struct Match<'a> {
    pub(crate) overload: &'a Overload,
    /// The parameter for each argument.
    pub(crate) params: Vec<&'a ParamType>,
    variables: BTreeMap<char, SqlType>,
}

/// The best overload, by the rules that [`Signature`] describes.
pub(crate) fn resolve<'a>(function: &'a Function, args: &[ArgType]) -> Result<Match<'a>, SqlError> {
    for (widens, parses) in [(false, false), (true, false), (true, true)] {
        let mut matches: Vec<_> =
            function.overloads.iter().filter_map(|it| Match::new(it, args, widens, parses)).collect();
        matches.sort_by_key(Match::rank);
        if let Some(best) = matches.pop() {
            if matches.last().is_some_and(|second| second.rank() == best.rank()) {
                return Err(SqlError::new(format!(
                    "Function '{}' cannot be resolved due to ambiguous parameters ({})",
                    function.name,
                    listed(args)
                ))
                .with_hint("Use CAST to give the arguments the types of one variant."));
            }
            return Ok(best);
        }
    }
    Err(mismatch(function, args))
}

fn mismatch(function: &Function, args: &[ArgType]) -> SqlError {
    let variants: Vec<_> =
        function.overloads.iter().map(|it| format!("\n  {}{}", function.name, it.signature)).collect();
    SqlError::new(format!("Function '{}' does not accept parameters ({})", function.name, listed(args)))
        .with_hint(format!("Valid alternatives are:{}", variants.concat()))
}

fn listed(args: &[ArgType]) -> String {
    args.iter().map(ArgType::to_string).collect::<Vec<_>>().join(", ")
}

impl<'a> Match<'a> {
    /// With `parses`, a string also fits a date, a time, a timestamp or bytes.
    fn new(overload: &'a Overload, args: &[ArgType], widens: bool, parses: bool) -> Option<Self> {
        let params = expand(&overload.signature, args.len())?;
        let mut candidate = Self { overload, params: Vec::new(), variables: BTreeMap::new() };
        let accepts_all = params.iter().zip(args).all(|(param, arg)| match (param, arg) {
            (ParamType::Lambda(params, _), ArgType::Lambda(count)) => params.len() == *count,
            (ParamType::IntervalUnit, ArgType::IntervalUnit) => true,
            (
                ParamType::Exact(SqlType::Date | SqlType::Time | SqlType::Timestamp | SqlType::Bytes),
                ArgType::Value(SqlType::String),
            ) => parses,
            (_, ArgType::Value(ty)) => candidate.accept(param, ty, widens),
            (_, ArgType::Null) => true,
            _ => false,
        });
        accepts_all.then_some(Self { params, ..candidate })
    }

    /// Higher is better.
    fn rank(&self) -> impl Ord + use<> {
        let signature = &self.overload.signature;
        let generics = signature.params.iter().filter(|param| is_generic(&param.ty)).count();
        (signature.variadic().is_none(), signature.params.len(), Reverse(generics), signature.variadic())
    }

    /// Whether the parameter takes this type. It binds the type variables.
    pub(crate) fn accept(&mut self, param: &ParamType, ty: &SqlType, widens: bool) -> bool {
        match (param, ty) {
            (ParamType::Any, _) | (ParamType::Decimal, SqlType::Decimal { .. }) => true,
            (ParamType::Decimal, SqlType::Integer | SqlType::BigInt) => widens,
            (ParamType::Exact(exact), _) => {
                exact == ty || (widens && ty.is_number() && width(ty) < width(exact))
            }
            (ParamType::Variable(letter), _) => {
                self.variables.entry(*letter).or_insert_with(|| ty.clone()) == ty
            }
            (ParamType::Array(param), SqlType::Array(ty)) => self.accept(param, ty, widens),
            (ParamType::Map(key_param, value_param), SqlType::Map(key, value)) => {
                self.accept(key_param, key, widens) && self.accept(value_param, value, widens)
            }
            (ParamType::Struct(params), SqlType::Struct(fields)) => {
                let mut pairs = params.iter().zip(fields.iter());
                (params.is_empty() || params.len() == fields.len())
                    && pairs.all(|((name, param), field)| {
                        *name == field.name && self.accept(param, &field.ty, false)
                    })
            }
            _ => false,
        }
    }

    /// The type that a parameter stands for, if the signature and the arguments determine it.
    pub(crate) fn instantiate(&self, param: &ParamType) -> Option<SqlType> {
        match param {
            ParamType::Exact(ty) => Some(ty.clone()),
            ParamType::Variable(letter) => self.variables.get(letter).cloned(),
            ParamType::Array(element) => Some(SqlType::array(self.instantiate(element)?)),
            ParamType::Map(key, value) => {
                Some(SqlType::map(self.instantiate(key)?, self.instantiate(value)?))
            }
            ParamType::Struct(fields) if !fields.is_empty() => {
                let fields =
                    fields.iter().map(|(name, param)| Some((name.as_str(), self.instantiate(param)?)));
                fields.collect::<Option<Vec<_>>>().map(SqlType::structure)
            }
            _ => None,
        }
    }
}

/// The type to which a parameter widens an argument that it accepts.
pub(crate) fn widened(param: &ParamType, ty: &SqlType) -> SqlType {
    match (param, ty, digits(ty)) {
        (ParamType::Exact(exact), ..) => exact.clone(),
        (ParamType::Decimal, _, Some((precision, scale))) => SqlType::Decimal { precision, scale },
        (ParamType::Array(param), SqlType::Array(ty), _) => SqlType::array(widened(param, ty)),
        (ParamType::Map(key_param, value_param), SqlType::Map(key, value), _) => {
            SqlType::map(widened(key_param, key), widened(value_param, value))
        }
        _ => ty.clone(),
    }
}

/// The parameter for each of `count` arguments.
fn expand(signature: &Signature, count: usize) -> Option<Vec<&ParamType>> {
    let fixed = signature.params.iter().filter(|param| !param.is_variadic).count();
    let extra = count.checked_sub(fixed)?;
    let params = signature
        .params
        .iter()
        .flat_map(|it| std::iter::repeat_n(&it.ty, if it.is_variadic { extra } else { 1 }));
    Some(params.collect::<Vec<_>>()).filter(|params| params.len() == count)
}

fn is_generic(param: &ParamType) -> bool {
    match param {
        ParamType::Variable(_) | ParamType::Any => true,
        ParamType::Array(element) => is_generic(element),
        ParamType::Map(key, value) => is_generic(key) || is_generic(value),
        _ => false,
    }
}

impl fmt::Display for ArgType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => f.write_str("NULL"),
            Self::Value(ty) => write!(f, "{ty}"),
            Self::IntervalUnit => f.write_str("INTERVALUNIT"),
            Self::Lambda(count) => write!(f, "LAMBDA/{count}"),
        }
    }
}
