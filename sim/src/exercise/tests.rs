//! Claims about exercises: those that come with the simulator, and one in which everything that can be asked is asked.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::*;
use crate::session::Lab;

fn solutions(exercise: &str) -> Vec<(String, Answers)> {
    let folder =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios/labs").join(exercise).join("solutions");
    let mut files: Vec<PathBuf> = fs::read_dir(&folder)
        .unwrap_or_else(|error| panic!("{}: {error}", folder.display()))
        .map(|entry| entry.expect("it is listed").path())
        .collect();
    files.sort();
    let read = |path: PathBuf| {
        let name = path.file_name().expect("a file").to_string_lossy().into_owned();
        let answers = Answers::parse(&fs::read_to_string(&path).expect("a text"));
        (name, answers.unwrap_or_else(|error| panic!("{}: {error}", path.display())))
    };
    files.into_iter().map(read).collect()
}

/// Goal: every exercise can be solved, and typical mistakes are noticed. Method: its own solutions, so that new ones are held to it, too.
#[test]
fn every_exercise_is_solved_by_what_is_right_and_by_nothing_else() {
    for exercise in all() {
        let name = &exercise.name;
        let key = exercise.key().unwrap_or_else(|error| panic!("{name}: {error}"));
        let (mut rights, mut wrongs) = (0, 0);
        for (file, answers) in solutions(name) {
            answers.fit(&exercise).unwrap_or_else(|error| panic!("{name}/{file}: {error}"));
            let marks = exercise.judge(&key, &answers);
            let lost: Vec<String> = marks
                .iter()
                .filter_map(|mark| Some(format!("{}: {}", mark.id, mark.reason.as_ref()?)))
                .collect();
            if file == "right" {
                rights += 1;
                assert!(lost.is_empty(), "{name}/{file}: {lost:#?}");
            } else {
                wrongs += 1;
                assert!(!lost.is_empty(), "{name}/{file} gets all points");
            }
        }
        assert!(rights == 1 && wrongs >= 2, "{name}: one file \"right\" and two \"wrong-...\" at least");
    }
}

/// Goal: the worlds of exercises are scenarios like others.
#[test]
fn the_worlds_of_exercises_come_to_what_they_expect() {
    for exercise in all() {
        for world in exercise.worlds() {
            let outcome = crate::scenario::play(world, exercise.seed, exercise.flaw, None);
            if exercise.flaw.is_none() {
                let told = crate::scenario::compare(world, None, &outcome);
                assert_eq!(told, Ok(()), "{}/{}.scenario", exercise.name, world.name);
            }
        }
    }
}

const WORLD: &str = "title A\nteaches B\nmachines n0 n1 n2\ntopic t on n0 n1 n2 with min.insync.replicas=1\ntopic u on n0\n\
    producer p to t-0 with acks=1\nconsumer c of t-0 with group=g\nconsumer d of t-0 with group=g\nmember m of h\nexpect holds\nscript\n";

fn example() -> Files {
    let world = format!(
        "{WORLD}  wait 3s\n  p sends a\n  c reads on\n  c commits\n  moment calm\n  wait until replicas of t-0 agree\n  let old be leader(t-0)\n  \
         cut old from others\n  p sends b c via old and hears anything\n  wait until somebody but old leads t-0\n  kill old\n  heal\n  \
         start old\n  p sends d\n  wait 2s\n  d resumes\n  d reads on\n  m joins\n"
    );
    let questions = [
        "who at calm asks leader of t-0",
        "next asks leader of t-0",
        "isr at calm asks isr of t-0",
        "log asks records of t-0",
        "end asks end of t-0",
        "mark asks high watermark of t-0 on n1",
        "place asks offset of d in t-0",
        "gone asks offset of b in t-0",
        "copies asks copies of a in t-0",
        "read asks records read by d",
        "told asks acknowledged records",
        "lost asks lost records",
        "count asks number of lost records",
        "answer asks answer to p",
        "offset asks committed offset of g in t-0",
        "owns asks partitions of m",
    ];
    let mut exercise = "week 4\n".to_owned();
    let mut words = "# Title\n".to_owned();
    for question in questions {
        let (id, rest) = question.split_once(' ').expect("an ID");
        exercise.push_str(&format!("question {id} 1 {rest}\n"));
        words.push_str(&format!("## {id}\n"));
    }
    exercise.push_str(
        "question why 2 asks which\n  choice alone if excused lost-by-failover 2\n  choice disk if excused lost-by-power 2\n\
         question ever 1 asks which\n  choice yes once n0 is down\n  choice no if n0 is down\n\
         task lose 3 in calm reaches some record is lost\n  at most 4 deeds\n  without power-off\n",
    );
    words.push_str("## why\n- `alone` One\n- `disk` Other\n## ever\n- `yes` Y\n- `no` N\n## lose\n> Hint\n\n---\nBecause\n");
    let file = |name: &str, text: String| (name.to_owned(), text);
    Files::from([
        file("world.scenario", world),
        file("calm.scenario", format!("{WORLD}  wait 1s\n  moment quiet\n  wait 12s\n")),
        file("exercise", exercise),
        file("en.md", words),
    ])
}

