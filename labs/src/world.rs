//! Plays a plan: nodes are real programs, everything between them is simulated.
//!
//! One message is given at a time, and nothing else happens until the program that got it rests. So its answers are the only
//! thing that a run does not know beforehand. Time is simulated and jumps to the next event. Only where nothing happens for
//! a while, and a program waits for a time of its own, does real time pass: as much as it wants, up to the next event.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::Ms;
use crate::message::{Message, Mistake, kind, shown};
use crate::network::fates;
use crate::plan::{Plan, Question, stream};
use crate::program::{Program, Recipe, wait};
use crate::run::{Answer, Broken, Call, End, Fate, Passage, Run};
use crate::services::{self, Services};
use crate::timing;
use crate::workloads::Workload;

/// The shortest timeout of a client. See [`Workload::timeout`].
pub const PATIENCE: Ms = 1_000;
/// Clients begin then, if the nodes are ready.
const BEGIN: Ms = 50;
/// A shorter time without events is jumped over even if a program waits for a time.
const SHORT: Ms = 40;
/// Between the end of all faults and the last questions, and between those.
const SETTLE: Ms = 500;
/// So often nodes are asked whether they can serve.
const PROBES: usize = 30;

/// Processors that runs share. A run that waits for real time needs none.
#[derive(Debug)]
pub struct Cores {
    free: Mutex<usize>,
    freed: Condvar,
}

impl Cores {
    /// So many runs compute at a time.
    pub fn new(count: usize) -> Self {
        Self { free: Mutex::new(count.max(1)), freed: Condvar::new() }
    }

    fn take(&self) {
        let free = self.free.lock().unwrap_or_else(PoisonError::into_inner);
        let mut free = self.freed.wait_while(free, |free| *free == 0).unwrap_or_else(PoisonError::into_inner);
        *free -= 1;
    }

    fn give(&self) {
        *self.free.lock().unwrap_or_else(PoisonError::into_inner) += 1;
        self.freed.notify_one();
    }
}

enum Event {
    /// A message is there.
    Arrive(usize),
    /// A client asks its next question.
    Ask(usize),
    /// A client gives up.
    GiveUp(usize),
}

struct World<'a> {
    workload: &'a dyn Workload,
    plan: Plan,
    cores: &'a Cores,
    names: Vec<String>,
    programs: Vec<Program>,
    /// Lines that each program has written.
    lines: Vec<u64>,
    services: Services,
    now: Ms,
    queue: BTreeMap<(Ms, u64), Event>,
    /// Counts events, and the order of what clients see.
    count: u64,
    /// Questions that clients still have.
    waiting: BTreeMap<usize, VecDeque<Question>>,
    calls: Vec<Call>,
    /// When the client of a call gives up, while it waits.
    open: BTreeMap<usize, (Ms, u64)>,
    passages: Vec<Passage>,
    /// Messages on each way.
    sent: BTreeMap<(usize, usize), u64>,
    /// Calls that were forwarded under their client's name, with the node that may now respond.
    forwarded: BTreeSet<(usize, usize)>,
    has_timers: bool,
}

/// Plays a plan with a program.
///
/// # Errors
/// The program cannot be started.
pub fn play(workload: &dyn Workload, plan: &Plan, recipe: &Recipe, cores: &Cores) -> io::Result<Run> {
    cores.take();
    let run = World::start(workload, plan, recipe, cores).map(World::run);
    cores.give();
    run
}

impl<'a> World<'a> {
    fn start(workload: &'a dyn Workload, plan: &Plan, recipe: &Recipe, cores: &'a Cores) -> io::Result<Self> {
        let names = plan.names();
        let programs =
            names.iter().map(|name| Program::start(recipe, name)).collect::<io::Result<Vec<_>>>()?;
        Ok(Self {
            workload,
            plan: plan.clone(),
            cores,
            lines: vec![0; names.len()],
            names,
            programs,
            services: Services::new(plan.seed),
            now: 0,
            queue: BTreeMap::new(),
            count: 0,
            waiting: BTreeMap::new(),
            calls: Vec::new(),
            open: BTreeMap::new(),
            passages: Vec::new(),
            sent: BTreeMap::new(),
            forwarded: BTreeSet::new(),
            has_timers: false,
        })
    }

