//! Share sessions: what a member fetches from this broker, said once.
//!
//! A session belongs to a member of a group and lives as long as the connection it was begun on: when that is closed, what
//! the member holds is given to others at once. Its other requests may come on any connection: there are clients that
//! fetch on one and acknowledge on another.
//!
//! A member that lost its connection opens another one and begins anew there, and what it had sent on the old one may arrive
//! later. So a session never goes back to an older connection: the end of that one would take from the member what it holds.
//!
//! Source: KIP-932. Kafka: `ShareSessionCache`, `ShareSession`.

use alloc::vec::Vec;

use klamm_wire::{ErrorCode, Str};

use crate::edge::ConnId;
use crate::sorted::{SortedMap, SortedSet};
use crate::types::TopicIdPartition;

/// The epoch of a request that begins a session.
pub(crate) const BEGINS: i32 = 0;
/// The epoch of a request that ends one.
pub(crate) const ENDS: i32 = -1;

/// A member of a group.
pub(crate) type Member = (Str, Str);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Session {
    /// That the next request names.
    epoch: i32,
    /// The newest one it was begun on.
    connection: ConnId,
    /// In the order in which they are looked at.
    partitions: Vec<TopicIdPartition>,
}

/// Every session of this broker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct ShareSessions {
    sessions: SortedMap<Member, Session>,
    by_connection: SortedSet<(ConnId, Member)>,
}

impl ShareSessions {
    /// Takes a request into its session. The epoch that ends it is checked, and [`ShareSessions::end`] is for later.
    ///
    /// # Errors
    /// `SHARE_SESSION_NOT_FOUND`, `INVALID_SHARE_SESSION_EPOCH`: the member begins a new one.
    /// `SHARE_SESSION_LIMIT_REACHED`: it tries again later.
    pub(crate) fn take_in(
        &mut self,
        member: &Member,
        epoch: i32,
        connection: ConnId,
        sessions_max: u32,
    ) -> Result<(), ErrorCode> {
        if epoch == BEGINS {
            let known = self.sessions.get(member).map(|session| session.connection);
            let has_room = self.sessions.len() < usize::try_from(sessions_max).unwrap_or(usize::MAX);
            if !has_room && known.is_none() {
                return Err(ErrorCode::SHARE_SESSION_LIMIT_REACHED);
            }
            self.end(member);
            let connection = known.map_or(connection, |known| known.max(connection));
            let session = Session { epoch: 1, connection, partitions: Vec::new() };
            self.sessions.insert(member.clone(), session);
            self.by_connection.insert((connection, member.clone()));
            return Ok(());
        }
        let session = self.sessions.get_mut(member).ok_or(ErrorCode::SHARE_SESSION_NOT_FOUND)?;
        if epoch == ENDS {
            return Ok(());
        }
        if session.epoch != epoch {
            return Err(ErrorCode::INVALID_SHARE_SESSION_EPOCH);
        }
        session.epoch = if epoch == i32::MAX { 1 } else { epoch + 1 };
        Ok(())
    }

    /// Changes what the member fetches, and says what that is. The next time it begins with another partition.
    pub(crate) fn update(
        &mut self,
        member: &Member,
        added: impl Iterator<Item = TopicIdPartition>,
        forgotten: &SortedSet<TopicIdPartition>,
    ) -> Vec<TopicIdPartition> {
        let Some(session) = self.sessions.get_mut(member) else { return Vec::new() };
        let partitions = &mut session.partitions;
        for partition in added {
            if !partitions.contains(&partition) {
                partitions.push(partition);
            }
        }
        // Last: what is only decided about stands among the others, and here.
        partitions.retain(|partition| !forgotten.contains(partition));
        let wanted = partitions.clone();
        if !partitions.is_empty() {
            partitions.rotate_left(1);
        }
        wanted
    }

    /// The session is over, if there is one.
    pub(crate) fn end(&mut self, member: &Member) {
        if let Some(session) = self.sessions.remove(member) {
            self.by_connection.remove(&(session.connection, member.clone()));
        }
    }

    /// Whose sessions were on a connection.
    pub(crate) fn on_connection(&self, connection: ConnId) -> Vec<Member> {
        let first = (connection, (Str::default(), Str::default()));
        let here = self.by_connection.range(first..).take_while(|(other, _)| *other == connection);
        here.map(|(_, member)| member.clone()).collect()
    }

    /// Whether any member of a group has a session.
    pub(crate) fn has_group(&self, group: &Str) -> bool {
        let next = self.sessions.range((group.clone(), Str::default())..).next();
        next.is_some_and(|((other, _), _)| other == group)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn begun_on(connection: ConnId) -> (ShareSessions, Member) {
        let member = ("group".into(), "member".into());
        let mut sessions = ShareSessions::default();
        assert_eq!(sessions.take_in(&member, BEGINS, connection, 10), Ok(()));
        (sessions, member)
    }

    /// Goal: a client fetches on one connection and acknowledges on another, whichever it opened first; only the end of the one
    /// that it fetches on ends the session. Source: franz-go.
    #[test]
    fn a_session_is_spoken_of_on_any_connection() {
        let (older, newer) = (ConnId(1), ConnId(2));
        for (fetches, decides) in [(older, newer), (newer, older)] {
            let (mut sessions, member) = begun_on(fetches);
            for (epoch, connection) in [(1, decides), (2, fetches), (3, decides), (ENDS, decides)] {
                assert_eq!(sessions.take_in(&member, epoch, connection, 10), Ok(()), "{epoch}");
            }
            assert!(sessions.on_connection(decides).is_empty());
            assert_eq!(sessions.on_connection(fetches), [member]);
        }
    }

    /// Goal: a member that has begun anew after a loss keeps what it holds, whatever comes late from before.
    #[test]
    fn a_session_does_not_go_back_to_an_older_connection() {
        let (old, new) = (ConnId(1), ConnId(2));
        let (mut sessions, member) = begun_on(old);
        for connection in [new, old] {
            assert_eq!(sessions.take_in(&member, BEGINS, connection, 10), Ok(()));
        }
        assert!(sessions.on_connection(old).is_empty(), "its end would take from the member what it holds");
        assert_eq!(sessions.on_connection(new), [member]);
    }

    #[test]
    fn there_are_so_many_sessions_and_no_more() {
        let (mut sessions, member) = begun_on(ConnId(1));
        let other = ("group".into(), "other".into());
        assert_eq!(
            sessions.take_in(&other, BEGINS, ConnId(1), 1),
            Err(ErrorCode::SHARE_SESSION_LIMIT_REACHED)
        );
        assert_eq!(sessions.take_in(&member, BEGINS, ConnId(1), 1), Ok(()), "it has one already");
    }
}
