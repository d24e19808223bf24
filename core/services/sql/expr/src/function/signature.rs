//! The parameters and the result of an overload.

use std::fmt;

use klamm_sql_syntax::SqlType;

/// The parameters and the result of an overload. It is parsed from, and displayed as, text like this:
///
/// ```text
/// () -> DOUBLE
/// (text STRING, from INT) -> STRING
/// (first T, others T...) -> T
/// (value T, others ANY..., k INT) -> ANY
/// (map MAP<K, V>, test (K, V) => BOOLEAN) -> MAP<K, V>
/// (unit INTERVALUNIT, amount INT, date DATE) -> DATE
/// (map MAP<STRING, INT>) -> ARRAY<STRUCT<K STRING, V INT>>
/// ```
///
/// Overloads are resolved as in ksqlDB. Those that match without widening come first; otherwise numbers widen in the order
/// INT, BIGINT, DECIMAL, DOUBLE. Among the matches, the one without a variadic parameter wins, then the one with more
/// parameters, then the one with fewer type variables. A tie is rejected as ambiguous. A NULL literal matches any parameter.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Signature {
    /// The parameters, of which at most one is variadic.
    pub params: Vec<Param>,
    /// The type of the result.
    pub returns: ParamType,
}

/// A parameter.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Param {
    /// The name, for documentation.
    pub name: String,
    /// The type.
    pub ty: ParamType,
    /// Whether it takes any number of arguments, including none.
    pub is_variadic: bool,
}

/// The types that a parameter accepts.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ParamType {
    /// A type without parameters, such as `INT`.
    Exact(SqlType),
    /// `DECIMAL` of any precision and scale.
    Decimal,
    /// `ARRAY<element>`.
    Array(Box<Self>),
    /// `MAP<key, value>`.
    Map(Box<Self>, Box<Self>),
    /// `STRUCT<name type, ...>`; without fields, `STRUCT` accepts every struct.
    Struct(Vec<(String, Self)>),
    /// A single capital letter. All its uses in a call must have exactly the same type.
    Variable(char),
    /// `ANY`: every type, for each argument independently.
    Any,
    /// `INTERVALUNIT`: a unit such as `DAYS`.
    IntervalUnit,
    /// `(parameters) => result`.
    Lambda(Vec<Self>, Box<Self>),
}

impl Signature {
    /// Parses the text form.
    pub fn parse(text: &str) -> Option<Self> {
        let mut reader = Reader(text);
        reader.expect("(")?;
        let params = reader.list(")", |reader| {
            Some(Param { name: reader.word()?.to_owned(), ty: reader.ty()?, is_variadic: reader.eat("...") })
        })?;
        reader.expect("->")?;
        let returns = reader.ty()?;
        let is_valid = reader.0.is_empty() && params.iter().filter(|param| param.is_variadic).count() <= 1;
        is_valid.then_some(Self { params, returns })
    }

    /// The position of the variadic parameter.
    pub fn variadic(&self) -> Option<usize> {
        self.params.iter().position(|param| param.is_variadic)
    }
}

struct Reader<'a>(&'a str);

impl<'a> Reader<'a> {
    fn eat(&mut self, symbol: &str) -> bool {
        self.0.trim_start().strip_prefix(symbol).map(|rest| self.0 = rest).is_some()
    }

    fn expect(&mut self, symbol: &str) -> Option<()> {
        self.eat(symbol).then_some(())
    }

    fn word(&mut self) -> Option<&'a str> {
        let text = self.0.trim_start();
        let (word, rest) =
            text.split_at(text.find(|it: char| !it.is_alphanumeric() && it != '_').unwrap_or(text.len()));
        self.0 = rest;
        (!word.is_empty()).then_some(word)
    }

    fn list<T>(&mut self, close: &str, item: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let mut items = Vec::new();
        while !self.eat(close) {
            if !items.is_empty() {
                self.expect(",")?;
            }
            items.push(item(self)?);
        }
        Some(items)
    }

    fn ty(&mut self) -> Option<ParamType> {
        if self.eat("(") {
            let params = self.list(")", Self::ty)?;
            self.expect("=>")?;
            return Some(ParamType::Lambda(params, Box::new(self.ty()?)));
        }
        Some(match self.word()? {
            "ARRAY" => {
                let [element] = self.arguments()?;
                ParamType::Array(Box::new(element))
            }
            "MAP" => {
                let [key, value] = self.arguments()?;
                ParamType::Map(Box::new(key), Box::new(value))
            }
            "STRUCT" if self.eat("<") => {
                ParamType::Struct(self.list(">", |reader| Some((reader.word()?.to_owned(), reader.ty()?)))?)
            }
            "STRUCT" => ParamType::Struct(Vec::new()),
            "DECIMAL" => ParamType::Decimal,
            "ANY" => ParamType::Any,
            "INTERVALUNIT" => ParamType::IntervalUnit,
            letter if letter.len() == 1 => ParamType::Variable(letter.chars().next()?),
            name => ParamType::Exact(SqlType::primitive(name)?),
        })
    }

    fn arguments<const N: usize>(&mut self) -> Option<[ParamType; N]> {
        self.expect("<")?;
        self.list(">", Self::ty)?.try_into().ok()
    }
}

impl fmt::Display for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let params: Vec<_> = self.params.iter().map(Param::to_string).collect();
        write!(f, "({}) -> {}", params.join(", "), self.returns)
    }
}

impl fmt::Display for Param {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}{}", self.name, self.ty, if self.is_variadic { "..." } else { "" })
    }
}

impl fmt::Display for ParamType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exact(SqlType::Integer) => f.write_str("INT"),
            Self::Exact(ty) => write!(f, "{ty}"),
            Self::Decimal => f.write_str("DECIMAL"),
            Self::Array(element) => write!(f, "ARRAY<{element}>"),
            Self::Map(key, value) => write!(f, "MAP<{key}, {value}>"),
            Self::Struct(fields) if fields.is_empty() => f.write_str("STRUCT"),
            Self::Struct(fields) => {
                let fields: Vec<_> = fields.iter().map(|(name, ty)| format!("{name} {ty}")).collect();
                write!(f, "STRUCT<{}>", fields.join(", "))
            }
            Self::Variable(letter) => write!(f, "{letter}"),
            Self::Any => f.write_str("ANY"),
            Self::IntervalUnit => f.write_str("INTERVALUNIT"),
            Self::Lambda(params, result) => {
                let params: Vec<_> = params.iter().map(Self::to_string).collect();
                write!(f, "({}) => {result}", params.join(", "))
            }
        }
    }
}
