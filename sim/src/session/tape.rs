//! What is written down while a world is played, so that one can come back to any of its events.
//!
//! Between two events only whoever plays the world (a script, the phases of a run) touches it. So copies are kept where that has
//! happened, and others spread out over the rest: every state is the nearest copy before it and a few events more.

use std::collections::VecDeque;

use bytes::Bytes;
use klamm_core::disk::{DiskOp, DiskStep, LogOp, Owner};
use klamm_core::sorted::SortedMap;

use super::sight;
use super::story::{Story, host_name};
use super::strike::Strike;
use crate::clients::record::{RecordId, decode};
use crate::clock::Time;
use crate::network::{Direction, Host, NodeId, Packet};
use crate::replicas::Entry;
use crate::trace::{Detail, Line, Trace};
use crate::world::World;

/// Events between two copies at first.
const FIRST_INTERVAL: u64 = if cfg!(test) { 32 } else { 256 };
/// With more copies than this that are only there for speed, every second one goes and the next ones lie twice as far apart.
const SPREAD_MAX: usize = 96;
/// Lines that are kept of a run.
const REMARKS_MAX: usize = 50_000;

/// Something that was told while a world was played.
#[derive(Clone, Debug)]
pub struct Remark {
    /// After this event.
    pub event: u64,
    /// When.
    pub time: Time,
    /// To whom it has happened; `None` for the whole world.
    pub node: Option<NodeId>,
    /// Of which partition, if it is about a replica.
    pub partition: Option<String>,
    /// What.
    pub text: String,
}

/// An event after which the world looks different from before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sight {
    /// Which.
    pub event: u64,
    /// When.
    pub time: Time,
}

/// What a batch holds, for whoever looks at a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Content {
    Records(Vec<RecordId>),
    /// The end of a transaction.
    Marker {
        is_commit: bool,
    },
}

/// When something is done by hand.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum When {
    /// After this event.
    Event(u64),
    /// After whatever happens up to this time.
    Time(Time),
    /// So many nanoseconds behind a moment that the script names.
    Moment(String, u64),
}

#[derive(Debug)]
struct Copy {
    world: World,
    /// Somebody has touched the world right before: without this copy, nobody comes back behind it.
    is_needed: bool,
}

/// A tape that runs along.
#[derive(Debug)]
pub(crate) struct Tape {
    copies: Vec<Copy>,
    interval: u64,
    next: u64,
    is_touched: bool,
    strikes: VecDeque<(When, Strike)>,
    /// What was done so far, and after which event.
    pub(crate) struck: Vec<(u64, Strike)>,
    /// When the goals of the script were reached, in their order.
    pub(crate) goals: Vec<Option<u64>>,
    /// Moments that the script has named, with their events.
    pub(crate) moments: Vec<(String, u64)>,
    moment_times: Vec<Time>,
    /// Somebody wants to come back.
    keeps_copies: bool,
    pub(super) sights: Vec<Sight>,
    pub(crate) remarks: Vec<Remark>,
    contents: SortedMap<u32, Content>,
    labels: SortedMap<RecordId, String>,
    /// The named records, in the order in which they were named.
    pub(super) named: Vec<RecordId>,
    /// The manual actions in words.
    pub(super) actions: Vec<String>,
    /// The steps with captions, if the page shows this run.
    pub(super) story: Option<Story>,
    /// What the world looked like.
    look: u64,
    /// Messages that say something, sent or arrived.
    messages: u64,
}

impl Tape {
    /// An empty tape, and what is to be done by hand after which event, in its order.
    pub(crate) fn new(strikes: &[(u64, Strike)]) -> Self {
        Self {
            copies: Vec::new(),
            interval: FIRST_INTERVAL,
            next: 0,
            is_touched: true,
            strikes: strikes.iter().map(|(event, strike)| (When::Event(*event), strike.clone())).collect(),
            struck: Vec::new(),
            goals: Vec::new(),
            moments: Vec::new(),
            moment_times: Vec::new(),
            keeps_copies: true,
            sights: Vec::new(),
            remarks: Vec::new(),
            contents: SortedMap::new(),
            labels: SortedMap::new(),
            named: Vec::new(),
            actions: Vec::new(),
            story: None,
            look: 0,
            messages: 0,
        }
    }

