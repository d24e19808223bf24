//! Runs the cases of the model on a real server on this machine: `postgres-contract PORT PASSWORD`.
//!
//! It connects as `postgres` to the database `test`, which must have no tables. `net/interop/run --only postgres_cdc` starts it.

use std::collections::BTreeMap;
use std::process::ExitCode;

use klamm_connect_api::{Access, Call, Reply};
use klamm_connect_database::{Dialect, Rows, Session, SqlCall, Statement, Target, outcome};
use klamm_sim_postgres::contract::{CASES, NAME, Subject};
use klamm_sim_postgres::{Action, Write};
use tokio::runtime::{Builder, Runtime};

/// The client for statements outside transactions.
const ADMINISTRATOR: u8 = u8::MAX;

struct Real {
    target: Target,
    /// The sessions that have an open transaction, and the administrator's.
    sessions: BTreeMap<u8, Session>,
    runtime: Runtime,
}

impl Real {
    fn run(&mut self, client: u8, sql: &str) {
        let mut statements = vec![Statement::new(sql)];
        if !self.sessions.contains_key(&client) {
            let session = outcome(Ok(self.call(SqlCall::connect(&self.target).into())))
                .expect("the server accepts the user");
            self.sessions.insert(client, session);
            statements.splice(..0, (client != ADMINISTRATOR).then(|| Statement::new("BEGIN")));
        }
        let reply = self.call(SqlCall::Execute(self.sessions[&client].clone(), statements).into());
        outcome::<Vec<Rows>>(Ok(reply)).unwrap_or_else(|error| panic!("{sql}: {error}"));
    }

    fn end(&mut self, client: u8, sql: &str) {
        self.run(client, sql);
        self.sessions.remove(&client);
    }
}

impl Subject for Real {
    fn target(&self) -> Target {
        self.target.clone()
    }

    fn call(&mut self, call: Call) -> Reply {
        self.runtime.block_on(klamm_connectors::execute(call)).expect("the server is reachable")
    }

    fn act(&mut self, action: &Action) {
        match action {
            Action::Write(client, Write::Insert(rows)) => {
                let lines: String = rows.iter().map(|(id, value)| format!("echo {id},{value}; ")).collect();
                self.run(*client, &format!("COPY items FROM PROGRAM '{lines}' (FORMAT csv)"));
            }
            Action::Write(client, Write::Update(old, (id, value))) => {
                self.run(*client, &format!("UPDATE items SET id = {id}, value = {value} WHERE id = {old}"));
            }
            Action::Write(client, Write::Delete(id)) => {
                self.run(*client, &format!("DELETE FROM items WHERE id = {id}"))
            }
            Action::Commit(client) => self.end(*client, "COMMIT"),
            Action::RollBack(client) => self.end(*client, "ROLLBACK"),
            Action::Noise | Action::Checkpoint => self.run(ADMINISTRATOR, "CHECKPOINT"),
            Action::DropSlot => {
                self.run(
                    ADMINISTRATOR,
                    "SELECT pg_terminate_backend(active_pid, 60000) FROM pg_replication_slots",
                );
                self.run(
                    ADMINISTRATOR,
                    "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots",
                );
            }
            Action::CreateSlot => self.run(
                ADMINISTRATOR,
                &format!("SELECT pg_create_logical_replication_slot('{NAME}', 'pgoutput')"),
            ),
            Action::Crash | Action::Interrupt => unreachable!("no case has it"),
        }
    }
}

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (Some(Ok(port)), Some(password)) = (arguments.first().map(|port| port.parse()), arguments.get(1))
    else {
        eprintln!("usage: postgres-contract PORT PASSWORD");
        return ExitCode::FAILURE;
    };
    let mut target = Target::new(Dialect::Postgres, "127.0.0.1", &Access::default());
    (target.port, target.database) = (port, "test".into());
    target
        .set_properties([("user", "postgres"), ("password", password.as_str())])
        .expect("the properties are known");
    let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime");
    let mut real = Real { target, sessions: BTreeMap::new(), runtime };
    for (name, case) in CASES {
        eprintln!("{name}");
        real.run(ADMINISTRATOR, "CREATE TABLE items (id integer PRIMARY KEY, value integer)");
        case(&mut real);
        real.act(&Action::DropSlot);
        real.run(ADMINISTRATOR, &format!("DROP PUBLICATION {NAME}; DROP TABLE items"));
    }
    println!("{} cases", CASES.len());
    ExitCode::SUCCESS
}
