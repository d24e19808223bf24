//! The source database, and the script that changes its rows and its tables.

use std::collections::VecDeque;

use klamm_connect_api::{Call, Reply};
use klamm_service::CallError;
use klamm_sim_host::{Draw, Model, Origin};
use klamm_sim_postgres::schema::{Column, IDS_PER_TABLE, Table, Type};
use klamm_sim_postgres::{Action, Server, Write};

use super::mysql::MySql;
use super::{TABLES, types};
use crate::cdc::clients::{CLIENTS, SOURCE_HOST, random_action};

#[derive(Clone, Debug)]
pub(super) enum Step {
    Act(Action),
    /// The index of a table, its new definition, and MySQL's clause for the change.
    Alter(usize, Table, String),
}

#[derive(Debug)]
pub(super) struct Database {
    pub(super) server: Server,
    /// If there is one, it serves the connector in the place of PostgreSQL.
    pub(super) mysql: Option<MySql>,
    /// The first one waits for a lock of the connector.
    pub(super) waiting: VecDeque<Step>,
    /// How often it has broken its connections.
    pub(super) disturbances: u64,
}

impl Database {
    fn is_blocked(&self, step: &Step) -> bool {
        let altered = if let Step::Alter(index, ..) = step { Some(*index) } else { None };
        self.mysql
            .as_ref()
            .map_or(altered.is_some() && self.server.is_in_snapshot(), |mysql| mysql.blocks(altered))
    }

    fn act(&mut self, action: &Action) {
        let (committed, disturbs) =
            (self.server.log().transactions.len(), matches!(action, Action::Crash | Action::Interrupt));
        self.disturbances += u64::from(disturbs);
        self.server.act(action);

        let Some(mysql) = &mut self.mysql else { return };
        for transaction in &self.server.log().transactions[committed..] {
            mysql.binlog.transaction(transaction, self.server.schema());
        }
        match action {
            Action::Noise => mysql.binlog.statement("CREATE DATABASE IF NOT EXISTS other"),
            Action::Checkpoint | Action::Crash => mysql.binlog.rotate(),
            _ => {}
        }
        if disturbs {
            mysql.close_connections();
        }
    }

    fn alter(&mut self, index: usize, table: Table, clause: &str) {
        (0..CLIENTS).for_each(|client| self.act(&Action::Commit(client)));
        if let Some(mysql) = &mut self.mysql {
            mysql.binlog.statement(&format!("ALTER TABLE {} {clause}", table.name));
        }

        let mut tables = self.server.schema().current().to_vec();
        tables[index] = table;
        self.server.define(tables);
    }
}

impl Model for Database {
    type Call = Call;
    type Reply = Reply;

    fn execute(&mut self, _: &Origin, call: Call) -> Result<Reply, CallError> {
        self.waiting.extend(call.get::<Step>().cloned());
        while self.waiting.front().is_some_and(|step| !self.is_blocked(step)) {
            match self.waiting.pop_front().expect("it has a front") {
                Step::Act(action) => self.act(&action),
                Step::Alter(index, table, clause) => self.alter(index, table, &clause),
            }
        }

        Ok(match &mut self.mysql {
            _ if call.get::<Step>().is_some() => Reply::new(()),
            Some(mysql) => mysql.execute(&self.server, &call).unwrap_or_else(Reply::new),
            None => self.server.execute(&call).expect("there is no other server"),
        })
    }
}

/// The database at the start, and the steps with their times. The values that they write are unique, and grow.
pub(super) fn plan(
    draw: &mut Draw,
    duration_ms: u32,
    is_mysql: bool,
    needs_gtids: bool,
) -> (Database, Vec<(u32, Step)>) {
    let mysql = is_mysql.then(|| MySql::new(draw.random.chance(500_000) || needs_gtids));
    let mut database =
        Database { server: Server::new(SOURCE_HOST), mysql, waiting: VecDeque::new(), disturbances: 0 };
    let ids = draw.records(4, 20);

    let mut column = |index: i32| Column {
        name: format!("c{index}"),
        kind: draw_type(draw, is_mysql),
        since: i32::MIN + index,
    };
    let mut tables = TABLES.map(|name| Table { name, columns: (0..5).map(&mut column).collect() });
    database.server.define(tables.to_vec());
    for first in (0..TABLES.len() as i32).map(|index| index * IDS_PER_TABLE) {
        database.act(&Action::Write(
            0,
            Write::Insert((first + 1..=first + ids as i32).map(|id| (id, -id)).collect()),
        ));
    }
    database.act(&Action::Commit(0));

    let (count, mut steps) = (draw.records(60, 160), Vec::new());
    for number in 1..=count {
        let (index, value) = (draw.random.index(TABLES.len()), 10 * number as i32);
        let step = if draw.random.chance(100_000) {
            let clause = alter(draw, &mut tables[index], value, is_mysql);
            Step::Alter(index, tables[index].clone(), clause)
        } else {
            Step::Act(random_action(draw, index as i32 * IDS_PER_TABLE, ids, value).unwrap_or(Action::Noise))
        };
        steps.push((duration_ms / count * number, step));
    }
    steps.extend(
        (0..CLIENTS)
            .map(Action::Commit)
            .chain([Action::Noise])
            .map(|action| (duration_ms, Step::Act(action))),
    );
    (database, steps)
}

fn draw_type(draw: &mut Draw, is_mysql: bool) -> &'static Type {
    draw.random.pick(if is_mysql { types::MYSQL } else { types::POSTGRES })
}

/// Changes a table, and returns MySQL's clause for that. Only MySQL can place a column before others.
fn alter(draw: &mut Draw, table: &mut Table, value: i32, is_mysql: bool) -> String {
    let (name, at) = (format!("c{value}"), draw.random.index(table.columns.len()));
    let (verb, column) = match draw.between(0, 3) {
        0 => {
            return format!(
                "RENAME COLUMN {} TO {name}",
                std::mem::replace(&mut table.columns[at].name, name.clone())
            );
        }
        1 if table.columns.len() > 1 => return format!("DROP COLUMN {}", table.columns.remove(at).name),
        2 if is_mysql => ("MODIFY", table.columns.remove(at)),
        _ => ("ADD", Column { name, kind: draw_type(draw, is_mysql), since: value }),
    };

    let at = if is_mysql { draw.random.index(table.columns.len() + 1) } else { table.columns.len() };
    let clause = format!(
        "{verb} COLUMN {} {} NULL AFTER `{}`",
        column.name,
        column.kind.name,
        table.column_names()[at + 1]
    );
    table.columns.insert(at, column);
    clause
}
