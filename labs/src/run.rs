//! What has happened in a run, as data: for judges, pictures and comparisons.

use core::hash::{Hash as _, Hasher};

use serde_json::Value;

use crate::Ms;
use crate::message::{Message, Mistake, shown, told};
use crate::plan::Plan;

/// A question of a client, and what came of it.
#[derive(Clone, Debug, PartialEq)]
pub struct Call {
    /// Who asks: 0 is the one who looks at the beginning and at the end.
    pub client: usize,
    /// Which node is asked, from 0.
    pub node: usize,
    /// The question.
    pub body: Value,
    /// When, and where in the order of everything that clients saw.
    pub asked: (Ms, u64),
    /// The answer, if one came in time.
    pub answer: Option<Answer>,
    /// It was asked in this round after all faults were over; 0 before.
    pub round: usize,
}

/// What a client was told.
#[derive(Clone, Debug, PartialEq)]
pub struct Answer {
    /// When, and where in the order of everything that clients saw.
    pub at: (Ms, u64),
    /// The answer.
    pub body: Value,
}

/// How a call has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// It has happened.
    Ok,
    /// It has not happened, and will not.
    Refused(i64),
    /// Nobody knows.
    Unknown,
}

impl Call {
    /// How it has ended.
    pub fn end(&self) -> End {
        let Some(answer) = &self.answer else { return End::Unknown };
        if crate::message::kind(&answer.body) != "error" {
            return End::Ok;
        }
        match answer.body.get("code").and_then(Value::as_i64) {
            // The definite errors of Maelstrom's table; its others and people's own say nothing of what has happened.
            Some(code @ (1 | 10 | 11 | 12 | 14 | 20 | 21 | 22 | 30)) => End::Refused(code),
            _ => End::Unknown,
        }
    }

    /// A field of its answer, if it has succeeded.
    pub fn got(&self, field: &str) -> Option<&Value> {
        self.answer.as_ref().filter(|_| self.end() == End::Ok)?.body.get(field)
    }

    /// Who asked and when, in words.
    pub fn who(&self) -> String {
        format!("c{} ({} ms)", self.client, self.asked.0)
    }
}

/// What became of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Fate {
    /// It is there, or on its way when the run ended.
    Arrives,
    /// A partition was in its way.
    CutOff,
    /// It was lost.
    Lost,
    /// It is there a second time.
    Again,
}

/// A message and its way.
#[derive(Clone, Debug, PartialEq)]
pub struct Passage {
    /// The message.
    pub message: Message,
    /// When it was sent.
    pub sent: Ms,
    /// When it was there.
    pub arrived: Option<Ms>,
    /// What became of it.
    pub fate: Fate,
}

/// A promise that does not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Broken {
    /// Its name, the same for every run that fails in the same way.
    pub promise: String,
    /// What has happened, with names and numbers, in one sentence.
    pub sentence: String,
}

impl Broken {
    /// The promise and the sentence.
    pub fn new(promise: impl Into<String>, sentence: impl Into<String>) -> Self {
        Self { promise: promise.into(), sentence: sentence.into() }
    }

    /// A line of a program that is not what it should be.
    pub(crate) fn line(node: &str, number: u64, mistake: &Mistake) -> Self {
        let Mistake { expected, seen } = mistake;
        Self::new("protocol", format!("line {number} of {node}'s output: expected {expected}; found: {seen}"))
    }

    /// It is so grave that other seeds need not be tried: each would take as long.
    pub fn is_costly(&self) -> bool {
        ["hangs", "memory", "output", "processes"].contains(&self.promise.as_str())
    }
}

/// Everything that has happened.
#[derive(Clone, Debug)]
pub struct Run {
    /// What was asked and broken.
    pub plan: Plan,
    /// Questions and answers.
    pub calls: Vec<Call>,
    /// Messages, in the order in which they were sent.
    pub passages: Vec<Passage>,
    /// When it ended.
    pub end: Ms,
    /// The promise that was broken.
    pub broken: Option<Broken>,
    /// The end of what each program wrote to stderr.
    pub logs: Vec<(String, String)>,
    /// A program has waited for a time of its own, so the order of messages may differ from run to run.
    pub has_timers: bool,
}

impl Run {
    /// Runs with the same digest are the same, message by message.
    pub fn digest(&self) -> u64 {
        let mut hasher = Fnv(0xcbf2_9ce4_8422_2325);
        for Passage { message, sent, arrived, fate } in &self.passages {
            (sent, arrived, fate, message.line()).hash(&mut hasher);
        }
        self.broken.as_ref().map(|broken| &broken.promise).hash(&mut hasher);
        hasher.finish()
    }

    /// The first thing in which another run of the same plan differs, in words.
    pub fn difference(&self, other: &Self) -> Option<String> {
        // What a program does by a time of its own it does a little earlier or later each time.
        let is_rough = self.has_timers || other.has_timers;
        let differ = |(one, two): &(&Passage, &Passage)| {
            if is_rough { (&one.message, one.fate) != (&two.message, two.fate) } else { one != two }
        };
        let first = self.passages.iter().zip(&other.passages).find(differ);
        if let Some((one, two)) = first {
            let wrote = |passage: &Passage| {
                let Message { src, dest, body } = &passage.message;
                format!("{src} to {dest}: {}", told(body))
            };
            let (one, two) = match (wrote(one), wrote(two)) {
                // The difference is in what `told` leaves out.
                (same, other) if same == other => {
                    let whole = |text: &str| shown(text.trim_end());
                    (whole(&one_line(one)), whole(&one_line(two)))
                }
                different => different,
            };
            return Some(format!("first “{one}”, then “{two}”"));
        }
        let (one, two) = (self.passages.len(), other.passages.len());
        (one != two && !is_rough).then(|| format!("first {one} messages, then {two}"))
    }
}

fn one_line(passage: &Passage) -> String {
    format!("{} ms: {}", passage.sent, passage.message.line())
}

/// A hash that is the same on every machine and in every version.
struct Fnv(u64);

impl Hasher for Fnv {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }
}
