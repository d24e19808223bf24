//! What programs may build on: stores and a clock that answer them like other nodes, and are never cut off.
//!
//! `lin-kv`, `seq-kv`, `lww-kv` and `lin-tso` are Maelstrom's; `clock` gives a program a timer in simulated time.

use std::collections::BTreeMap;

use klamm_common::rng::Rng;
use serde_json::{Value, json};

use crate::Ms;
use crate::message::kind;
use crate::plan::stream;

/// The names under which they are reached.
pub(crate) const NAMES: [&str; 5] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso", "clock"];
/// What is older is no longer seen in `seq-kv`, and known everywhere in `lww-kv`.
const STALE: Ms = 300;
/// Copies of `lww-kv`.
const COPIES: usize = 3;
/// The clock wakes nobody later.
const SLEEP_MAX: u64 = 60_000;

type Store = BTreeMap<String, Value>;

/// All of them, with what they hold.
#[derive(Debug)]
pub(crate) struct Services {
    rng: Rng,
    linear: Store,
    /// `seq-kv`: each state since when, the newest last.
    states: Vec<(Ms, Store)>,
    /// The state of `seq-kv` that each node has seen.
    seen: BTreeMap<String, usize>,
    /// `lww-kv`: key to time of the write, its number, and value, in each copy.
    copies: Vec<BTreeMap<String, (Ms, u64, Value)>>,
    writes: u64,
    ticket: u64,
}

fn error(code: u64, text: &str) -> Value {
    json!({ "type": "error", "code": code, "text": text })
}

/// What a request does to a key: the answer, and the new value if there is one.
fn request(current: Option<&Value>, body: &Value) -> (Value, Option<Value>) {
    let field = |name: &str| body.get(name).cloned().unwrap_or_default();
    let missing = || error(20, "key does not exist");
    match (kind(body), current) {
        ("read", Some(value)) => (json!({ "type": "read_ok", "value": value }), None),
        ("read", None) => (missing(), None),
        ("write", _) => (json!({ "type": "write_ok" }), Some(field("value"))),
        ("cas", Some(value)) if *value == field("from") => (json!({ "type": "cas_ok" }), Some(field("to"))),
        ("cas", Some(value)) => (error(22, &format!("expected {}, but had {value}", field("from"))), None),
        ("cas", None) if body.get("create_if_not_exists") == Some(&Value::Bool(true)) => {
            (json!({ "type": "cas_ok" }), Some(field("to")))
        }
        ("cas", None) => (missing(), None),
        (other, _) => (error(10, &format!("unsupported request type {other}")), None),
    }
}