    /// One to which nobody comes back: it says what was reached.
    pub(crate) fn without_copies(strikes: Vec<(When, Strike)>) -> Self {
        Self { strikes: strikes.into(), keeps_copies: false, ..Self::new(&[]) }
    }

    fn is_due(&self, when: &When, world: &World) -> bool {
        match when {
            When::Event(event) => *event <= world.events(),
            When::Time(time) => *time <= world.now(),
            When::Moment(name, nanos) => {
                let found = self.moments.iter().zip(&self.moment_times).find(|((known, _), _)| known == name);
                found.is_some_and(|(_, time)| time.after_nanos(*nanos) <= world.now())
            }
        }
    }

    /// The newest copy that is no later than an event.
    pub(super) fn copy_before(&self, event: u64) -> Option<&World> {
        let behind = self.copies.partition_point(|copy| copy.world.events() <= event);
        behind.checked_sub(1).map(|place| &self.copies[place].world)
    }

    /// The copy at an event, if there is one, and whether somebody has touched the world there.
    #[cfg(test)]
    pub(super) fn copy_at(&self, event: u64) -> Option<(&World, bool)> {
        let copy = self.copies.iter().find(|copy| copy.world.events() == event)?;
        Some((&copy.world, copy.is_needed))
    }

    /// What a batch with this CRC holds.
    pub(super) fn content(&self, crc: u32) -> Option<&Content> {
        self.contents.get(&crc)
    }

    /// A record as the script calls it, or by its producer and number.
    pub(super) fn label(&self, id: RecordId) -> String {
        self.labels.get(&id).cloned().unwrap_or_else(|| format!("{}.{}", id.producer, id.number))
    }

    /// Whether the script or a manual action has named a record.
    pub(super) fn has_label(&self, id: RecordId) -> bool {
        self.labels.contains_key(&id)
    }

    /// The names of the first records of a batch, as its cells show them.
    pub(super) fn names(&self, crc: u32) -> Vec<String> {
        self.content(crc).map(|content| super::state::names(self, content)).unwrap_or_default()
    }

    /// The named records of a batch, for captions. Random runs have none.
    pub(super) fn script_names(&self, crc: u32) -> Vec<String> {
        match self.content(crc).filter(|_| !self.labels.is_empty()) {
            Some(Content::Records(ids)) => ids.iter().filter_map(|id| self.labels.get(id).cloned()).collect(),
            Some(Content::Marker { is_commit: true }) => vec!["the commit marker".to_owned()],
            Some(Content::Marker { is_commit: false }) => vec!["the abort marker".to_owned()],
            None => Vec::new(),
        }
    }

    /// A sentence with the names of records instead of their ids.
    pub(super) fn with_names(&self, sentence: &str) -> String {
        self.labels.iter().fold(sentence.to_owned(), |text, (id, label)| text.replace(&id.to_string(), label))
    }

    /// The story of a tape that a session has recorded.
    pub(super) fn story(&self) -> &Story {
        self.story.as_ref().expect("every tape of a session has one")
    }

    /// Names a record that was sent by hand: a capital letter that is free.
    pub(super) fn name_by_hand(&mut self, id: RecordId) -> String {
        let is_free = |label: &String| !self.labels.values().any(|known| known == label);
        let round = |round: u32| {
            let end = if round == 0 { String::new() } else { round.to_string() };
            ('A'..='Z').map(move |letter| format!("{letter}{end}"))
        };
        let label = (0..).flat_map(round).find(is_free).expect("there is always another number");
        self.labels.insert(id, label.clone());
        self.named.push(id);
        label
    }

    /// Notes what a batch holds, by its CRC.
    fn note_content(&mut self, batch: &[Bytes]) {
        let Some(crc) = Entry::parse_parts(batch).map(|entry| entry.crc) else { return };
        if !self.contents.contains_key(&crc)
            && let Some(content) = content_of(batch)
        {
            self.contents.insert(crc, content);
        }
    }

