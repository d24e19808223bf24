//! Claims about the captions, pictures and verdicts that the page receives.

use serde_json::{Value, json};

use super::Lab;

fn ask(lab: &mut Lab, message: &Value) -> Value {
    let answer: Value = serde_json::from_str(&lab.answer(&message.to_string())).expect("JSON");
    assert!(answer["error"].is_null(), "{message}: {answer}");
    answer
}

fn begin(plot: &str) -> (Lab, Value) {
    let mut lab = Lab::new(1);
    let answer = ask(&mut lab, &json!({ "do": "begin", "plot": plot }));
    (lab, answer)
}

fn texts(list: &Value) -> Vec<&str> {
    list.as_array().expect("a list").iter().map(|item| item["text"].as_str().expect("a text")).collect()
}

/// The picture of the step with this caption.
fn picture(lab: &mut Lab, answer: &Value, caption: &str) -> Value {
    let captions = texts(&answer["worlds"][0]["steps"]);
    let step = captions.iter().position(|text| *text == caption);
    let step = step.unwrap_or_else(|| panic!("no step {caption:?} in {captions:#?}"));
    ask(lab, &json!({ "do": "go", "step": step }))["states"][0].take()
}

#[test]
fn each_step_shows_what_its_caption_says() {
    let (mut lab, answer) = begin("scenario=acks-one");
    let mut at = |caption| picture(&mut lab, &answer, caption);
    let start = at("Initial state");
    assert_eq!((&start["links"], &start["clients"][0]["sent"]), (&json!([]), &json!([])));
    // The script sends r2 and r3 after the same event, but in the next step.
    let partitioned = at("Network partition between n0 and n1, n2");
    assert_eq!(partitioned["links"].as_array().map(Vec::len), Some(4));
    assert_eq!(partitioned["clients"][0]["sent"], json!([["r1", true]]));
    let sent = at("p1 sends r2 and r3 to n0");
    assert_eq!(sent["event"], partitioned["event"]);
    assert!(
        sent["messages"].as_array().expect("a list").iter().any(|it| it["records"] == json!(["r2", "r3"]))
    );
    assert_eq!(at("p1 receives the acknowledgement for r2 and r3")["partitions"][0]["lost"], json!([]));
    assert_eq!(
        at("The acknowledged records r2 and r3 are lost")["partitions"][0]["lost"],
        json!(["r2", "r3"])
    );
    let truncated = json!([{ "node": 0, "batch": [1, 3, 0, ["r2", "r3"]], "truncated": true }]);
    assert_eq!(at("n0 truncates r2 and r3 from t-0")["partitions"][0]["removed"], truncated);
    assert_eq!(at("Final state")["clients"][1]["read"], json!(["r1", "r4"]));
}

#[test]
fn an_error_keeps_its_step_when_the_client_continues() {
    let (_, answer) = begin("scenario=zombie-fencing");
    let captions = texts(&answer["worlds"][0]["steps"]);
    assert!(captions.contains(&"zombie receives INVALID_PRODUCER_EPOCH for r3"), "{captions:#?}");
}

#[test]
fn a_retry_names_its_records() {
    let (_, answer) = begin("scenario=idempotence");
    let captions = texts(&answer["worlds"][0]["steps"]);
    for caption in ["p1 sends r1 to n0 again", "p1 receives the acknowledgement for r1"] {
        assert!(captions.contains(&caption), "{captions:#?}");
    }
}

#[test]
fn verdicts_name_the_lost_records_and_the_setting() {
    for (plot, kind, lost, detail) in [
        ("scenario=acks-all", "safe", json!([]), ""),
        ("scenario=acks-zero", "allowed", json!([]), "acks=0 allows this"),
        ("scenario=acks-one", "allowed", json!(["r2", "r3"]), "acks=1 allows this"),
        ("scenario=unclean-election", "allowed", json!(["r2"]), "unclean.leader.election.enable=true allows"),
    ] {
        let verdict = begin(plot).1["worlds"][0]["verdict"].take();
        assert_eq!((&verdict["kind"], &verdict["lost"]), (&json!(kind), &lost), "{plot}: {verdict}");
        assert!(verdict["detail"].as_str().is_some_and(|text| text.contains(detail)), "{plot}: {verdict}");
    }
    let (_, broken) = begin("scenario=fsync-and-power&flaw=ack-before-fsync");
    assert_eq!(broken["worlds"][0]["verdict"]["kind"], "violation");
}

#[test]
fn a_branch_is_named_by_its_fault_and_differs_at_the_first_visible_step() {
    let (mut lab, answer) = begin("scenario=acks-one");
    let sent = picture(&mut lab, &answer, "p1 sends r2 and r3 to n0");
    let message = sent["messages"].as_array().and_then(|all| all.last()).expect("the request");
    let what = format!("lose {}", message["name"].as_str().expect("a name"));
    let both = ask(&mut lab, &json!({ "do": "branch", "what": what }));
    assert_eq!(both["worlds"][1]["actions"], json!(["Produce request r2, r3 from p1 to n0 dropped"]));
    assert_eq!(both["difference"]["first"][0]["text"], "n0 appends r2 and r3 to its log of t-0");
}

#[test]
fn a_preview_is_the_initial_state_and_keeps_the_session() {
    let (mut lab, answer) = begin("scenario=acks-one");
    let preview = ask(&mut lab, &json!({ "do": "preview", "plot": "cluster=2" }));
    assert_eq!(preview["state"]["machines"].as_array().map(Vec::len), Some(2));
    assert_eq!(preview.as_object().map(serde_json::Map::len), Some(1), "it reveals no outcome");
    assert_eq!(ask(&mut lab, &json!({ "do": "go", "events": 0 }))["link"], answer["link"]);
}

/// Goal: users never see Rust's debug output. Method: the event list, the captions, the verdict and the last picture of every scenario
/// and of some random runs. The event list has the lines of `--trace`.
#[test]
fn event_lists_and_captions_have_no_debug_output() {
    let scenarios = crate::scenario::all().into_iter().map(|it| format!("scenario={}", it.name));
    let runs = (1..=6).map(|seed| format!("run=small&seed={seed}")).chain(["run=many&seed=3".to_owned()]);
    for plot in scenarios.chain(runs) {
        let mut session = super::Session::begin(&super::Plot::parse(&plot).expect("valid")).expect("it runs");
        let played = &session.worlds[0];
        // Script lines are the author's text, and may quote anything.
        let remarks = played.remarks().iter().map(|it| it.text.clone()).filter(|it| !it.starts_with("-- "));
        let steps = played.steps().iter().filter(|step| step.kind != super::story::Kind::Script);
        let mut lines: Vec<String> = remarks.chain(steps.map(|step| step.caption.clone())).collect();
        lines.extend(played.verdict["detail"].as_str().map(str::to_owned));
        assert!(played.steps().is_sorted_by_key(|step| step.event), "{plot}");
        session.jump(super::Place::Event(session.events(0) / 2));
        let state = session.state(0);
        lines.extend(state.clients.iter().map(|it| format!("{} {} {}", it.name, it.kind, it.task)));
        lines.extend(state.messages.into_iter().map(|message| message.text));
        lines.extend(session.details(0));
        for line in lines {
            for sign in ["Some(", "None", "Ok(", "Err(", " { ", " }", "[]", "Node(", "Client("] {
                assert!(!line.contains(sign), "{plot}: {sign:?} in {line}");
            }
        }
    }
}
