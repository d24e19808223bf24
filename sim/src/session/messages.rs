//! A session for whoever has no Rust: JSON in, JSON out. A page asks a server, a module or a test with the same messages.
//!
//! | `do` | with | what is answered |
//! |---|---|---|
//! | `list` | | what can be played |
//! | `begin` | `plot`: a link's or a file's text | everything |
//! | `go` | `event`, `ns`, `events` or `sights` | the states there |
//! | `go` | `step`, `world` | the states at that step of the world's `steps` |
//! | `preview` | `plot` | its initial `state`; the session is not changed |
//! | `film` | `frames`, `every` so many sights | states one after the other, the last one stays |
//! | `strike`, `branch` | `world`, `what` | everything |
//! | `keep` | `world` | everything |
//! | `shrink` | | everything, of the smaller session |
//! | `file` | | the session as a file |
//! | `details` | `world` | every input and effect of the present event |
//!
//! Messages about exercises are listed in `exercise/page.rs`.
//!
//! `whole` asks for what is left out otherwise: the cluster's own topics, and messages that say nothing. What is wrong is answered with
//! `error`, and nothing has changed.

use klamm_core::flaw::Flaw;
use serde_json::{Map, Value, json};

use super::plot::{Plot, Subject};
use super::strike::Strike;
use super::verdict::first_difference;
use super::{Place, Session, json as shown};
use crate::clock::Time;
use crate::exercise::{self, Exercise};
use crate::scenario;

/// So many states stand in one answer.
const FRAMES_MAX: u64 = 240;
/// So many remarks: those nearest to where one stands.
const REMARKS_MAX: usize = 1_500;
/// So many smaller sessions are tried.
const TRIES_MAX: u64 = 400;

/// Somebody who answers.
#[derive(Debug)]
pub struct Lab {
    session: Option<Session>,
    exercises: exercise::Desk,
    jobs: usize,
}

impl Lab {
    /// It may compute on so many threads.
    pub fn new(jobs: usize) -> Self {
        Self::with_exercises(jobs, Vec::new())
    }

    /// It also has these exercises, beside those that come with the simulator.
    pub fn with_exercises(jobs: usize, own: Vec<Exercise>) -> Self {
        Self { session: None, exercises: exercise::Desk::new(own), jobs }
    }

    /// The answer to a message.
    pub fn answer(&mut self, message: &str) -> String {
        let answer = serde_json::from_str(message)
            .map_err(|error| format!("the message is not valid JSON: {error}"))
            .and_then(|message: Value| self.answered(&message));
        answer.unwrap_or_else(|error| json!({ "error": error })).to_string()
    }

    fn answered(&mut self, message: &Value) -> Result<Value, String> {
        let text = |key: &str| {
            message[key].as_str().ok_or_else(|| format!("the message needs the string field {key:?}"))
        };
        let number = |key: &str| message[key].as_u64();
        let is_whole = message["whole"] == true;
        let what = text("do")?;
        if exercise::MESSAGES.contains(&what) {
            return self.exercises.answered(what, message);
        }
        if what == "list" {
            let mut list = list();
            list["exercises"] = self.exercises.answered("exercises", message)?["exercises"].take();
            return Ok(list);
        }
        if what == "preview" {
            let mut session = Session::begin(&Plot::parse(text("plot")?)?)?;
            return Ok(json!({ "state": at_step(&mut session, 0, 0, is_whole)?["states"][0].take() }));
        }
        if what == "begin" {
            let plot = Plot::parse(text("plot")?)?;
            let session = Session::begin(&plot)?;
            let mut answer = everything(self.session.insert(session), is_whole);
            let is_same = plot
                .digest
                .map(|digest| self.session.as_ref().is_some_and(|it| it.plot().digest == Some(digest)));
            answer["same"] = json!(is_same);
            return Ok(answer);
        }
        let session = self.session.as_mut().ok_or("no run is open in this window: reload the page")?;
        let world = usize::try_from(number("world").unwrap_or(0)).unwrap_or(usize::MAX);
        if world >= session.len() {
            return Err(format!("there is no branch {world}"));
        }
        match what {
            "go" if message["step"].is_u64() => {
                let step = number("step").and_then(|step| usize::try_from(step).ok());
                at_step(session, world, step.unwrap_or(usize::MAX), is_whole)
            }
            "go" => {
                let place = [
                    number("event").map(Place::Event),
                    number("ns").map(|ns| Place::Time(Time(ns))),
                    message["events"].as_i64().map(Place::Events),
                    message["sights"].as_i64().map(Place::Sights),
                ];
                session.jump(
                    place
                        .into_iter()
                        .flatten()
                        .next()
                        .ok_or("\"go\" needs one of event, ns, events, sights or step")?,
                );
                Ok(present(session, is_whole))
            }
            "film" => {
                let every = i64::try_from(number("every").unwrap_or(1).clamp(1, 100_000)).expect("small");
                let frames = (0..number("frames").unwrap_or(60).min(FRAMES_MAX)).map_while(|_| {
                    let before = position(session);
                    session.jump(Place::Sights(every));
                    (position(session) != before).then(|| states(session, is_whole))
                });
                let frames: Vec<Value> = frames.collect();
                let mut answer = present(session, is_whole);
                answer["frames"] = frames.into();
                Ok(answer)
            }
            "strike" | "branch" => {
                let strike = Strike::parse(text("what")?)?;
                if what == "strike" {
                    session.strike(world, strike)?
                } else {
                    session.branch(world, strike)?
                }
                Ok(everything(session, is_whole))
            }
            "keep" => {
                session.keep(world);
                Ok(everything(session, is_whole))
            }
            "shrink" => {
                let plot =
                    session.shrink(TRIES_MAX, self.jobs).ok_or("this run has no violation to shrink")?;
                *session = Session::begin(&plot)?;
                Ok(everything(session, is_whole))
            }
            "file" => Ok(json!({ "file": session.plot().file() })),
            "details" => Ok(json!({ "details": session.details(world) })),
            other => Err(format!("unknown request {other:?}")),
        }
    }
}