const RIGHT: &str = "exercise example\nwho = n0\nnext = n1\nisr = n2,n0 n1\nlog = a d\nend = 2\nmark = 2\nplace = 1\ngone = none\ncopies = 1\n\
    read = d\ntold = d a b c\nlost = c b\ncount = 2\nanswer = none\noffset = 1\nowns = t-0 u-0\nwhy = alone\never = yes\n\
    lose = quiet cut-off n0; quiet+100ms send p; 8s kill n0\n";

/// Goal: everything that can be asked has the answer that the story gives, in whatever order names may stand.
#[test]
fn a_run_answers_what_is_asked() {
    let exercise = Exercise::read("example", &example()).unwrap();
    let key = exercise.key().unwrap();
    let right = RIGHT.replace("answer = none", "answer = NONE");
    let marks = exercise.judge(&key, &Answers::parse(&right).unwrap());
    let lost: Vec<_> = marks.iter().filter(|mark| mark.reason.is_some()).collect();
    assert!(lost.is_empty(), "{lost:#?}");

    let wrong = "who = n9\nnext = n2\nisr = n0\nlog = d a\nend = x\nwhy = disk\nlose = 1s kill n0\n";
    let marks = exercise.judge(&key, &Answers::parse(wrong).unwrap());
    assert!(marks.iter().all(|mark| mark.points == 0 && mark.reason.is_some()), "{marks:#?}");
    let reason = |answer: &str| {
        let marks = exercise.judge(&key, &Answers::parse(&format!("lose = {answer}")).unwrap());
        marks.last().and_then(|mark| mark.reason.clone()).expect("it is not done")
    };
    assert!(reason("1s kill n0").contains("not reached by the end of the run: some record is lost"));
    assert!(reason("1s start n0").contains("This action had no effect"));
    assert!(reason("1s power-off n0").contains("not allowed"));
    assert!(reason("1 send p; 2 send p; 3 send p; 4 send p; 5 send p").contains("at most 4 allowed"));
    assert!(reason("soon kill n0").contains("unknown time \"soon\""));
    assert!(reason("900s kill n0").contains("after the end of the run: 1 of 1"));
}

/// Goal: who writes an exercise is told what is wrong with it, and where.
#[test]
fn what_is_wrong_with_an_exercise_is_told_with_its_place() {
    for (file, from, to, told) in [
        ("exercise", "week 4", "weak 4", "exercise:1:1: unknown statement \"weak\"; did you mean \"week\"?"),
        ("exercise", "leader of t-0", "leader of t-9", "exercise:2:39: unknown partition \"t-9\""),
        ("exercise", "at calm", "at clam", "exercise:2:19: unknown moment \"clam\"; did you mean \"calm\"?"),
        ("exercise", "in calm", "in clam", "did you mean \"calm\"?"),
        ("exercise", "copies of a", "copies of x", "unknown record \"x\""),
        ("exercise", "  choice disk if excused lost-by-power 2\n", "", "at least two indented lines"),
        ("exercise", "at most 4 deeds", "at most x deeds", "expected a number of actions, found \"x\""),
        ("en.md", "## lose", "## loose", "en.md:1:1: missing section \"## lose\""),
        ("en.md", "- `disk` Other\n", "", "has no text for the choice: - `disk`"),
        (
            "world.scenario",
            "p sends a",
            "p sendz a",
            "world.scenario:13:5: unknown producer action \"sendz\"",
        ),
    ] {
        let mut files = example();
        let text = files.get_mut(file).expect("it is there");
        assert!(text.contains(from), "{from}");
        *text = text.replacen(from, to, 1);
        let error = Exercise::read("example", &files).expect_err(told);
        assert!(error.contains(told), "{error}");
    }
    let mut files = example();
    let text = files.get_mut("exercise").expect("it is there");
    *text = text.replace("lost-by-power 2", "lost-by-failover 2");
    let error = Exercise::read("example", &files).unwrap().key().expect_err("two choices are true");
    assert!(error.contains("must be true; true choices: alone and disk"), "{error}");
}