    /// Takes the new lines of the trace. Lines about dropped or held messages name clients as the picture does.
    fn take_lines(world: &mut World) -> Vec<Line> {
        let mut lines: Vec<Line> = world.trace.iter_mut().flat_map(Trace::take_lines).collect();
        let is_about_message = |line: &&mut Line| {
            line.text.starts_with("** ")
                && [" is dropped", " is held back"].iter().any(|end| line.text.ends_with(end))
        };
        for line in lines.iter_mut().filter(is_about_message) {
            let name = |word: &str| match word.strip_prefix('c').and_then(|number| number.parse().ok()) {
                Some(client) => host_name(world, Host::Client(client)),
                None => word.to_owned(),
            };
            line.text = line.text.split(' ').map(name).collect::<Vec<_>>().join(" ");
        }
        lines
    }

    /// Gives the story access to the rest of the tape.
    pub(super) fn with_story(&mut self, act: impl FnOnce(&mut Story, &Self)) {
        if let Some(mut story) = self.story.take() {
            act(&mut story, self);
            self.story = Some(story);
        }
    }

    /// Adds steps for the changes so far, before the script or a manual action changes more.
    fn look_between(&mut self, world: &mut World) {
        if self.story.is_some() {
            let lines = Self::take_lines(world);
            self.with_story(|story, tape| story.observe(world, tape, &lines, true));
            self.note(world.events(), lines.into_iter());
        }
    }

    fn note(&mut self, event: u64, lines: impl Iterator<Item = Line>) {
        for line in lines {
            self.messages += 1;
            if self.remarks.len() < REMARKS_MAX {
                let Line { time, node, state, text, .. } = line;
                let partition = state.map(|state| state.partition);
                self.remarks.push(Remark { event, time, node, partition, text });
            }
        }
    }

    /// Looks at what the last event has changed.
    fn look_at(&mut self, world: &mut World) {
        let event = world.events();
        let lines = Self::take_lines(world);
        let look = sight::look_of(world, self.messages + lines.len() as u64);
        if self.story.as_ref().is_some_and(|story| look != self.look || story.has_new_metadata(world)) {
            self.with_story(|story, tape| story.observe(world, tape, &lines, false));
        }
        self.note(event, lines.into_iter());
        if look != self.look || self.sights.is_empty() {
            self.look = look;
            let time = world.now();
            match self.sights.last_mut() {
                Some(last) if last.event == event => last.time = time,
                _ => self.sights.push(Sight { event, time }),
            }
        }
    }

    fn keep(&mut self, world: &World) {
        if !self.keeps_copies {
            return;
        }
        let is_needed = core::mem::take(&mut self.is_touched);
        let mut world = world.clone();
        world.trace = None;
        self.next = world.events() + self.interval;
        if let Some(last) = self.copies.last_mut().filter(|last| last.world.events() == world.events()) {
            last.world = world;
            last.is_needed |= is_needed;
            return;
        }
        self.copies.push(Copy { world, is_needed });
        if self.copies.iter().filter(|copy| !copy.is_needed).count() > SPREAD_MAX {
            let mut place = 0;
            self.copies.retain(|copy| {
                place += usize::from(!copy.is_needed);
                copy.is_needed || place % 2 == 0
            });
            self.interval *= 2;
        }
    }
}

impl World {
    /// Writes down from now on what is needed to come back.
    pub(crate) fn keep_tape(&mut self, tape: Tape) {
        self.keep_trace(Trace::new(Detail::States, REMARKS_MAX));
        self.tape.put(Box::new(tape));
    }

    /// The tape, with a copy of what the world is in the end.
    pub(crate) fn take_tape(&mut self) -> Option<Tape> {
        let mut tape = self.tape.take::<Tape>()?;
        tape.look_at(self);
        let end = Sight { event: self.events(), time: self.now() };
        if tape.sights.last() != Some(&end) {
            tape.sights.push(end);
        }
        tape.is_touched = true;
        tape.keep(self);
        Some(*tape)
    }

    /// Whoever plays this world has done something to it, or is about to, that is no event.
    pub(crate) fn touch(&mut self) {
        let Some(mut tape) = self.tape.take::<Tape>() else { return };
        tape.is_touched = true;
        tape.look_between(self);
        self.tape.put(tape);
    }

