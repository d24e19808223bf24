//! Every scenario that comes with the simulator ends as its file says, with and without deliberate mistakes.

use klamm_core::flaw::Flaw;
use klamm_sim::scenario::{all, compare, parse, play};

/// Seeds each scenario is played with on the correct core: other latencies, the same story.
const SEEDS: u64 = 3;

/// Goal: what the files teach is so. Method: each is played with some seeds, and compared with what it expects.
#[test]
fn every_scenario_ends_as_it_says() {
    let mut wrong = Vec::new();
    for scenario in all() {
        for seed in 1..=SEEDS {
            let outcome = play(&scenario, seed, None, None);
            if let Err(sentence) = compare(&scenario, None, &outcome) {
                wrong.push(format!("{} with seed {seed}: {sentence}", scenario.name));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Goal: the checks bite. Method: with each mistake that a file names, the check that it names fires.
#[test]
fn every_flaw_that_a_scenario_names_is_noticed() {
    let mut wrong = Vec::new();
    let mut noticed = std::collections::BTreeSet::new();
    for scenario in all() {
        for (flaw, _) in &scenario.expects.flawed {
            let outcome = play(&scenario, 1, Some(*flaw), None);
            match compare(&scenario, Some(*flaw), &outcome) {
                Ok(()) => {
                    noticed.insert(*flaw);
                }
                Err(sentence) => wrong.push(format!("{} with {}: {sentence}", scenario.name, flaw.slug())),
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    let hard = [
        Flaw::LsoOffByOne,
        Flaw::IsrJoinBelowEpochStart,
        Flaw::StaleBrokerEpochJoinsIsr,
        Flaw::LeadershipAba,
    ];
    assert!(hard.iter().all(|flaw| noticed.contains(flaw)), "{noticed:?}");
}

#[test]
fn the_same_seed_plays_the_same_run() {
    let scenario = all().into_iter().find(|scenario| scenario.name == "leader-epochs").expect("it is there");
    let digest = |seed| play(&scenario, seed, None, None).digest;
    assert_eq!(digest(5), digest(5));
    assert_ne!(digest(5), digest(6));
}

/// What is wrong in a file is told with line and column, and the nearest word.
#[test]
fn errors_name_the_place_and_suggest() {
    let head = "title x\nteaches y\nmachines n0 n1\ntopic t on n0 n1\nproducer p to t-0\nexpect holds\n";
    let error = |text: &str| parse("x", "", &format!("{head}{text}")).unwrap_err().to_string();
    let cases = [
        ("script\n  p sendz a\n", "8:5: unknown producer action \"sendz\"; did you mean \"sends\"?"),
        ("script\n  kil n0\n", "8:3: unknown client or step \"kil\"; did you mean \"kill\"?"),
        ("script\n  kill n7\n", "8:8: unknown node \"n7\"; did you mean \"n0\"?"),
        ("script\n  wait 5\n", "8:8: invalid duration \"5\"; use a form such as 200us, 50ms or 3s"),
        (
            "script\n  p sends a and hears NOT_ENOUGH_REPLICA\n",
            "8:23: unknown error code \"NOT_ENOUGH_REPLICA\"; did you mean \"NOT_ENOUGH_REPLICAS\"?",
        ),
        (
            "script\n  when n0 leads t-0\n    wait 1s\n",
            "9:5: a step in a \"when\" block cannot wait; start a client step with \"meanwhile\"",
        ),
        ("script\n  when n0 leads t-0\n", "8:20: expected indented steps below \"when\""),
        ("script\n  cut n0 n1\n", "8:12: expected \"from\" at the end of the line"),
        (
            "with ack-before-fsink expect ACK\nscript\n",
            "7:6: unknown injected bug \"ack-before-fsink\"; did you mean \"ack-before-fsync\"?",
        ),
        (
            "set replica.lag.time.max = 5\nscript\n",
            "7:5: unknown configuration key \"replica.lag.time.max\"; did you mean \"replica.lag.time.max.ms\"?",
        ),
        (
            "topic u on n0 with min.insync.replica=1\nscript\n",
            "7:20: unknown topic setting \"min.insync.replica\"; did you mean \"min.insync.replicas\"?",
        ),
        (
            "script\n  fail reads of n0\n",
            "8:8: unknown disk operation \"reads\"; expected one of: writes, syncs",
        ),
        (
            "member m of g with protocol=shared\nscript\n",
            "7:20: invalid value \"shared\" for protocol; expected classic or consumer or streams or share",
        ),
        (
            "member m of g with protocol=share\nscript\n  m taks a from t-0\n",
            "9:5: unknown share group member action \"taks\"; did you mean \"takes\"?",
        ),
        (
            "consumer c of t-0 with user=alice\nscript\n  allow alise to read t\n",
            "9:9: unknown user \"alise\"; did you mean \"alice\"?",
        ),
        (
            "consumer c of t-0 with user=alice\nscript\n  allow alice to reed t\n",
            "9:18: unknown operation \"reed\"; did you mean \"read\"?",
        ),
        ("script\n  add voter leader(quorum)\n", "8:13: expected a node name such as n0"),
        ("", "6:1: missing \"script\" line"),
    ];
    for (text, expected) in cases {
        let told = error(text);
        assert!(told.starts_with(expected) || told == expected, "{text}\n  told {told}\n  not  {expected}");
    }
}
