//! The causal chain of one record: its write, its replication, its sync, its acknowledgement, the faults, and its loss.

use klamm_core::config::FlushPolicy;
use klamm_core::event::Event;
use klamm_core::types::{Offset, TopicPartition};
use klamm_reports::Nanos;
use klamm_sim::film::Message;
use klamm_sim::network::Host;
use klamm_wire::ApiKey;

use super::copies::{Copy, History, Removal};
use super::{Filmed, Step, events, isr_changes, names};

/// A chain has at most this many steps before its result.
const STEPS_MAX: usize = 10;

/// A change of the ISR can appear in the samples this much later than the commit that it allowed.
const SAMPLE_DELAY: Nanos = 20_000_000;

/// The kinds of steps, in the order in which they are shown when they have the same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Circumstance,
    Append,
    Replication,
    Sync,
    Commit,
    Acknowledgement,
    Read,
    Removal,
    Election,
    Failure,
}

/// A step whose subject can grow: `n1` and `n2` that did the same share one sentence.
#[derive(Debug)]
struct Link {
    time: Nanos,
    kind: Kind,
    nodes: Vec<usize>,
    /// The predicate; the whole sentence if there are no nodes.
    text: String,
}

impl Link {
    fn new(time: Nanos, kind: Kind, node: usize, text: impl Into<String>) -> Self {
        Self { time, kind, nodes: vec![node], text: text.into() }
    }

    fn circumstance((time, text): Step) -> Self {
        Self { time, kind: Kind::Circumstance, nodes: Vec::new(), text }
    }
}

/// A record that is followed through a run.
pub(super) struct Record<'a> {
    run: Filmed<'a>,
    partition: &'a TopicPartition,
    offset: Offset,
    history: History,
    /// The copy of the leader that appended it.
    original: Copy,
    /// When its loss, or the violation, was found.
    until: Nanos,
}

impl<'a> Record<'a> {
    /// The record at an offset. If several were written there: the last one that was acknowledged, or else committed, or else written.
    pub(super) fn follow(
        run: Filmed<'a>,
        partition: &'a TopicPartition,
        offset: Offset,
        until: Nanos,
    ) -> Option<Self> {
        let history = History::of(run, partition, offset);
        let originals = history.copies.iter().filter(|copy| copy.is_original && copy.written <= until);
        let rank = |copy: &&Copy| {
            let arrived = responses(run, partition, offset, copy).filter_map(|response| response.arrived);
            let acknowledged = arrived.filter(|time| time.0 <= until).max();
            (acknowledged, copy.committed.is_some_and(|time| time <= until), copy.written)
        };
        let original = originals.max_by_key(rank)?.clone();
        Some(Self { run, partition, offset, history, original, until })
    }

    /// As in `offset 3 of t-0`.
    pub(super) fn name(&self) -> String {
        format!("offset {} of {}", self.offset, self.partition)
    }

    /// The flush policy and `min.insync.replicas` of its partition.
    pub(super) fn settings(&self) -> Option<(FlushPolicy, usize)> {
        let film = self.run.film;
        film.settings.get(film.partitions.iter().position(|name| name == self.partition)?).copied()
    }

    fn copies(&self) -> impl Iterator<Item = &Copy> + Clone {
        self.history.copies.iter().filter(|copy| copy.epoch == self.original.epoch)
    }

    /// The nodes that hold it at a time, and those of them that have synced it.
    fn holders(&self, time: Nanos) -> (Vec<usize>, Vec<usize>) {
        let nodes = |must_be_synced: bool| {
            let held = self.copies().filter(|copy| copy.is_held_at(time));
            let held = held.filter(|copy| !must_be_synced || copy.is_synced_at(time));
            let mut nodes: Vec<usize> = held.map(|copy| copy.node).collect();
            nodes.sort_unstable();
            nodes
        };
        (nodes(false), nodes(true))
    }

    fn commit(&self) -> Option<(Nanos, usize)> {
        self.copies()
            .filter_map(|copy| Some((copy.committed?, copy.node)))
            .min()
            .filter(|(time, _)| *time <= self.until)
    }

    /// If it was committed at this time: how many replicas held it then, and how many had synced it.
    pub(super) fn copies_when_committed_at(&self, time: Nanos) -> Option<(usize, usize)> {
        let (holders, synced) = self.holders(time);
        self.commit().filter(|(committed, _)| *committed == time).map(|_| (holders.len(), synced.len()))
    }