    /// The cluster is ready, and the script is about to begin.
    pub(crate) fn tape_start(&mut self) {
        let Some(mut tape) = self.tape.take::<Tape>() else { return };
        tape.look_between(self);
        tape.with_story(|story, tape| story.start(self, tape));
        self.tape.put(tape);
    }

    /// The next event is about to happen.
    pub(crate) fn record(&mut self) {
        let Some(mut tape) = self.tape.take::<Tape>() else { return };
        while tape.strikes.front().is_some_and(|(when, _)| tape.is_due(when, self)) {
            let (_, strike) = tape.strikes.pop_front().expect("just looked at");
            tape.look_between(self);
            strike.hit(self, &mut tape);
            // The world had no tape while a client sent a record for this action.
            let requests = self.network.under_way().filter(|it| matches!(it.from, Host::Client(_)));
            let records = requests.flat_map(|it| super::state::payloads(it.packet));
            records.for_each(|records| tape.note_content(&[records]));
            tape.struck.push((self.events(), strike));
            tape.is_touched = true;
        }
        tape.look_at(self);
        if tape.is_touched || self.events() >= tape.next {
            tape.keep(self);
        }
        self.tape.put(tape);
    }

    /// The script has come to a moment that has a name.
    pub(crate) fn tape_moment(&mut self, name: &str) {
        let (event, now) = (self.events(), self.now());
        if let Some(tape) = self.tape.get_mut::<Tape>() {
            tape.moment_times.push(now);
            tape.moments.push((name.to_owned(), event));
        }
    }

    /// The script has named a goal.
    pub(crate) fn tape_goal(&mut self) {
        if let Some(tape) = self.tape.get_mut::<Tape>() {
            tape.goals.push(None);
        }
    }

    /// A goal is reached.
    pub(crate) fn tape_reached(&mut self, goal: usize) {
        let event = self.events();
        if let Some(reached) = self.tape.get_mut::<Tape>().and_then(|tape| tape.goals.get_mut(goal)) {
            *reached = Some(event);
        }
    }

    /// The script calls these records so.
    pub(crate) fn label_records<'a>(&mut self, labels: impl Iterator<Item = (&'a String, &'a RecordId)>) {
        if let Some(tape) = self.tape.get_mut::<Tape>() {
            for (label, id) in labels {
                tape.labels.insert(*id, label.clone());
                tape.named.push(*id);
            }
        }
    }

    /// A packet is sent, or arrives.
    pub(crate) fn tape_packet(&mut self, index: usize, direction: Direction, packet: &Packet) {
        if self.tape.is_empty() {
            return;
        }
        if let (Some(tape), Packet::Request(_) | Packet::RequestFrame(_)) =
            (self.tape.get_mut::<Tape>(), packet)
        {
            super::state::payloads(packet).into_iter().for_each(|records| tape.note_content(&[records]));
        }
        let is_quiet = sight::is_quiet(packet, self.network.has_client(index), direction);
        if let Some(tape) = self.tape.get_mut::<Tape>().filter(|_| !is_quiet) {
            tape.messages += 1;
        }
    }

    /// Batches are about to be written: what is in them is noted by their CRC.
    pub(crate) fn tape_batches(&mut self, op: &DiskOp) {
        let Some(tape) = self.tape.get_mut::<Tape>() else { return };
        let Owner::Log(_, LogOp::Append { .. }) = &op.owner else { return };
        for step in &op.steps {
            if let DiskStep::Write { data, .. } = step {
                tape.note_content(data);
            }
        }
    }
}

fn content_of(data: &[Bytes]) -> Option<Content> {
    let batch = decode(data.concat().into()).ok()?.into_iter().next()?;
    if batch.is_control() {
        // The key of a marker: two bytes of version, two of type, of which 1 commits.
        let key = batch.records.first()?.key.clone()?;
        return (key.len() >= 4).then(|| Content::Marker { is_commit: key[3] == 1 });
    }
    let id = |record: &crate::clients::record::ReadRecord| {
        RecordId::parse(record.value.as_deref()?).or_else(|| RecordId::parse(record.name.as_deref()?))
    };
    let ids: Option<Vec<RecordId>> = batch.records.iter().map(id).collect();
    ids.filter(|ids| !ids.is_empty()).map(Content::Records)
}
