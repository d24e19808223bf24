//! A model of a server with one deduplicating table: `number Int64, CONSTRAINT valid CHECK number % 11 != 3`.

use std::collections::BTreeSet;

use klamm_connect_sinks::calls::{HttpCall, HttpReply};
use klamm_connect_sinks::web::reply;

#[derive(Clone, Debug, Default)]
pub struct Server {
    pub numbers: Vec<i64>,
    tokens: BTreeSet<String>,
}

impl Server {
    pub fn execute(&mut self, call: &HttpCall) -> HttpReply {
        let number = |line: &str| serde_json::from_str::<serde_json::Value>(line).ok()?["number"].as_i64();
        let Some(numbers) =
            String::from_utf8_lossy(&call.body).lines().skip(1).map(number).collect::<Option<Vec<i64>>>()
        else {
            return error(27);
        };
        if numbers.iter().any(|number| number % 11 == 3) {
            return error(469);
        }

        let token = call.url.query().and_then(|query| query.split_once("insert_deduplication_token="));
        if token.is_none_or(|(_, token)| self.tokens.insert(token.into())) {
            self.numbers.extend(numbers);
        }
        reply(200, "")
    }
}

pub fn error(code: u32) -> HttpReply {
    let mut response = reply(500, format!("Code: {code}"));
    response.headers.insert(crate::sink::CODE_HEADER, code.into());
    response
}