    /// Where it was at a time, as a sentence.
    fn whereabouts(&self, time: Nanos) -> String {
        let (holders, synced) = self.holders(time);
        let only = if holders.len() < self.history.replicas.len() { " only" } else { "" };
        match synced.len() {
            0 => format!("It was on {}{only}, and not synced to any disk.", names(&holders)),
            count if count == holders.len() => format!("It was synced on {}{only}.", names(&holders)),
            _ => format!("It was on {}{only}, and synced on {}.", names(&holders), names(&synced)),
        }
    }

    /// The elections that matter to it, and whether each leader had it. A leader without it may precede its write.
    fn elections(&self) -> impl Iterator<Item = (Nanos, usize, i32, bool)> {
        let later = self.history.elections.iter();
        let later = later.filter(|(time, _, epoch)| *epoch > self.original.epoch && *time <= self.until);
        later.map(|(time, node, epoch)| (*time, *node, *epoch, self.holders(*time).0.contains(node)))
    }

    /// Why it is lost, as a clause; `None` if its history shows no loss.
    pub(super) fn cause_of_loss(&self) -> Option<String> {
        let name = self.name();
        let leader = self.elections().filter(|(.., has_it)| !has_it).last().map(|(_, node, ..)| node);
        let removed = self.copies().filter(|copy| copy.removed.is_some_and(|(time, _)| time <= self.until));
        let copy = match leader {
            Some(leader) => removed.filter(|copy| copy.node == leader).last(),
            None if self.holders(self.until).0.is_empty() => removed.last(),
            None => return None,
        };
        let Some(Copy { node, synced, removed: Some((_, removal)), .. }) = copy else {
            return leader.map(|leader| format!("n{leader} became leader without having replicated {name}"));
        };
        let then = if leader.is_some() { ", and then became leader" } else { "" };
        let holders = self.holders(self.until).0;
        Some(match removal {
            Removal::Restart if leader.is_some() && !holders.is_empty() => {
                format!(
                    "n{node} lost {name} in a restart and became leader, although {} still had it",
                    names(&holders)
                )
            }
            Removal::Restart if synced.is_none() => {
                format!("n{node} lost power before it had synced {name} to disk")
            }
            Removal::Restart => format!("n{node} had synced {name}, but it was missing after a restart"),
            Removal::Truncated => format!("n{node} truncated {name} from its log{then}"),
            Removal::Deleted => format!("n{node} advanced its log start offset past {name}"),
        })
    }

    /// Its causal chain.
    pub(super) fn steps(&self) -> Vec<Step> {
        let mut links = self.write();
        links.extend(self.replication());
        links.extend(self.failures());
        let first_read = self.run.film.messages.iter().find(|message| {
            let is_read = message.api == ApiKey::Fetch && matches!(message.to, Host::Client(_));
            is_read
                && is_from(message, self.partition, self.offset, &self.original)
                && message.arrived.is_some_and(|time| time.0 <= self.until)
        });
        links.extend(first_read.map(|read| {
            let text = format!("served it to client {}.", self.client(read));
            Link::new(read.sent.0, Kind::Read, self.original.node, text)
        }));
        for (time, node, epoch, has_it) in self.elections() {
            let is_unclean = self.run.trace.lines().any(|line| match line.event.as_deref() {
                Some(Event::UncleanElection { partition, leader_epoch, is_last_known: false, .. }) => {
                    partition == self.partition && *leader_epoch == epoch
                }
                _ => false,
            });
            let how = if is_unclean { " by an unclean election" } else { "" };
            let with = if has_it { "with" } else { "without" };
            let text = format!("became leader in epoch {epoch}{how}, {with} the record.");
            links.push(Link::new(time, Kind::Election, node, text));
        }
        links.extend(self.shrunk_isr().map(Link::circumstance));
        links.extend(
            events::faults(self.run, self.original.written, self.until).into_iter().map(Link::circumstance),
        );
        chain(links)
    }

