//! Inserts and their errors.

use std::collections::BTreeMap;

use bytes::Bytes;
use klamm_connect_api::remote::{Probe, ProbeStep, Tls, TlsMode};
use klamm_connect_api::{Access, Call, Config, ConfigError, Cx, Error, Reply, SinkRecord, TaskId};
use klamm_connect_sinks::destination::{Destination, Limits, Trouble, Verdict, probed};
use klamm_connect_sinks::flaw::Flaw;
use klamm_connect_sinks::web::{self, Session};
use klamm_service::config::Typed as _;
use klamm_service::http::header::AUTHORIZATION;
use klamm_service::http::{HeaderMap, Method};
use klamm_service::{CallError, Str};

use crate::config::Settings;

pub(crate) const CODE_HEADER: &str = "x-clickhouse-exception-code";
/// The codes of errors that describe a row: it cannot be parsed, is out of range, or violates a constraint.
const DATA_ERRORS: &[u32] =
    &[6, 25, 26, 27, 38, 41, 53, 69, 70, 72, 117, 130, 131, 321, 349, 376, 407, 467, 469, 632, 675, 676, 691];
/// Too many queries or parts, a lack of memory or space, a read-only replica, a missing quorum, and Keeper.
const TRANSIENT_ERRORS: &[u32] = &[159, 202, 203, 209, 210, 241, 242, 243, 252, 285, 286, 319, 999];
/// The rest of the limit of a URL is for the token.
const URL_BYTES_MAX: usize = 32 << 10;

#[derive(Clone, Debug)]
pub(crate) struct Row {
    table: Str,
    /// Counted from the task's first row.
    number: u64,
    line: Bytes,
}

#[derive(Clone, Debug)]
pub(crate) struct ClickHouse {
    settings: Settings,
    session: Session,
    url: String,
    /// Tells this task's deduplication tokens from those of all others.
    run: u64,
    row_count: u64,
    /// The last row of an insert that is repeated. Only the same rows have the same token.
    repeated_until: Option<u64>,
    flaw: Option<Flaw>,
}

impl ClickHouse {
    pub(crate) fn open(config: &Config, access: &Access) -> Result<Self, ConfigError> {
        let settings = Settings::from_config(config)?;
        let tls = Tls::new(TlsMode::VerifyFull, access).with_prefixed(config, "klamm.");
        if !settings.has_tls
            && (!tls.properties.is_empty()
                || config.get("jdbcConnectionProperties").is_some_and(|value| !value.is_empty()))
        {
            return Err(ConfigError::new("ssl", "TLS is configured, so ssl must be true"));
        }

        let mut parameters = BTreeMap::from([
            ("date_time_input_format", "best_effort"),
            ("input_format_skip_unknown_fields", "1"),
        ]);
        parameters.extend(settings.server.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        // Without these, a success would not mean that the rows are stored.
        parameters.extend([
            ("wait_end_of_query", "1"),
            ("wait_for_async_insert", "1"),
            ("database", &settings.database),
        ]);
        let query: Vec<String> = parameters
            .iter()
            .map(|(name, value)| {
                format!("{}={}", web::encoded(name.as_bytes()), web::encoded(value.as_bytes()))
            })
            .collect();
        let url = format!(
            "{}://{}:{}/?{}",
            if settings.has_tls { "https" } else { "http" },
            settings.host,
            settings.port,
            query.join("&")
        );
        if url.len() > URL_BYTES_MAX || web::url("hostname", &url)?.port_u16() != Some(settings.port) {
            return Err(ConfigError::new(
                "hostname",
                "hostname must be only a host, and clickhouseSettings at most 32 KiB",
            ));
        }

        let session = Session::with_tls(tls, settings.timeout_seconds * 1000);
        Ok(Self { settings, session, url, run: 0, row_count: 0, repeated_until: None, flaw: None })
    }

    fn call(&self, parameters: &str, body: Vec<u8>) -> Call {
        let login = web::basic(
            &self.settings.user,
            self.settings.password.as_ref().map_or("", |password| password.reveal()),
        );
        let url = format!("{}{parameters}", self.url).parse().expect("the URL was checked");
        self.session.call(Method::POST, url, HeaderMap::from_iter([(AUTHORIZATION, login)]), body)
    }

    fn outcome(&mut self, reply: Result<Reply, CallError>) -> Result<(), Trouble> {
        let response = self.session.response(reply)?;
        let (code, reason) = (
            response.headers.get(CODE_HEADER).and_then(|code| code.to_str().ok()?.parse().ok()),
            web::describe(&response),
        );
        Err(match (code, response.status.as_u16()) {
            (None, 200) => return Ok(()),
            (Some(code), _) if DATA_ERRORS.contains(&code) => Trouble::Refused(Error::data(reason).into()),
            _ if reason.contains("max_partitions_per_insert_block") || response.status == 413 => {
                Trouble::TooLarge(reason)
            }
            (Some(code), _) if TRANSIENT_ERRORS.contains(&code) => Trouble::unavailable(reason),
            (_, 408 | 500..) => Trouble::Failed(reason, None),
            _ => Trouble::Fatal(reason),
        })
    }
}

impl Destination for ClickHouse {
    type Item = Row;

