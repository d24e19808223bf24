//! Claims about sessions.

use super::*;

fn begin(text: &str) -> Session {
    let plot = Plot::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"));
    Session::begin(&plot).unwrap_or_else(|error| panic!("{text}: {error}"))
}

fn digest(session: &mut Session) -> crate::hash::Digest {
    session.state(0).digest
}

/// Goal: whoever goes back and then forwards comes to the same world. Method: steps of one event and jumps, in a scenario with all its
/// interventions.
#[test]
fn back_and_forwards_is_the_same_world() {
    let mut session = begin("scenario=acks-one");
    let end = session.events(0);
    for event in (0..end).step_by(101).chain([end]) {
        session.jump(Place::Event(event));
        let here = session.state(0);
        assert_eq!(here.event, event);
        session.back();
        session.back();
        session.step();
        session.step();
        let again = if event > 1 { session.state(0) } else { continue };
        assert_eq!(here.digest, again.digest, "event {event}");
        assert_eq!(here.partitions, again.partitions, "event {event}");
    }
}

/// Goal: between two copies nobody but the world itself acts: otherwise one would come back to another world. Method: from each copy to
/// the next one by events alone, in every lesson and in random runs.
#[test]
fn every_copy_leads_to_the_next_one() {
    let lessons = crate::scenario::all().into_iter().filter(|scenario| scenario.area == "lessons");
    let lessons = lessons.map(|scenario| format!("scenario={}", scenario.name));
    let runs = (1..12).map(|seed| format!("run=small&seed={seed}"));
    for text in lessons.chain(runs).chain(["run=many&seed=3".to_owned()]) {
        begin(&text).worlds[0].check_copies(&text);
    }
}

/// Goal: a scenario ends in a session as it does without one.
#[test]
fn a_session_is_the_scenario() {
    let mut session = begin("scenario=acks-one&seed=3");
    session.jump(Place::Event(u64::MAX));
    let scenario = crate::scenario::find("acks-one").expect("a lesson");
    assert_eq!(digest(&mut session), crate::scenario::play(&scenario, 3, None, None).digest);
}

/// Goal: a branch is the same world up to where it was struck, and another one from there.
#[test]
fn a_branch_differs_from_where_it_was_struck() {
    let mut session = begin("scenario=acks-all");
    let middle = session.events(0) / 3;
    session.jump(Place::Event(middle));
    session.branch(0, Strike::parse("kill n1").expect("legal")).expect("it goes on");
    assert_eq!(session.len(), 2);
    assert_ne!(session.state(0).digest, session.state(1).digest);
    assert_eq!(session.state(1).machines[1].doing, Doing::Down);
    session.back();
    assert_eq!(session.state(0).digest, session.state(1).digest);
    let difference = session.difference().expect("a machine is missing");
    assert!(
        difference.first.1.is_some_and(|remark| remark.text.contains("killed")),
        "the first thing that is told"
    );
}

/// Goal: a link holds everything. Method: two worlds with several strikes are opened again.
#[test]
fn a_link_restores_the_same_hash() {
    let mut session = begin("cluster=3&seed=5");
    session.jump(Place::Time(Time(3_000_000_000)));
    session.strike(0, Strike::parse("send careful").expect("legal")).expect("it goes on");
    session.jump(Place::Sights(2));
    let message = session
        .state(0)
        .messages
        .into_iter()
        .find(|message| !message.is_quiet)
        .expect("the record is under way");
    let lose = format!("lose {}", state::packet_text(&message.name));
    session.branch(0, Strike::parse(&lose).expect("legal")).expect("it goes on");
    session.jump(Place::Sights(5));
    let plot = session.plot();
    let mut again = begin(&plot.link());
    assert_eq!(again.plot(), plot);
    for world in 0..2 {
        assert_eq!(again.state(world), session.state(world), "world {world}");
    }
}

/// Goal: somebody plays with a cluster: every kind of deed comes to something, and everything is healed in the end.
#[test]
fn whatever_is_done_by_hand_is_healed() {
    let mut session = begin("cluster=3");
    session.jump(Place::Time(Time(2_000_000_000)));
    for deed in [
        "pause n0",
        "cut-off n1",
        "fill-disk n2",
        "send hasty",
        "resume n0",
        "kill n0",
        "reconnect n1",
        "start n0",
        "pause n1",
    ] {
        session.strike(0, Strike::parse(deed).expect("legal")).expect("it goes on");
        assert_eq!(session.failure(0), None, "{deed}");
        session.jump(Place::Sights(10));
    }
    let done = session.remarks(0).iter().filter(|remark| remark.text.starts_with("** n")).count();
    assert_eq!(done, 7, "all but what is done to a disk and by a client");
    assert!(!session.remarks(0).iter().any(|remark| remark.text.contains("No effect")));
}

/// Goal: a historic bug is named in one sentence, and what it does not need is left out.
#[test]
fn a_broken_promise_is_named_and_shrunk() {
    let mut lab = Lab::new(1);
    let mut ask =
        |message: &str| -> serde_json::Value { serde_json::from_str(&lab.answer(message)).expect("JSON") };
    let broken = ask(r#"{"do":"begin","plot":"scenario=fsync-and-power&flaw=ack-before-fsync"}"#);
    let failure = &broken["worlds"][0]["failure"];
    assert_eq!(failure["code"], "ACK", "{failure}");
    let less = ask(r#"{"do":"shrink"}"#);
    assert_eq!(less["worlds"][0]["failure"]["code"], "ACK", "{}", less["about"]);
    let lines =
        |answer: &serde_json::Value| answer["about"]["scenario"].as_str().expect("a text").lines().count();
    assert!(lines(&less) < lines(&broken));
    assert!(ask(r#"{"do":"eat"}"#)["error"].is_string() && ask("{")["error"].is_string());
}