    /// Its append and its acknowledgements.
    fn write(&self) -> Vec<Link> {
        let Copy { node, epoch, written, .. } = self.original;
        let text = format!("appended {} as the leader in epoch {epoch}.", self.name());
        let mut links = vec![Link::new(written, Kind::Append, node, text)];
        let responses = responses(self.run, self.partition, self.offset, &self.original);
        for response in responses.filter(|response| response.sent.0 <= self.until).take(2) {
            let time = response.sent.0;
            let is_request = |request: &&Message| {
                request.api == ApiKey::Produce && request.from == response.to && request.sent <= response.sent
            };
            let request = self.run.film.messages.iter().rfind(is_request);
            let acks =
                request.and_then(|request| request.text.rfind(" (acks=").map(|at| &request.text[at..]));
            let detail = match response.arrived {
                // The run ended while the response was on its way.
                None if time == self.until => continue,
                None => "The response did not arrive.".to_owned(),
                _ if self.commit().is_some_and(|(committed, _)| committed <= time) => String::new(),
                _ => self.whereabouts(time),
            };
            let (client, acks) = (self.client(response), acks.unwrap_or_default());
            let text = format!("acknowledged offset {} to client {client}{acks}. {detail}", self.offset);
            links.push(Link::new(time, Kind::Acknowledgement, node, text.trim_end()));
        }
        links
    }

    /// What its replicas did with it, and other records at its offset.
    fn replication(&self) -> Vec<Link> {
        let mut links = Vec::new();
        let commit = self.commit();
        for copy in self.copies() {
            if !copy.is_original && copy.written <= self.until {
                links.push(Link::new(copy.written, Kind::Replication, copy.node, "replicated it."));
            }
            // The sentence about the commit names the earlier syncs.
            let is_news =
                |time: &Nanos| *time <= self.until && commit.is_none_or(|(committed, _)| *time > committed);
            if let Some(time) = copy.synced.filter(is_news) {
                links.push(Link::new(time, Kind::Sync, copy.node, "synced it to disk."));
            }
            if let Some((time, removal)) = copy.removed {
                let text = match removal {
                    Removal::Truncated => "truncated the log, which removed the record.",
                    Removal::Restart => "restarted, and the record was no longer in the log.",
                    Removal::Deleted => "advanced the log start offset past it.",
                };
                if time <= self.until || removal != Removal::Deleted {
                    links.push(Link::new(time, Kind::Removal, copy.node, text));
                }
            }
        }
        if let Some((time, node)) = commit {
            let text = format!("advanced the high watermark past it. {}", self.whereabouts(time));
            links.push(Link::new(time, Kind::Commit, node, text));
        }
        let others =
            self.history.copies.iter().filter(|copy| copy.is_original && copy.epoch != self.original.epoch);
        for other in others.filter(|copy| {
            copy.written <= self.until && copy.is_held_at(self.original.written.max(copy.written))
        }) {
            let text =
                format!("appended a different record at offset {} in epoch {}.", self.offset, other.epoch);
            links.push(Link::new(other.written, Kind::Append, other.node, text));
        }
        links
    }

    /// Crashes and power losses of its replicas while it existed.
    fn failures(&self) -> Vec<Link> {
        let lines =
            self.run.trace.lines().filter(|line| (self.original.written..=self.until).contains(&line.time.0));
        let link = |line: &klamm_sim::trace::Line| {
            let (time, node) = (line.time.0, line.node.filter(|node| self.history.replicas.contains(node))?);
            let (holders, synced) = self.holders(time);
            let is_unsynced = holders.contains(&node) && !synced.contains(&node);
            let text = match line.text.split(':').next()? {
                "loses power" if is_unsynced => "lost power before syncing it.",
                "loses power" if line.text.contains(", 0 directory changes") => "lost power.",
                "loses power" => "lost power, which rolled back unsynced directory changes.",
                "is killed" => "crashed.",
                "halts" => "shut down.",
                _ => return None,
            };
            Some(Link::new(time, Kind::Failure, node, text))
        };
        lines.filter_map(link).collect()
    }

    /// The last time that followers left the ISR of its leader, unless they were back before it was written.
    fn shrunk_isr(&self) -> Option<Step> {
        let mut changes = isr_changes(self.run.film, self.partition);
        changes.retain(|(time, _)| *time <= self.until);
        let current = changes.iter().rposition(|(time, _)| *time <= self.original.written).unwrap_or(0);
        let is_shrink = |pair: &&[(Nanos, Vec<usize>)]| {
            pair[1].1.len() < pair[0].1.len() && pair[1].1.contains(&self.original.node)
        };
        let [(_, before), (time, isr)] = changes[current.saturating_sub(1)..].windows(2).rfind(is_shrink)?
        else {
            return None;
        };
        let commit = self.commit().map(|(commit, _)| commit);
        let time = commit.filter(|commit| (*commit..commit + SAMPLE_DELAY).contains(time)).unwrap_or(*time);
        Some((time, format!("The ISR shrank from {} to {}.", names(before), names(isr))))
    }

