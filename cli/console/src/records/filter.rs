//! Filters on the fields of records, such as `customer.id = 17 and header.source contains web`.

use std::cell::{Cell, OnceCell};
use std::cmp::Ordering;

use klamm_cli_base::schemas::Part;
use klamm_client::consumer::ConsumerRecord;
use regex_lite::{Regex, RegexBuilder};
use serde_json::Value;

use super::decoding::{Content, Decoders, JSON_BYTES_MAX, start};

const FILTER_BYTES_MAX: usize = 2_000;
const REGEX_BYTES_MAX: usize = 16 << 10;
const SYMBOLS: [char; 5] = ['=', '!', '<', '>', '~'];

/// Alternatives, each of which is a list of conditions that must all hold. Without any, every record matches.
#[derive(Default)]
pub(super) struct Filter(Vec<Vec<Condition>>);

struct Condition {
    source: Source,
    test: Test,
    /// Whether a record had the field, once one was tested.
    is_found: Cell<Option<bool>>,
}

enum Source {
    /// With the names and indexes that lead to a field.
    Part(Part, Vec<String>),
    Header(String),
}

enum Test {
    Exists,
    Contains(String),
    Matches(Regex),
    /// With the orderings that pass.
    Compare(Value, fn(Option<Ordering>) -> bool),
}

/// A word, an operator or a string in quotes.
struct Token {
    text: String,
    is_quoted: bool,
}

fn tokens(mut rest: &str) -> Result<Vec<Token>, String> {
    let mut tokens = Vec::new();
    loop {
        rest = rest.trim_start();
        let Some(first) = rest.chars().next() else { return Ok(tokens) };
        let is_quoted = matches!(first, '"' | '\'');
        let ends = |character: char| {
            character.is_whitespace() || SYMBOLS.contains(&character) != SYMBOLS.contains(&first)
        };
        let (text, after) = match is_quoted {
            true => rest[1..].split_once(first).ok_or("a closing quote is missing")?,
            false => rest.split_at(rest.find(ends).unwrap_or(rest.len())),
        };
        tokens.push(Token { text: text.to_owned(), is_quoted });
        rest = after;
    }
}

fn find<'a>(whole: Option<&'a Value>, path: &[String]) -> Option<&'a Value> {
    path.iter().try_fold(whole?, |value, step| child(value, step))
}

impl Filter {
    /// The fields that no tested record had.
    pub(super) fn missing(&self) -> impl Iterator<Item = String> {
        self.0.iter().flatten().filter_map(|condition| match &condition.source {
            Source::Part(_, path) if condition.is_found.get() == Some(false) => Some(path.join(".")),
            _ => None,
        })
    }

    pub(super) fn parse(text: &str) -> Result<Self, String> {
        if text.len() > FILTER_BYTES_MAX {
            return Err(format!("it is longer than {FILTER_BYTES_MAX} bytes"));
        }
        let tokens = tokens(text)?;
        if tokens.is_empty() {
            return Ok(Self::default());
        }
        let is = |word: &'static str| {
            move |token: &Token| !token.is_quoted && token.text.eq_ignore_ascii_case(word)
        };
        let alternatives =
            tokens.split(is("or")).map(|all| all.split(is("and")).map(Condition::parse).collect());
        alternatives.collect::<Result<_, _>>().map(Self)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn matches(&self, record: &ConsumerRecord, decoders: &Decoders) -> bool {
        let parts = [OnceCell::new(), OnceCell::new()];
        let with_branches = parts.clone();
        let holds = |condition: &Condition| match &condition.source {
            Source::Part(part, path) => {
                let whole =
                    parts[*part as usize].get_or_init(|| json(&decoders.decode(record, *part).content));
                // A path may also name the branch of a union, as in `gender.string`.
                let named = || {
                    with_branches[*part as usize].get_or_init(|| {
                        json(&Content::Json(decoders.registry.as_ref()?.decode(record, *part)?.json.ok()?))
                    })
                };
                let field = find(whole.as_ref(), path).or_else(|| find(named().as_ref(), path));
                condition.is_found.set(condition.is_found.get().max(Some(field.is_some())));
                field.is_some_and(|field| condition.test.passes(field))
            }
            Source::Header(wanted) => {
                record.headers.iter().filter(|(name, _)| **name == **wanted).any(|(_, value)| {
                    condition.test.passes(
                        &value.as_ref().map_or(Value::Null, |value| start(value, JSON_BYTES_MAX).into()),
                    )
                })
            }
        };
        self.is_empty() || self.0.iter().any(|all| all.iter().all(holds))
    }
}

fn json(content: &Content) -> Option<Value> {
    match content {
        Content::Null => Some(Value::Null),
        Content::Json(bytes) if bytes.len() <= JSON_BYTES_MAX => serde_json::from_slice(bytes).ok(),
        Content::Text(bytes) => Some(start(bytes, JSON_BYTES_MAX).into()),
        Content::Json(_) | Content::Binary(_) => None,
    }
}

fn child<'a>(value: &'a Value, step: &str) -> Option<&'a Value> {
    value.get(step).or_else(|| value.get(step.parse::<usize>().ok()?))
}