    fn run(mut self) -> Run {
        let broken = self.play().err();
        let mut run = self.so_far();
        run.broken = broken.or_else(|| self.workload.judge(&run));
        if run.broken.as_ref().is_some_and(|broken| broken.promise == "no-answer") {
            // Who has never said anything may have kept it all in a buffer.
            for ((program, name), _) in
                self.programs.iter_mut().zip(&self.names).zip(&self.lines).filter(|(_, lines)| **lines == 0)
            {
                if program.speaks_at_the_end() {
                    let sentence = format!(
                        "{name} wrote its first response only after its input was closed; flush stdout after every line"
                    );
                    run.broken = Some(Broken::new("no-answer", sentence));
                    break;
                }
            }
        }
        run
    }

    fn so_far(&self) -> Run {
        let logs = self.names.iter().zip(&self.programs).map(|(name, program)| (name.clone(), program.log()));
        Run {
            plan: self.plan.clone(),
            calls: self.calls.clone(),
            passages: self.passages.clone(),
            end: self.now,
            broken: None,
            logs: logs.collect(),
            has_timers: self.has_timers,
        }
    }

    fn play(&mut self) -> Result<(), Broken> {
        // Nothing breaks before clients come.
        let plan = self.plan.clone();
        self.plan.faults.clear();
        self.open()?;
        let begin = self.now.max(BEGIN);
        self.pass(begin)?;
        self.plan = plan.later(begin);
        for question in self.plan.questions.clone() {
            self.waiting.entry(question.client).or_default().push_back(question);
        }
        for client in self.waiting.keys().copied().collect::<Vec<_>>() {
            self.next_question(client);
        }
        while !self.open.is_empty() || self.waiting.values().any(|questions| !questions.is_empty()) {
            self.step()?;
        }
        let quiet = self.now.max(self.plan.healed());
        self.pass(quiet + SETTLE)?;
        for round in 1.. {
            let is_overdue = self.now >= quiet + timing::RECOVERY;
            let questions = self.workload.last(&self.plan, round);
            if questions.is_empty() {
                break;
            }
            for (node, body) in questions {
                if let Some(body) = self.workload.completed(&body, 0, &self.calls) {
                    self.ask(0, node, body, round);
                }
            }
            while !self.open.is_empty() {
                self.step()?;
            }
            let run = self.so_far();
            let Some(broken) = self.workload.judge(&run) else { break };
            if round >= self.workload.rounds() && (is_overdue || !timing::may_recover(&broken.promise, &run))
            {
                break;
            }
            self.pass(self.now + SETTLE)?;
        }
        Ok(())
    }

    /// Tells nodes who they are, and waits until they serve.
    fn open(&mut self) -> Result<(), Broken> {
        let names = self.names.clone();
        for (node, name) in names.iter().enumerate() {
            self.ask(0, node, json!({ "type": "init", "node_id": name, "node_ids": names }), 0);
        }
        self.all_answered()?;
        if let Some(topology) = self.workload.opening(&self.plan) {
            (0..names.len()).for_each(|node| self.ask(0, node, topology.clone(), 0));
            self.all_answered()?;
        }
        let Some(probe) = self.workload.probe() else { return Ok(()) };
        for _ in 0..PROBES {
            self.ask(0, 0, probe.clone(), 0);
            while !self.open.is_empty() {
                self.step()?;
            }
            match self.calls.last().map(Call::end) {
                Some(End::Unknown | End::Refused(11)) => self.pass(self.now + SETTLE)?,
                _ => break,
            }
        }
        Ok(())
    }

    fn all_answered(&mut self) -> Result<(), Broken> {
        let first = self.calls.iter().position(|call| call.answer.is_none()).unwrap_or(0);
        while !self.open.is_empty() {
            self.step()?;
        }
        match self.calls[first..].iter().find(|call| call.answer.is_none()) {
            None => Ok(()),
            Some(call) => {
                let (node, what) = (call.node + 1, kind(&call.body));
                Err(Broken::new("no-answer", format!("n{node} did not respond to “{what}” with “{what}_ok”")))
            }
        }
    }

    fn schedule(&mut self, at: Ms, event: Event) -> (Ms, u64) {
        self.count += 1;
        self.queue.insert((at, self.count), event);
        (at, self.count)
    }

    /// Lets everything happen up to a time.
    fn pass(&mut self, until: Ms) -> Result<(), Broken> {
        while self.now < until {
            match self.queue.first_key_value() {
                Some(((at, _), _)) if *at <= until => self.step()?,
                _ => {
                    if !self.linger(until)? {
                        self.now = until;
                    }
                }
            }
        }
        Ok(())
    }