    fn limits(&self) -> Limits {
        let Settings { batch_rows, linger_ms, retries, .. } = self.settings;
        Limits { batch_records: batch_rows, batch_bytes: 16 << 20, linger_ms, retries, backoff_ms: 100 }
    }

    fn start(&mut self, cx: &mut Cx<'_>, _: &TaskId, flaw: Option<Flaw>) {
        (self.run, self.flaw) = (cx.rng.bits(), flaw);
    }

    fn encode(&mut self, consumed: &SinkRecord) -> Result<(Row, usize), Verdict> {
        let record = &consumed.record;
        if record.value.value.is_null() {
            return Err(Verdict::Skipped(Error::data("A tombstone has no row")));
        }
        let line = Bytes::from(crate::row::line(&record.value)?);
        let table = self
            .settings
            .tables
            .get(&*record.topic)
            .map_or_else(|| record.topic.clone(), |table| table.as_str().into());
        self.row_count += 1;
        Ok((Row { table, number: self.row_count, line: line.clone() }, line.len()))
    }

    fn request(&mut self, rows: &[Row]) -> (Call, usize) {
        let (first, is_flawed) = (&rows[0], Flaw::TokenOfFirstRecord.is_on(self.flaw));
        let last = self.repeated_until.filter(|last| *last >= first.number && !is_flawed).unwrap_or(u64::MAX);
        let rows =
            &rows[..rows.iter().take_while(|row| row.table == first.table && row.number <= last).count()];

        let mut body = format!(
            "INSERT INTO `{}` FORMAT JSONEachRow\n",
            first.table.replace('\\', "\\\\").replace('`', "\\`")
        )
        .into_bytes();
        rows.iter().for_each(|row| body.extend_from_slice(&row.line));
        let end = if is_flawed { 0 } else { rows[rows.len() - 1].number };
        (
            self.call(&format!("&insert_deduplication_token={:x}-{}-{end}", self.run, first.number), body),
            rows.len(),
        )
    }

    fn response(&mut self, rows: &[Row], reply: Result<Reply, CallError>) -> Result<Vec<Verdict>, Trouble> {
        self.repeated_until = rows.last().map(|row| row.number);
        self.outcome(reply).map(|()| vec![Verdict::Done; rows.len()])
    }
}

impl Probe for ClickHouse {
    fn step(&mut self, reply: Option<Result<Reply, CallError>>) -> ProbeStep {
        match reply {
            None => ProbeStep::Call(self.call("", b"SELECT 1".into())),
            Some(reply) => probed("hostname", self.outcome(reply)),
        }
    }
}
