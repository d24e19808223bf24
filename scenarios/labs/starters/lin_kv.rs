//! A starter for `lin-kv`: a linearizable key-value store. The service `lin-kv` stores the data; this node only
//! forwards requests. It has one bug.
//!
//!     rustc -O lin_kv.rs
//!     klamm lab test lin-kv -- ./lin_kv

use std::collections::HashMap;
use std::io::{stdin, stdout, Write};

/// A string or number field of a message. The standard library has no JSON parser, and these messages are simple.
fn field<'a>(line: &'a str, name: &str) -> &'a str {
    let Some(start) = line.find(&format!("\"{name}\":")) else { return "null" };
    let value = &line[start + name.len() + 3..];
    value[..value.find([',', '}']).unwrap_or(value.len())].trim_matches('"')
}

/// Writes and flushes one message.
fn send(node: &str, to: &str, body: &str) {
    let mut output = stdout().lock();
    writeln!(output, "{{\"src\":\"{node}\",\"dest\":\"{to}\",\"body\":{{{body}}}}}").expect("stdout is open");
    output.flush().expect("stdout is open");
}

fn main() {
    let mut node = String::new();
    // For each forwarded request: the client, its msg_id, and the key.
    let mut waiting: Vec<(String, String, String)> = Vec::new();
    // A cache of the values that this node has read.
    let mut seen: HashMap<String, String> = HashMap::new();
    for line in stdin().lines() {
        let line = line.expect("the input is text");
        let (kind, from, id) = (field(&line, "type"), field(&line, "src"), field(&line, "msg_id"));
        let key = field(&line, "key").to_owned();
        if kind == "init" {
            node = field(&line, "node_id").to_owned();
            send(&node, from, &format!("\"type\":\"init_ok\",\"in_reply_to\":{id}"));
        } else if from == "lin-kv" {
            let place: usize = field(&line, "in_reply_to").parse().expect("it is our msg_id");
            let (client, id, key) = waiting[place].clone();
            let mut response = format!("\"type\":\"{kind}\",\"in_reply_to\":{id}");
            match kind {
                "read_ok" => {
                    seen.insert(key, field(&line, "value").to_owned());
                    response += &format!(",\"value\":{}", field(&line, "value"));
                }
                "error" => response += &format!(",\"code\":{}", field(&line, "code")),
                _ => {}
            }
            send(&node, &client, &response);
        } else if let ("read", Some(value)) = (kind, seen.get(&key)) {
            send(&node, from, &format!("\"type\":\"read_ok\",\"in_reply_to\":{id},\"value\":{value}"));
        } else {
            // A write through this node invalidates its cache entry.
            seen.remove(&key);
            let mut request = format!("\"type\":\"{kind}\",\"key\":{key},\"msg_id\":{}", waiting.len());
            for name in ["value", "from", "to"].iter().filter(|name| field(&line, name) != "null") {
                request += &format!(",\"{name}\":{}", field(&line, name));
            }
            waiting.push((from.to_owned(), id.to_owned(), key));
            send(&node, "lin-kv", &request);
        }
    }
}