    /// Lets the next thing happen.
    fn step(&mut self) -> Result<(), Broken> {
        let Some(at) = self.queue.first_key_value().map(|((at, _), _)| *at) else { return Ok(()) };
        if self.linger(at)? {
            return Ok(());
        }
        let Some(((at, _), event)) = self.queue.pop_first() else { return Ok(()) };
        self.now = self.now.max(at);
        match event {
            Event::Arrive(passage) => self.arrive(passage),
            Event::Ask(client) => {
                if let Some(question) = self.waiting.get_mut(&client).and_then(VecDeque::pop_front) {
                    match self.workload.completed(&question.body, client, &self.calls) {
                        Some(body) => self.ask(client, question.node, body, 0),
                        None => self.next_question(client),
                    }
                }
                Ok(())
            }
            Event::GiveUp(call) => {
                self.open.remove(&call);
                self.next_question(self.calls[call].client);
                Ok(())
            }
        }
    }

    /// Gives programs real time if they want it and nothing else is to be done. Says whether one of them used it.
    fn linger(&mut self, until: Ms) -> Result<bool, Broken> {
        if until <= self.now + SHORT {
            return Ok(false);
        }
        let is_waiting = self.programs.iter_mut().any(Program::waits_for_time);
        let mut pipes: Vec<_> = self.programs.iter().map(Program::pipe).collect();
        // Whose time came before this look has spoken by now.
        if !is_waiting && !wait(&mut pipes, Duration::ZERO) {
            return Ok(false);
        }
        self.has_timers = true;
        let began = Instant::now();
        // A polling program needs its CPU while it waits: more such runs at once would make them miss their timers.
        let is_idle = !self.programs.iter().any(Program::is_polling);
        if is_idle {
            self.cores.give();
        }
        let has_spoken = wait(&mut pipes, Duration::from_millis(until - self.now));
        if is_idle {
            self.cores.take();
        }
        let spoke = |node: &usize| pipes[*node].revents().is_some_and(|events| !events.is_empty());
        let spoke: Vec<usize> = (0..pipes.len()).filter(spoke).collect();
        if !has_spoken {
            return Ok(false);
        }
        // Steps of 10 ms: what a timer takes longer than it should is not told.
        let passed = u64::try_from(began.elapsed().as_millis()).unwrap_or(0);
        self.now = (self.now + ((passed + 5) / 10 * 10).max(1)).min(until);
        for node in spoke {
            let lines = self.programs[node].turn(None)?;
            self.heard(node, &lines)?;
        }
        Ok(true)
    }

    fn next_question(&mut self, client: usize) {
        if let Some(question) = self.waiting.get(&client).and_then(VecDeque::front) {
            let at = question.at.max(self.now + 1);
            self.schedule(at, Event::Ask(client));
        }
    }

    fn ask(&mut self, client: usize, node: usize, body: Value, round: usize) {
        let number = self.calls.len();
        let mut question = body.clone();
        question["msg_id"] = json!(number + 1);
        let timeout = if kind(&body) == "init" { timing::INIT } else { self.workload.timeout() };
        let given_up = self.schedule(self.now + timeout, Event::GiveUp(number));
        self.open.insert(number, given_up);
        self.calls.push(Call { client, node, body, asked: (self.now, self.count), answer: None, round });
        let message = Message { src: format!("c{client}"), dest: self.names[node].clone(), body: question };
        self.send(message, 1, Fate::Arrives);
    }

    /// Puts a message on its way.
    fn send(&mut self, message: Message, takes: Ms, fate: Fate) {
        let arrives = matches!(fate, Fate::Arrives | Fate::Again);
        self.passages.push(Passage { message, sent: self.now, arrived: None, fate });
        if arrives {
            self.schedule(self.now + takes, Event::Arrive(self.passages.len() - 1));
        }
    }

    fn arrive(&mut self, passage: usize) -> Result<(), Broken> {
        self.passages[passage].arrived = Some(self.now);
        let message = self.passages[passage].message.clone();
        if let Some(node) = self.names.iter().position(|name| *name == message.dest) {
            let lines = self.programs[node].turn(Some(&message.line()))?;
            return self.heard(node, &lines);
        }
        if services::NAMES.contains(&message.dest.as_str()) {
            let (mut answer, later) =
                self.services.answer(self.now, &message.dest, &message.src, &message.body);
            if let Some(question) = message.body.get("msg_id") {
                answer["in_reply_to"] = question.clone();
            }
            let takes = later + self.short_way(&message.dest, &message.src);
            self.send(Message { src: message.dest, dest: message.src, body: answer }, takes, Fate::Arrives);
            return Ok(());
        }
        // Clients: what they were answered was checked when it was written.
        let call =
            message.body["in_reply_to"].as_u64().and_then(|id| usize::try_from(id).ok()).map(|id| id - 1);
        if let Some((call, given_up)) = call.and_then(|call| Some((call, self.open.remove(&call)?))) {
            self.queue.remove(&given_up);
            self.count += 1;
            self.calls[call].answer = Some(Answer { at: (self.now, self.count), body: message.body });
            self.next_question(self.calls[call].client);
        }
        Ok(())
    }