impl Condition {
    fn parse(tokens: &[Token]) -> Result<Self, String> {
        let (field, test) = match tokens {
            [field, word] if word.text.eq_ignore_ascii_case("exists") => (field, Test::Exists),
            [field, operator, operand] => (field, Test::parse(&operator.text, operand)?),
            _ => return Err("each condition has the form FIELD OPERATOR VALUE, or FIELD exists".to_owned()),
        };
        if let Some(name) = field.text.strip_prefix("header.") {
            return Ok(Self { source: Source::Header(name.to_owned()), test, is_found: Cell::default() });
        }
        let mut path = field.text.split(['.', '[', ']']).filter(|step| !step.is_empty()).peekable();
        let part = if path.next_if(|first| ["key", "value"].contains(first)) == Some("key") {
            Part::Key
        } else {
            Part::Value
        };
        Ok(Self {
            source: Source::Part(part, path.map(str::to_owned).collect()),
            test,
            is_found: Cell::default(),
        })
    }
}

impl Test {
    fn parse(operator: &str, operand: &Token) -> Result<Self, String> {
        let text = &*operand.text;
        let passes: fn(Option<Ordering>) -> bool = match &*operator.to_ascii_lowercase() {
            "=" | "==" => |it| it.is_some_and(Ordering::is_eq),
            "!=" => |it| it.is_none_or(Ordering::is_ne),
            "<" => |it| it.is_some_and(Ordering::is_lt),
            "<=" => |it| it.is_some_and(Ordering::is_le),
            ">" => |it| it.is_some_and(Ordering::is_gt),
            ">=" => |it| it.is_some_and(Ordering::is_ge),
            "contains" => return Ok(Self::Contains(text.to_lowercase())),
            "~" => {
                let regex = RegexBuilder::new(text).size_limit(REGEX_BYTES_MAX).build();
                return regex
                    .map(Self::Matches)
                    .map_err(|error| format!("the regular expression is invalid: {error}"));
            }
            other => {
                return Err(format!(
                    "`{other}` is not one of the operators = != < <= > >= contains ~ exists"
                ));
            }
        };
        let literal = serde_json::from_str(text).ok().filter(|_| !operand.is_quoted);
        Ok(Self::Compare(literal.unwrap_or_else(|| text.into()), passes))
    }

    fn passes(&self, field: &Value) -> bool {
        let text = || field.as_str().map_or_else(|| field.to_string(), str::to_owned);
        match self {
            Self::Exists => true,
            Self::Contains(wanted) => text().to_lowercase().contains(wanted),
            Self::Matches(regex) => regex.is_match(&text()),
            Self::Compare(operand, passes) => passes(compare(field, operand)),
        }
    }
}

/// A string is compared with a number by the number in it, because Protobuf writes 64-bit integers as strings.
fn compare(field: &Value, operand: &Value) -> Option<Ordering> {
    match (field, operand) {
        (Value::Number(a), Value::Number(b)) => match a.as_i128().zip(b.as_i128()) {
            Some((a, b)) => Some(a.cmp(&b)),
            None => a.as_f64()?.partial_cmp(&b.as_f64()?),
        },
        (Value::String(a), Value::Number(_)) => compare(&Value::Number(a.parse().ok()?), operand),
        (Value::String(a), Value::String(b)) => Some(a.cmp(b)),
        _ => (field == operand).then_some(Ordering::Equal),
    }
}

#[cfg(test)]
mod tests {
    use klamm_core::types::TopicPartition;

    use super::*;

    fn matches(filter: &str) -> Result<bool, String> {
        let value = r#"{"id": 17, "big": 9007199254740993, "long": "42", "note": null, "items": [{"name": "Green tea", "price": 2.5}]}"#;
        let record = ConsumerRecord {
            partition: TopicPartition { topic: "t".into(), partition: 0 },
            offset: 0,
            leader_epoch: 0,
            timestamp_ms: 0,
            is_log_append_time: false,
            key: Some(7_i64.to_be_bytes().to_vec().into()),
            value: Some(value.into()),
            headers: vec![("trace.id".into(), Some("a and b".into()))],
        };
        Ok(Filter::parse(filter)?.matches(&record, &Decoders::default()))
    }

    #[test]
    fn conditions_select_by_field() {
        let hold = "\nid=17\nvalue.id >= 17.0 AND key < 8\nbig > 9007199254740992\nlong = 42\nnote = null\nnote exists\nid != x\n\
                    items[0].name = 'Green tea'\nitems.0.name contains TEA\nitems[0].name ~ ^G.*a$\nheader.trace.id = \"a and b\"\n\
                    id = 1 and id = 2 or key = 7";
        let fail = "id = \"17\"\nid = 1\nmissing != 1\nmissing exists\nitems[1].price < 3\nkey = 7 and id = 1 or id = 2\nheader.x exists";
        hold.split('\n').for_each(|filter| assert_eq!(matches(filter), Ok(true), "{filter}"));
        fail.split('\n').for_each(|filter| assert_eq!(matches(filter), Ok(false), "{filter}"));
        for filter in ["id", "id =", "id => 1", "id = 'x", "id ~ (", "id = 1 and", &"a".repeat(20_000)] {
            assert!(matches(filter).is_err(), "{filter}");
        }
    }

    /// Goal: no input panics, and generated inputs reach both results.
    #[test]
    fn any_text_is_a_filter_or_an_error() {
        let pieces =
            ["id", " ", "=", "!", "~", "'", "\"", "ü", "[", ".", " and ", "17", "<", "\u{a0}", "key"];
        let (mut seed, mut valid) = (1_u64, 0);
        for _ in 0..5_000 {
            let mut piece = || {
                seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                pieces[(seed >> 33) as usize % pieces.len()]
            };
            valid += usize::from(matches(&(0..5).map(|_| piece()).collect::<String>()).is_ok());
        }
        assert!((50..4_950).contains(&valid), "{valid}");
    }
}
