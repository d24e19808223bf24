//! Replication connections.

use klamm_connect_api::Reply;
use klamm_connect_cdc::postgres::Lsn;
use klamm_connect_cdc::postgres::replication::{Batch, Connection, CreatedSlot, ReplicationCall, Status};
use klamm_connect_database::SqlError;

use crate::pgoutput;
use crate::server::{Server, id_of};

impl Server {
    pub(crate) fn execute_replication(&mut self, call: &ReplicationCall) -> Result<Reply, SqlError> {
        let id = |connection: &Connection| {
            id_of(&connection.0).expect("only this model makes replication connections")
        };
        Ok(match call {
            ReplicationCall::Connect(_) => Reply::new(Connection(self.connect())),
            ReplicationCall::CreateSlot { connection, .. } => {
                self.backend(id(connection))?;
                let (consistent_point, rows) = (self.create_slot()?, self.log.rows.clone());
                self.backend(id(connection))?.snapshot = Some(rows.into_iter().collect());
                Reply::new(CreatedSlot { consistent_point, snapshot: id(connection).to_string().into() })
            }
            ReplicationCall::Start { connection, from, .. } => {
                self.start(id(connection), *from).map(Reply::new)?
            }
            ReplicationCall::Read(connection) => Reply::new(self.read(id(connection))?),
            ReplicationCall::Report(connection, status) => {
                self.report(id(connection), *status).map(Reply::new)?
            }
            ReplicationCall::Close(connection, status) => {
                _ = self.report(id(connection), *status);
                self.backends.remove(&id(connection));
                Reply::new(())
            }
            other => panic!("the model does not know the call {other:?}"),
        })
    }

    fn start(&mut self, id: u64, from: Lsn) -> Result<(), SqlError> {
        self.backend(id)?;
        if self.holder().is_some() {
            return Err(SqlError::postgres("55006", "the replication slot is active"));
        }
        let slot = self
            .slot
            .as_mut()
            .ok_or_else(|| SqlError::postgres("42704", "the replication slot does not exist"))?;
        slot.holder = Some(id);
        let position = from.max(slot.confirmed);
        self.backend(id)?.position = Some(position);
        Ok(())
    }

    fn read(&mut self, id: u64) -> Result<Batch, SqlError> {
        assert!(self.has_publication, "the publication is created before streaming");
        let (count, has_keepalive) = (self.some(6), self.some(7) == 1);
        self.backend(id)?;
        let backend = self.backends.get_mut(&id).expect("it has just been found");
        let position = backend.position.as_mut().expect("streaming has started");
        while backend.unsent.len() < count {
            let Some(next) = self.log.transactions.iter().find(|it| it.commit >= *position) else {
                *position = self.log.end.max(*position);
                backend.unsent.push_back(pgoutput::keepalive(self.log.end));
                break;
            };
            backend.unsent.extend(has_keepalive.then(|| pgoutput::keepalive(next.commit)));
            backend.unsent.extend(pgoutput::transaction(next, &self.schema, &mut backend.described));
            *position = next.end;
        }
        let batch = Batch(backend.unsent.drain(..count.min(backend.unsent.len())).collect());
        if backend.unsent.len() > 2 && std::mem::take(&mut self.interrupts) {
            self.backends.remove(&id);
        }
        Ok(batch)
    }

    fn report(&mut self, id: u64, status: Status) -> Result<(), SqlError> {
        self.backend(id)?;
        let slot = self.slot.as_mut().expect("a slot is not dropped while a connection holds it");
        if status.confirmed > slot.confirmed {
            slot.confirmed = status.confirmed;
            self.advanced_to = self.advanced_to.max(status.confirmed);
        }
        Ok(())
    }
}