    fn client(&self, message: &Message) -> &str {
        let Host::Client(client) = message.to else { return "" };
        self.run.film.clients.get(client).map_or("", String::as_str)
    }
}

/// The writes of several records, and the faults between them: the chain of a duplicate or of a reordering.
pub(super) fn writes(records: &[Record<'_>]) -> Vec<Step> {
    let (Some(first), Some(last)) = (records.first(), records.last()) else { return Vec::new() };
    let mut links: Vec<Link> = records.iter().flat_map(Record::write).collect();
    let (from, to) = (first.original.written, last.original.written);
    links.extend(first.failures().into_iter().filter(|link| link.time <= to));
    links.extend(events::faults(first.run, from, to).into_iter().map(Link::circumstance));
    let is_request = |message: &&Message| {
        let is_near = (from..=to).contains(&message.sent.0) && message.to == Host::Node(last.original.node);
        let is_about = message.touches.iter().any(|touch| touch.partition == *last.partition);
        is_near
            && is_about
            && message.api == ApiKey::Produce
            && message.arrived.is_some_and(|time| time.0 <= to)
    };
    let acknowledgement = responses(first.run, first.partition, first.offset, &first.original).next();
    let producer = acknowledgement.map(|response| (response.to, first.client(response)));
    if let Some((host, name)) = producer {
        let request = first.run.film.messages.iter().filter(is_request).rfind(|request| request.from == host);
        let step = request.map(|request| {
            (request.sent.0, format!("Client {name} sent another request: {}.", request.text))
        });
        links.extend(step.map(Link::circumstance));
    }
    chain(links)
}

/// Whether a node sent a message about an offset while it held this copy there.
fn is_from(message: &Message, partition: &TopicPartition, offset: Offset, copy: &Copy) -> bool {
    let carries = message.touches.iter().any(|touch| {
        touch.partition == *partition && touch.records.is_some_and(|(from, to)| (from..to).contains(&offset))
    });
    carries && message.from == Host::Node(copy.node) && copy.is_held_at(message.sent.0)
}

/// The Produce responses that acknowledge a copy.
fn responses<'a>(
    run: Filmed<'a>,
    partition: &TopicPartition,
    offset: Offset,
    copy: &Copy,
) -> impl Iterator<Item = &'a Message> {
    let produced =
        run.film.messages.iter().filter(|message| message.api == ApiKey::Produce && message.is_answer);
    produced.filter(move |message| is_from(message, partition, offset, copy))
}

/// Sorts links, joins those that say the same of several nodes, and drops the least important if there are too many.
fn chain(mut links: Vec<Link>) -> Vec<Step> {
    links.sort_by_key(|link| (link.time, link.kind));
    let mut joined: Vec<Link> = Vec::new();
    for link in links {
        let is_routine = |kind: Kind| matches!(kind, Kind::Replication | Kind::Sync);
        let is_near =
            |other: &&mut Link| other.kind == link.kind || is_routine(other.kind) && is_routine(link.kind);
        match joined.iter_mut().rev().take_while(is_near).find(|other| other.text == link.text) {
            Some(same) => same.nodes.extend(link.nodes),
            None => joined.push(link),
        }
    }
    // Of each kind, the earliest go first: the latest are the closest to the result.
    for kind in [
        Kind::Read,
        Kind::Sync,
        Kind::Circumstance,
        Kind::Replication,
        Kind::Election,
        Kind::Failure,
        Kind::Removal,
    ] {
        let kept = if matches!(kind, Kind::Read | Kind::Sync) { 0 } else { 1 };
        let mut spare = joined.iter().filter(|link| link.kind == kind).count().saturating_sub(kept);
        spare = spare.min(joined.len().saturating_sub(STEPS_MAX));
        joined.retain(|link| {
            let goes = link.kind == kind && spare > 0;
            spare -= usize::from(goes);
            !goes
        });
    }
    let step = |mut link: Link| {
        link.nodes.sort_unstable();
        link.nodes.dedup();
        (
            link.time,
            if link.nodes.is_empty() { link.text } else { format!("{} {}", names(&link.nodes), link.text) },
        )
    };
    joined.into_iter().map(step).collect()
}
