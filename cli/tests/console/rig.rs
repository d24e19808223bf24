//! A broker, and a small HTTP client that keeps the console's cookie.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;
use tempfile::TempDir;

pub(crate) const PLAINTEXT: &str = "listeners=PLAINTEXT://127.0.0.1:0\n";
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);

pub(crate) struct Broker {
    process: Child,
    pub(crate) directory: TempDir,
    /// What `serve` printed when it was ready.
    pub(crate) panel: Value,
}

/// Runs `klamm` in a directory, with this on its standard input.
pub(crate) fn run(directory: &Path, line: &str, input: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_klamm"));
    command.args(line.split_whitespace()).current_dir(directory);
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it runs");
    child.stdin.take().expect("piped").write_all(input.as_bytes()).expect("it reads");
    child.wait_with_output().expect("it ends")
}

/// A directory with `certificates/`, an empty `client.properties`, and a `server.properties` that ends with these lines.
pub(crate) fn configure(lines: &str) -> TempDir {
    let directory = TempDir::new().expect("a directory");
    let base = "log.dirs=data\nklamm.log.file=log\nklamm.http.listener=127.0.0.1:0\ngroup.initial.rebalance.delay.ms=0\n\
                offsets.topic.num.partitions=2\ntransaction.state.log.num.partitions=1\n";
    std::fs::write(directory.path().join("server.properties"), format!("{base}{lines}")).expect("a file");
    std::fs::write(directory.path().join("client.properties"), "").expect("a file");
    if lines.contains("certificates/") {
        assert!(run(directory.path(), "storage certificates", "").status.success());
    }
    directory
}

impl Broker {
    pub(crate) fn start(lines: &str) -> Self {
        Self::start_with(lines, &[], &[])
    }

    /// With further arguments of `serve`, and environment variables.
    pub(crate) fn start_with(lines: &str, arguments: &[&str], variables: &[(&str, &str)]) -> Self {
        let directory = configure(lines);
        let mut command = Command::new(env!("CARGO_BIN_EXE_klamm"));
        command.args(["serve", "--config", "server.properties", "-o", "json"]).current_dir(directory.path());
        command.args(arguments).envs(variables.iter().copied());
        let mut process = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn().expect("it runs");
        let mut line = String::new();
        BufReader::new(process.stdout.as_mut().expect("piped")).read_line(&mut line).expect("it is ready");
        Self { process, directory, panel: serde_json::from_str(&line).expect("it starts") }
    }

    pub(crate) fn field(&self, name: &str) -> &str {
        self.panel[name].as_str().expect(name)
    }

    /// Runs a command against the broker, with `client.properties`. Returns its output.
    pub(crate) fn klamm(&self, line: &str, input: &str) -> String {
        let line =
            format!("{line} --bootstrap-server {} --command-config client.properties", self.field("address"));
        let output = run(self.directory.path(), &line, input);
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).expect("text")
    }

    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(self.directory.path().join("log")).expect("a log")
    }

    /// A visitor of `klamm.http.listener` who has not logged in.
    pub(crate) fn visitor(&self) -> Visitor {
        Visitor::of(self.field("http"))
    }

    /// A visitor who has logged in with the password `USER-secret`.
    pub(crate) fn log_in(&self, user: &str) -> Visitor {
        let mut visitor = self.visitor();
        let reply = visitor.post("/login", &[("user", user), ("password", &format!("{user}-secret"))]);
        assert_eq!(reply.status, 303, "{user}: {}", reply.text());
        visitor
    }

    /// The administrator after the first visit.
    pub(crate) fn first_visit(&self) -> Visitor {
        let mut visitor = self.visitor();
        let reply = visitor.post("/first", &FIRST);
        assert_eq!(reply.status, 303, "{}", reply.text());
        visitor
    }
}

pub(crate) const FIRST: [(&str, &str); 3] =
    [("user", "admin"), ("password", "admin-secret"), ("again", "admin-secret")];