/// Goal: a page does an exercise from its first question to its last point, and sees no answer before it has given its own.
#[test]
fn a_page_does_an_exercise_to_its_last_point() {
    let exercise = Exercise::read("example", &example()).unwrap();
    let mut lab = Lab::with_exercises(1, vec![exercise]);
    let mut ask =
        |message: Value| -> Value { serde_json::from_str(&lab.answer(&message.to_string())).expect("JSON") };
    let told = ask(json!({ "do": "exercise", "name": "example" }));
    assert_eq!(told["items"].as_array().map(Vec::len), Some(19));
    assert!(!told.to_string().contains("Because"));
    let answers: Value = Answers::parse(&RIGHT.replace("answer = none", "answer = NONE"))
        .unwrap()
        .given
        .into_iter()
        .map(|(id, answer)| (id, Value::from(answer)))
        .collect::<serde_json::Map<_, _>>()
        .into();
    let mut few = answers.clone();
    few["who"] = json!("n7");
    few["why"] = json!("");
    let told = ask(json!({ "do": "predict", "name": "example", "answers": few }));
    assert_eq!(told["problems"].as_object().map(serde_json::Map::len), Some(2), "{told}");
    let told = ask(json!({ "do": "predict", "name": "example", "answers": answers }));
    assert_eq!(told["marks"][3]["right"], "a d", "{told}");
    assert!(
        ask(json!({ "do": "begin", "plot": told["worlds"]["world"] }))["worlds"][0]["moments"][0][0]
            == "calm"
    );
    let task = ask(json!({ "do": "task", "name": "example", "id": "lose", "answer": answers["lose"] }));
    let seen = ask(json!({ "do": "begin", "plot": task["plot"] }));
    assert!(seen["worlds"][0]["goals"][0].is_u64(), "{}", seen["worlds"][0]["goals"]);
    let strikes = seen["worlds"][0]["strikes"].as_array().expect("a list");
    let strikes: Vec<String> =
        strikes.iter().map(|it| format!("{} {}", it[0], it[1].as_str().expect("a text"))).collect();
    let done = ask(json!({ "do": "done", "name": "example", "id": "lose", "answer": strikes.join("\n") }));
    assert_eq!((&done["reached"], &done["explanation"]), (&json!(true), &json!("Because")), "{done}");
    let file = ask(json!({ "do": "answers", "name": "example", "answers": answers }));
    assert_eq!(file["points"], file["of"], "{file}");
    let again = ask(json!({ "do": "restore", "file": file["file"] }));
    assert_eq!(again["answers"], answers);
}

/// Goal: only who has the secret can judge, and no file names the bug.
#[test]
fn a_secret_plants_a_bug_that_the_files_do_not_name() {
    // Runs that are found soon are as good here.
    let plant = |secret| planted::plant_as(secret, 1, 5);
    let files = plant("a long secret").unwrap();
    let exercise = Exercise::read("find-it", &files).unwrap();
    assert!(exercise.is_planted_by("a long secret") && !exercise.is_planted_by("another"));
    let key = exercise.key().unwrap();
    let right = exercise.right(&key, exercise.items.len() - 1).expect("a question");
    let choices = files["exercise"].lines().filter(|line| line.starts_with("  choice")).count();
    assert!(
        choices > 10 && files["exercise"].matches(&right).count() == 1,
        "{right} is one choice among others"
    );
    let answers: Vec<(String, String)> = exercise
        .items
        .iter()
        .enumerate()
        .map(|(place, item)| (item.id.clone(), exercise.right(&key, place).expect("a question")))
        .collect();
    let marks = exercise.judge(&key, &Answers { exercise: None, given: answers });
    assert!(marks.iter().all(|mark| mark.reason.is_none()), "{marks:?}");
}