/// What can be played.
fn list() -> Value {
    let mut scenarios = scenario::all();
    scenarios.sort_by_key(|scenario| scenario.area != "lessons");
    let row = |scenario: &scenario::Scenario| {
        let flaws: Vec<&str> = scenario.expects.flawed.iter().map(|(flaw, _)| flaw.slug()).collect();
        json!({ "name": scenario.name, "area": scenario.area, "title": scenario.title, "flaws": flaws })
    };
    let flaws: Vec<&str> = Flaw::ALL.iter().map(|flaw| flaw.slug()).collect();
    json!({ "scenarios": scenarios.iter().map(row).collect::<Vec<_>>(), "flaws": flaws })
}

fn position(session: &Session) -> Vec<u64> {
    session.worlds.iter().map(super::Played::at).collect()
}

fn states(session: &mut Session, is_whole: bool) -> Value {
    session.worlds.iter_mut().map(|world| world.scene().json(is_whole)).collect()
}

/// Goes to a step of a world. A step between two lines of the script is answered with its own picture.
fn at_step(session: &mut Session, world: usize, step: usize, is_whole: bool) -> Result<Value, String> {
    let step =
        session.worlds[world].steps().get(step).ok_or_else(|| format!("there is no step {step}"))?.clone();
    if world == 0 || step.event <= session.common() {
        session.jump(Place::Event(step.event));
    } else {
        session.jump(Place::Time(step.time));
        session.worlds[world].go(step.event);
    }
    let mut answer = present(session, is_whole);
    let is_shared = step.event <= session.common();
    for number in (0..session.len()).filter(|number| is_shared || *number == world) {
        let Some(scene) = &step.scene else { break };
        // The hash stays that of the link.
        let hash = answer["states"][number]["hash"].take();
        answer["states"][number] = scene.json(is_whole);
        answer["states"][number]["hash"] = hash;
    }
    Ok(answer)
}

/// The first difference that the pictures show, and the records whose outcome differs.
fn difference(session: &Session) -> Option<Value> {
    let [one, other] = &session.worlds[..] else { return None };
    let traced = session.difference().as_ref().map(shown::difference);
    let Some(steps) = first_difference(one.steps(), other.steps()) else { return traced };
    let remark = |step: &super::story::Step| json!({ "event": step.event, "ns": step.time.0, "node": null, "partition": null, "kind": "change", "text": step.caption });
    let mut difference = traced.unwrap_or_else(|| json!({ "endings": [] }));
    difference["first"] = json!(steps.map(|step| step.map(remark)));
    Some(difference)
}

/// The states where one stands, and the text by which one comes back.
fn present(session: &mut Session, is_whole: bool) -> Value {
    let plot = session.plot();
    json!({ "states": states(session, is_whole), "link": plot.link() })
}

/// That, and what does not change on the way.
fn everything(session: &mut Session, is_whole: bool) -> Value {
    let mut answer = present(session, is_whole);
    let world = |world: usize| {
        let remarks = session.remarks(world);
        let near = remarks.partition_point(|remark| remark.event < session.worlds[world].at());
        let from = near.saturating_sub(REMARKS_MAX / 2).min(remarks.len().saturating_sub(REMARKS_MAX));
        let shown: Vec<Value> = remarks.iter().skip(from).take(REMARKS_MAX).map(shown::remark).collect();
        let strikes = session.plot.worlds[world].iter();
        let played = &session.worlds[world];
        json!({
            "steps": played.steps().iter().map(shown::step).collect::<Vec<_>>(),
            "verdict": played.verdict,
            "actions": played.actions(),
            "start": played.span().0,
            "audit": played.span().1,
            "events": session.events(world),
            "end_ns": session.sights(world).last().map(|sight| sight.time.0),
            "remarks": shown,
            "left_out": remarks.len().saturating_sub(REMARKS_MAX),
            "failure": session.failure(world).map(shown::failure),
            "goals": session.goals(world),
            "moments": session.moments(world),
            "strikes": strikes.map(|(event, strike)| json!([event, strike.to_string()])).collect::<Vec<_>>(),
        })
    };
    let worlds: Vec<Value> = (0..session.len()).map(world).collect();
    let plot = session.plot();
    let about = match super::world::Act::of(&plot) {
        Ok(super::world::Act::Scenario(scenario)) => {
            json!({ "title": scenario.title, "text": scenario.teaches, "scenario": scenario.text })
        }
        _ => {
            let title = match &plot.subject {
                Subject::Token(_) | Subject::Sealed(_) => "Shrunk run".to_owned(),
                _ => format!("Random run {}", plot.seed),
            };
            let text = "Random clients run while random faults are injected. Then all faults are healed, and the logs are compared with the acknowledgements.";
            json!({ "title": title, "text": text })
        }
    };
    let more = json!({
        "worlds": worlds,
        "about": about,
        "difference": difference(session),
    });
    if let (Value::Object(answer), Value::Object(more)) = (&mut answer, more) {
        answer.extend::<Map<String, Value>>(more);
    }
    answer
}