impl Drop for Broker {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[derive(Clone)]
pub(crate) struct Visitor {
    address: String,
    pub(crate) headers: Vec<(&'static str, String)>,
}

pub(crate) struct Reply {
    pub(crate) status: u16,
    head: String,
    pub(crate) body: Vec<u8>,
}

impl Reply {
    pub(crate) fn parse(bytes: &[u8]) -> Self {
        let end = bytes.windows(4).position(|four| four == b"\r\n\r\n").expect("a response");
        let head = String::from_utf8_lossy(&bytes[..end]).into_owned();
        let mut reply =
            Self { status: head[9..12].parse().expect("a status"), head, body: bytes[end + 4..].to_vec() };
        if reply.header("transfer-encoding").is_some() {
            let (mut rest, mut size) = (&bytes[end + 4..], 1);
            reply.body.clear();
            while size > 0 {
                let line = rest.iter().position(|byte| *byte == b'\r').expect("the response is complete");
                size = usize::from_str_radix(std::str::from_utf8(&rest[..line]).expect("text"), 16)
                    .expect("a size");
                reply.body.extend(&rest[line + 2..][..size]);
                rest = &rest[line + size + 4..];
            }
        }
        reply
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }

    pub(crate) fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }
}

impl Visitor {
    pub(crate) fn of(address: &str) -> Self {
        Self { address: address.to_owned(), headers: vec![("Host", address.to_owned())] }
    }

    pub(crate) fn with(&self, name: &'static str, value: &str) -> Self {
        let mut other = self.clone();
        other.headers.retain(|(known, _)| *known != name);
        other.headers.push((name, value.to_owned()));
        other
    }

    pub(crate) fn request(&self, method: &str, path: &str, form: &[(&str, &str)]) -> String {
        let encoded = |text: &str| text.bytes().map(|byte| format!("%{byte:02X}")).collect::<String>();
        let body = form
            .iter()
            .map(|(name, value)| format!("{name}={}", encoded(value)))
            .collect::<Vec<_>>()
            .join("&");
        let headers: String =
            self.headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
        format!(
            "{method} {path} HTTP/1.1\r\n{headers}Connection: close\r\nContent-Type: application/x-www-form-urlencoded\r\n\
             Content-Length: {}\r\n\r\n{body}",
            body.len()
        )
    }

    fn send(&self, request: &str) -> Reply {
        let mut stream = TcpStream::connect(&self.address).expect("it listens");
        stream.set_read_timeout(Some(PATIENCE)).expect("a socket");
        stream.write_all(request.as_bytes()).expect("it reads");
        let mut bytes = Vec::new();
        stream.read_to_end(&mut bytes).expect("it responds");
        Reply::parse(&bytes)
    }

    pub(crate) fn get(&self, path: &str) -> Reply {
        self.send(&self.request("GET", path, &[]))
    }

    pub(crate) fn post(&mut self, path: &str, form: &[(&str, &str)]) -> Reply {
        let reply = self.send(&self.request("POST", path, form));
        if let Some((cookie, _)) = reply.header("set-cookie").and_then(|cookie| cookie.split_once(';')) {
            *self = self.with("Cookie", cookie);
        }
        reply
    }

    /// Posts a form with the session's token.
    pub(crate) fn submit(&mut self, path: &str, form: &[(&str, &str)]) -> Reply {
        let page = self.get("/topics").text();
        let token = between(&page, "name=\"token\" value=\"", "\"").expect("a form");
        self.post(path, &[form, &[("token", token)]].concat())
    }

    pub(crate) fn is_logged_in(&self) -> bool {
        self.get("/topics").text().contains("Log out")
    }
}

pub(crate) fn between<'a>(text: &'a str, start: &str, end: &str) -> Option<&'a str> {
    Some(text.split_once(start)?.1.split_once(end)?.0)
}

#[track_caller]
pub(crate) fn until(mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !holds() {
        assert!(Instant::now() < deadline, "the condition did not come true");
        std::thread::sleep(Duration::from_millis(100));
    }
}