    /// How long a message takes between a node and a service.
    fn short_way(&self, from: &str, to: &str) -> Ms {
        1 + stream(self.plan.seed, &format!("{from}>{to}#{}", self.passages.len())).below(8)
    }

    /// What a program has written.
    fn heard(&mut self, node: usize, lines: &[String]) -> Result<(), Broken> {
        for line in lines {
            self.lines[node] += 1;
            let name = self.names[node].clone();
            let read = Message::parse(line, &name)
                .or_else(|mistake| self.forwarded_request(node, line).ok_or(mistake));
            let read = read.and_then(|message| self.route(node, message));
            read.map_err(|mistake| Broken::line(&name, self.lines[node], &mistake))?;
        }
        if self.passages.len() > timing::messages_max(self.now) {
            let (count, questions) = (self.passages.len(), self.calls.len());
            let sentence = format!("message storm: the nodes sent {count} messages for {questions} requests");
            return Err(Broken::new("storm", sentence));
        }
        Ok(())
    }

    /// A client's request that a node passes to another node unchanged, as the Raft followers of Maelstrom's tutorial do.
    fn forwarded_request(&mut self, node: usize, line: &str) -> Option<Message> {
        let value: Value = serde_json::from_str(line).ok()?;
        let number = usize::try_from(value["body"]["msg_id"].as_u64()?).ok()?.checked_sub(1)?;
        let call = self.calls.get(number).filter(|_| self.has_received(node, number))?;
        let message = Message::parse(line, &format!("c{}", call.client)).ok()?;
        let to = self.names.iter().position(|name| *name == message.dest)?;
        self.forwarded.insert((number, to));
        Some(message)
    }

    /// Whether a call was sent to a node, by its client or by another node.
    fn has_received(&self, node: usize, call: usize) -> bool {
        self.calls[call].node == node || self.forwarded.contains(&(call, node))
    }

    fn route(&mut self, node: usize, message: Message) -> Result<(), Mistake> {
        if let Some(to) = self.names.iter().position(|name| *name == message.dest) {
            let count = self.sent.entry((node, to)).or_default();
            *count += 1;
            for (fate, takes) in fates(&self.plan, node, to, *count, self.now) {
                self.send(message.clone(), takes, fate);
            }
            return Ok(());
        }
        if services::NAMES.contains(&message.dest.as_str()) {
            let takes = self.short_way(&message.src, &message.dest);
            self.send(message, takes, Fate::Arrives);
            return Ok(());
        }
        self.check_answer(node, &message)?;
        self.send(message, 1, Fate::Arrives);
        Ok(())
    }

    /// Whether an answer to a client is one.
    fn check_answer(&self, node: usize, message: &Message) -> Result<(), Mistake> {
        let Message { dest, body, .. } = message;
        let asked = self.calls.iter().enumerate().rev();
        let mut asked =
            asked.filter(|(id, call)| self.has_received(node, *id) && format!("c{}", call.client) == *dest);
        let Some((last, _)) = asked.clone().next() else {
            let expected = "\"dest\": a node, a service, or a client that has sent a request to this node";
            return Err(Mistake::new(expected, format!("\"dest\": \"{}\"", shown(dest))));
        };
        let reply = body.get("in_reply_to");
        let call = asked.find(|(id, _)| reply.and_then(Value::as_u64) == Some(*id as u64 + 1));
        let Some((_, call)) = call else {
            let seen = reply.map_or("no in_reply_to".to_owned(), |reply| format!("\"in_reply_to\": {reply}"));
            let expected = format!("\"in_reply_to\": {}, the msg_id of the request", last + 1);
            return Err(Mistake::new(expected, shown(&seen)));
        };
        let wanted = format!("{}_ok", kind(&call.body));
        match kind(body) {
            "error" if body.get("code").is_some_and(Value::is_i64) => Ok(()),
            "error" => Err(Mistake::new("an error with an integer \"code\"", shown(&body.to_string()))),
            other if other == wanted => match other {
                "init_ok" | "topology_ok" => Ok(()),
                _ => self.workload.form(&call.body, body),
            },
            other => Err(Mistake::new(
                format!("\"type\": \"{wanted}\""),
                format!("\"type\": \"{}\"", shown(other)),
            )),
        }
    }
}
