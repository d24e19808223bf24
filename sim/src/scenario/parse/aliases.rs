//! Standard terms for the keywords of the first version of the language. Both spellings are accepted.

/// Aliases of the words that begin a line of the header: the alias, and the original keyword.
pub(super) const HEADER: &[(&str, &str)] = &[
    ("description", "teaches"),
    ("nodes", "machines"),
    ("transactional-producer", "transactor"),
    ("step-timeout", "patience"),
];

/// Aliases of the words that begin a step. A client with such a name takes precedence.
pub(super) const STEPS: &[(&str, &str)] = &[
    ("partition", "cut"),
    ("drop", "lose"),
    ("inject", "strike"),
    ("corrupt", "rot"),
    ("repair", "sound"),
    ("reassign", "move"),
    ("relocate", "carry"),
    ("revoke", "forget"),
];

/// The original keyword for an alias; any other word unchanged.
pub(super) fn original<'a>(aliases: &[(&str, &'static str)], word: &'a str) -> &'a str {
    aliases.iter().find(|(alias, _)| *alias == word).map_or(word, |(_, keyword)| keyword)
}

#[cfg(test)]
mod tests {
    use crate::scenario::{Scenario, parse};

    fn actions(scenario: &Scenario) -> Vec<String> {
        scenario.script.iter().map(|step| format!("{:?}", step.action)).collect()
    }

    #[test]
    fn an_alias_means_the_same_as_its_keyword() {
        let clients = "topic t on n0 n1\nproducer p to t-0\nconsumer c of t-0 with user=ann\n";
        let old = format!(
            "title T\nteaches a\n b\nmachines n0 n1\n{clients}transactor x\npatience 2s\nexpect holds\n"
        );
        let new = format!(
            "title T\ndescription a\n b\nnodes n0 n1\n{clients}transactional-producer x\nstep-timeout 2s\n\
             expect no-violation\n"
        );
        for (keyword, alias) in [
            ("cut n0 from n1", "partition n0 from n1"),
            ("lose answer Produce from n0 to p", "drop response Produce from n0 to p"),
            ("strike crash at 1s", "inject crash at 1s"),
            ("rot t-0 on n0", "corrupt t-0 on n0"),
            ("sound disk of n0", "repair disk of n0"),
            ("meanwhile move t-0 to n1", "meanwhile reassign t-0 to n1"),
            ("carry t-0 on n0 to /a", "relocate t-0 on n0 to /a"),
            ("forget ann", "revoke ann"),
            ("p sends a and hears nothing", "p sends a and receives nothing"),
            ("p hears NONE", "p receives NONE"),
            ("c reads on for 1s", "c polls for 1s"),
            ("c starts over", "c rewinds"),
            ("x lets go", "x cancels"),
            ("expect somebody but n0 leads t-0", "expect some broker except n0 leads t-0"),
            ("expect excused lost-by-power 1", "expect allowed-loss lost-by-power 1"),
            ("expect p has heard NONE", "expect p has received NONE"),
            ("expect p is answered Produce", "expect p receives response Produce"),
            ("expect n0 is answered Fetch", "expect n0 receives response Fetch"),
            ("expect n0 is asked Fetch by n1", "expect n0 receives request Fetch from n1"),
            ("expect n0 says \"a b\"", "expect n0 logs \u{201c}a b\u{201d}"),
        ] {
            let read = |header: &str, step: &str| {
                parse("x", "", &format!("{header}script\n  {step}\n"))
                    .unwrap_or_else(|error| panic!("{step}: {error}"))
            };
            let (old, new) = (read(&old, keyword), read(&new, alias));
            assert_eq!(actions(&old), actions(&new));
            assert_eq!((old.teaches, old.patience_ms), (new.teaches, new.patience_ms));
        }
    }

    #[test]
    fn a_client_may_be_named_like_an_alias() {
        let text = "title T\nteaches a\nmachines n0\ntopic t on n0\nproducer drop to t-0\nproducer revoke to t-0\n\
                    script\n  drop sends a\n  meanwhile revoke sends b\n";
        assert_eq!(parse("x", "", text).expect("it is valid").records(), ["a", "b"]);
    }
}
