//! From a new connection to a publication, a slot and an offset.

use klamm_connect_api::{Cx, Error};
use klamm_connect_database::{Param, Rows, Session, SqlCall, SqlErrorKind, Statement, outcome};
use klamm_service::Event;
use klamm_wire::Str;

use super::Lsn;
use super::catalog::{Captured, DROP_SLOT, Inspection};
use super::context::{CallResult, Context, Database, Lane};
use super::offset::{Offset, Stage};
use super::plan::{self, Plan};
use super::replication::{Connection, CreatedSlot, ReplicationCall};
use super::requirements;

/// The call whose reply comes next.
#[derive(Clone, Debug)]
pub(super) enum Setup {
    Connect,
    Inspect(Session),
    /// The publication comes before the slot, because decoding sees the catalog as it was at each change.
    Publish(Database, Plan, String),
    DropSlot(Database, Plan),
    Replicate {
        database: Database,
        snapshots: bool,
    },
    CreateSlot {
        database: Database,
        snapshots: bool,
        connection: Connection,
    },
}

/// The snapshot of a new slot, and the connection that keeps it available.
pub(super) type Exported = (Str, Connection);

pub(super) enum Progress {
    Waiting(Setup),
    /// The context has the offset, whose stage says whether a snapshot comes first.
    Ready(Database, Option<Exported>),
}

impl Setup {
    pub(super) fn start(cx: &mut Cx<'_>, context: &mut Context) -> Self {
        context.calls.start(cx, Lane::Control, SqlCall::connect(&context.settings.target));
        Self::Connect
    }

    pub(super) fn on_reply(
        self,
        cx: &mut Cx<'_>,
        context: &mut Context,
        reply: CallResult,
    ) -> Result<Progress, Error> {
        let settings = context.settings.clone();
        Ok(match self {
            Self::Connect => {
                let session: Session = outcome(reply)?;
                context.calls.execute(cx, &session, Inspection::queries(&settings));
                Progress::Waiting(Self::Inspect(session))
            }
            Self::Inspect(session) => on_inspected(
                cx,
                context,
                session,
                &Inspection::parse(&settings, &outcome::<Vec<Rows>>(reply)?)?,
            )?,
            Self::Publish(database, plan, statement) => {
                outcome::<Vec<Rows>>(reply)
                    .map_err(|error| requirements::publication_failure(&statement, error))?;
                follow(cx, context, database, plan)
            }
            Self::DropSlot(database, plan) => {
                outcome::<Vec<Rows>>(reply)?;
                follow(cx, context, database, plan)
            }
            Self::Replicate { database, snapshots } => {
                let connection: Connection =
                    outcome(reply).map_err(|error| requirements::replication_failure(&settings, error))?;
                let has_failover = settings.is_on("slot.failover") && database.server.major_version >= 17;
                let call = ReplicationCall::CreateSlot {
                    connection: connection.clone(),
                    slot: settings.slot.clone(),
                    has_failover,
                };
                context.calls.start(cx, Lane::Control, call);
                Progress::Waiting(Self::CreateSlot { database, snapshots, connection })
            }
            Self::CreateSlot { database, snapshots, connection } => {
                let created: CreatedSlot = outcome(reply).map_err(|error| match error.kind {
                    // An attempt whose reply was lost has created it.
                    SqlErrorKind::Definition => Error::retriable(error),
                    _ => error.into(),
                })?;
                let event = Event::info("created a replication slot").with("slot", settings.slot.clone());
                context.observe(cx, event.with("lsn", created.consistent_point.to_string()));
                begin(cx, context, created.consistent_point, snapshots);
                Progress::Ready(database, Some((created.snapshot, connection)))
            }
        })
    }
}

fn on_inspected(
    cx: &mut Cx<'_>,
    context: &mut Context,
    session: Session,
    inspection: &Inspection,
) -> Result<Progress, Error> {
    let (settings, server) = (context.settings.clone(), inspection.server);
    let database = Database { session, server };
    if !settings.streams() {
        return Ok(follow(cx, context, database, Plan::Begin { from: server.log_end, snapshots: true }));
    }
    requirements::check_server(&settings, inspection)?;
    let plan = plan::choose(
        &settings,
        context.offset.as_ref(),
        inspection.slot.as_ref(),
        server.log_end,
        context.flaw,
    )?;
    if matches!(plan, Plan::Create { snapshots: true, .. }) {
        // A task that is going to fail should not leave a slot that retains WAL.
        requirements::snapshot_tables(&settings, &inspection.tables.captured)?;
    }
    let Some(statement) = requirements::publication_change(&settings, inspection)? else {
        warn_of_unpublished(cx, context, inspection);
        return Ok(follow(cx, context, database, plan));
    };
    context.calls.execute(cx, &database.session, [Statement::new(&*statement)]);
    Ok(Progress::Waiting(Setup::Publish(database, plan, statement)))
}

fn warn_of_unpublished(cx: &mut Cx<'_>, context: &Context, inspection: &Inspection) {
    let has_own_changes = |table: &&Captured| match inspection.tables.is_published_via_root {
        true => table.parent.is_none(),
        false => !table.is_partitioned,
    };
    let mut tables =
        inspection.tables.captured.iter().filter(has_own_changes).filter(|table| !table.is_published);
    if let Some(first) = tables.next() {
        let event = Event::warn("the publication lacks captured tables, so their changes are not delivered");
        let event = event
            .with("publication", context.settings.publication.clone())
            .with("first", first.id.to_string());
        context.observe(cx, event.with("tables", 1 + tables.count()));
    }
}

fn follow(cx: &mut Cx<'_>, context: &mut Context, database: Database, plan: Plan) -> Progress {
    match plan {
        Plan::Create { replaces: true, snapshots } => {
            let drop = Statement::with(DROP_SLOT, vec![Param::Text(context.settings.slot.clone())]);
            context.calls.execute(cx, &database.session, [drop]);
            Progress::Waiting(Setup::DropSlot(database, Plan::Create { replaces: false, snapshots }))
        }
        Plan::Create { replaces: false, snapshots } => {
            context.calls.start(
                cx,
                Lane::Control,
                ReplicationCall::Connect(Box::new(context.settings.target.clone())),
            );
            Progress::Waiting(Setup::Replicate { database, snapshots })
        }
        Plan::Begin { from, snapshots } => {
            begin(cx, context, from, snapshots);
            Progress::Ready(database, None)
        }
        Plan::Resume => {
            // With `snapshot.mode=no_data`, an unfinished snapshot is abandoned.
            let offset = context.offset();
            if offset.stage == Stage::SnapshotRunning {
                offset.stage = Stage::Streaming;
            }
            Progress::Ready(database, None)
        }
    }
}

/// Replaces the offset. What was committed before says nothing about the changes from here on.
fn begin(cx: &Cx<'_>, context: &mut Context, from: Lsn, snapshots: bool) {
    let stage = if snapshots { Stage::SnapshotRunning } else { Stage::Streaming };
    context.offset = Some(Offset::at(stage, from, cx.now.wall_ms.saturating_mul(1000)));
    (context.is_offset_due, context.committed) = (true, Lsn(0));
}