impl Services {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            rng: stream(seed, "services"),
            linear: Store::new(),
            states: vec![(0, Store::new())],
            seen: BTreeMap::new(),
            copies: vec![BTreeMap::new(); COPIES],
            writes: 0,
            ticket: 0,
        }
    }

    /// The answer to a request, and how much later than usual it comes.
    pub(crate) fn answer(&mut self, now: Ms, service: &str, from: &str, body: &Value) -> (Value, Ms) {
        let key = body.get("key").map(Value::to_string).unwrap_or_default();
        let answer = match (service, kind(body)) {
            ("lin-kv", _) => {
                let (answer, new) = request(self.linear.get(&key), body);
                new.map(|value| self.linear.insert(key, value));
                answer
            }
            ("seq-kv", _) => self.sequential(now, from, key, body),
            ("lww-kv", _) => self.last_write_wins(now, key, body),
            ("lin-tso", "ts") => {
                self.ticket += 1;
                json!({ "type": "ts_ok", "ts": self.ticket - 1 })
            }
            ("clock", "sleep") => {
                let Some(time) = body.get("ms").and_then(Value::as_u64).filter(|time| *time <= SLEEP_MAX)
                else {
                    return (error(12, "ms must be an integer from 0 to 60000"), 0);
                };
                return (json!({ "type": "sleep_ok" }), time);
            }
            (_, other) => error(10, &format!("{service} does not support the request type {other}")),
        };
        (answer, 0)
    }

    /// Reads may see the past, but nobody goes back in it; whatever changes something happens now.
    fn sequential(&mut self, now: Ms, from: &str, key: String, body: &Value) -> Value {
        let newest = self.states.len() - 1;
        let is_fresh = |since: Ms| since + STALE > now;
        // The oldest state that was still the newest a moment ago.
        let oldest = self.states.iter().skip(1).position(|(since, _)| is_fresh(*since)).unwrap_or(newest);
        let oldest = oldest.max(self.seen.get(from).copied().unwrap_or(0));
        let chosen = oldest + usize::try_from(self.rng.below((newest - oldest) as u64 + 1)).expect("small");
        let (answer, new) = request(self.states[chosen].1.get(&key), body);
        // A failed comparison is a read, too; one that would change something is done again on the newest state.
        let (answer, state) = match new {
            None => (answer, chosen),
            Some(_) => {
                let mut store = self.states[newest].1.clone();
                let (answer, new) = request(store.get(&key), body);
                match new {
                    Some(value) => {
                        store.insert(key, value);
                        self.states.push((now, store));
                        (answer, newest + 1)
                    }
                    None => (answer, newest),
                }
            }
        };
        self.seen.insert(from.to_owned(), state);
        answer
    }

    fn last_write_wins(&mut self, now: Ms, key: String, body: &Value) -> Value {
        // What is old has reached all copies.
        for other in 0..COPIES {
            for (key, entry) in self.copies[other].clone() {
                if entry.0 + STALE <= now {
                    for copy in &mut self.copies {
                        let known = copy.entry(key.clone()).or_insert_with(|| entry.clone());
                        if (known.0, known.1) < (entry.0, entry.1) {
                            *known = entry.clone();
                        }
                    }
                }
            }
        }
        let chosen = usize::try_from(self.rng.below(COPIES as u64)).expect("small");
        let copy = &mut self.copies[chosen];
        let (answer, new) = request(copy.get(&key).map(|entry| &entry.2), body);
        if let Some(value) = new {
            self.writes += 1;
            copy.insert(key, (now, self.writes, value));
        }
        answer
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ask(services: &mut Services, now: Ms, service: &str, body: Value) -> Value {
        services.answer(now, service, "n1", &body).0
    }

    #[test]
    fn lin_kv_compares_before_it_sets() {
        let mut services = Services::new(1);
        let cas = |from: u64, create: bool| json!({ "type": "cas", "key": "k", "from": from, "to": from + 1, "create_if_not_exists": create });
        assert_eq!(ask(&mut services, 0, "lin-kv", cas(0, false))["code"], 20);
        assert_eq!(ask(&mut services, 0, "lin-kv", cas(0, true))["type"], "cas_ok");
        assert_eq!(ask(&mut services, 0, "lin-kv", cas(0, false))["code"], 22);
        assert_eq!(ask(&mut services, 0, "lin-kv", json!({ "type": "read", "key": "k" }))["value"], 1);
    }

    #[test]
    fn weaker_stores_show_the_past_and_agree_after_a_while() {
        for service in ["seq-kv", "lww-kv"] {
            let mut stale = 0;
            for seed in 0..50 {
                let mut services = Services::new(seed);
                let read = json!({ "type": "read", "key": "k" });
                services.answer(0, service, "n2", &json!({ "type": "write", "key": "k", "value": 7 }));
                stale += u32::from(ask(&mut services, 1, service, read.clone())["value"] != 7);
                assert_eq!(ask(&mut services, STALE + 1, service, read)["value"], 7);
            }
            assert!((5..45).contains(&stale), "{service}: {stale} of 50 reads were stale");
        }
    }

    #[test]
    fn a_clock_answers_when_it_is_time() {
        let mut services = Services::new(1);
        let sleep = json!({ "type": "sleep", "ms": 250 });
        assert_eq!(services.answer(0, "clock", "n1", &sleep), (json!({ "type": "sleep_ok" }), 250));
        assert_eq!(ask(&mut services, 0, "clock", json!({ "type": "sleep" }))["code"], 12);
    }
}
