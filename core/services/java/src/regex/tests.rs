use proptest::prelude::*;

use super::*;

#[test]
fn patterns_have_javas_meaning() {
    for (pattern, text, expected) in [
        ("orders", "orders-1", false),
        ("a|ab", "ab", true),
        (r"\Qa.b\E+", "a.bb", true),
        (r"\Qa.b", "axb", false),
        (r"\w+", "größe", false),
        (r"\d", "٣", false),
        ("(?i)ok", "OK", true),
        ("(?i)ä", "Ä", false),
        ("(?i:[a-c])d", "BD", false),
        (".", "\r", false),
        ("(?s).", "\r", true),
        (r"(?m)^a$\r\n^b$", "a\r\nb", true),
        (r"(?m)a\r$\n", "a\r\n", false),
        (r".*[\-\.]internal", "mm2.internal", true),
        ("[a-z&&[^b]]+", "abc", false),
        ("[]a-]+", "]-a", true),
        ("[[:alpha:]]", "b", false),
        (r"\<\p{Alpha}\P{Digit}\p{Lu}", "<a-Ä", true),
        ("^(?!__).*$", "__consumer_offsets", false),
        (r"(?<x>a)\k<x>\11", "aaa1", true),
        ("a++a", "aaa", false),
    ] {
        assert_eq!(Regex::new(pattern).unwrap().matches(text), Ok(expected), "{pattern} on {text}");
    }
}

#[test]
fn invalid_and_unsupported_patterns_are_rejected() {
    for pattern in
        ["*", "a**", "(a", "a)", "[a", "a{", "[z-a]", r"\y", r"\G", "(?x)a", "(?P<n>a)", r"\p{InGreek}"]
    {
        assert!(Regex::new(pattern).is_err(), "{pattern}");
    }
}

#[test]
fn replacements_follow_javas_rules() {
    let regex = Regex::new(r"(?<db>\w+)\.(x)?(.*)").unwrap();
    let replace = |text| regex.replacement(text).and_then(|it| regex.replace_first("shop.orders", &it));
    assert_eq!(replace(r"$3_${db}$2$10\$").unwrap(), "orders_shopshop0$");
    for invalid in ["$4", "${other}", "$", "$x", "\\"] {
        assert!(replace(invalid).is_err(), "{invalid}");
    }
}

#[test]
fn catastrophic_backtracking_ends_in_an_error() {
    let regex = Regex::new(r"(a|aa)+\1(?=b)").unwrap();
    assert_ne!(regex.matches(&format!("{}cb", "a".repeat(60))), Ok(true));
}

fn ranges(pattern: &str, text: &str) -> Result<Vec<Range<usize>>, RegexError> {
    Regex::new(pattern).unwrap().find_all(text).map(|found| Ok(found?.range())).collect()
}

#[test]
fn a_repeated_reluctant_group_matches_as_in_java() {
    let found = Regex::new("([^a]+?)*.").unwrap().find_all("bbc").next().unwrap().unwrap();
    assert_eq!(found.range(), 0..3);
}

#[test]
fn the_limit_covers_lookaround_and_the_sum_over_all_matches() {
    let text = "a".repeat(5_000);
    for pattern in ["(?=a*b)|a", "(?<=b.*)|a", "(?>a*)b|a", r"(a*)\1b|a"] {
        let regex = Regex::new(pattern).unwrap();
        let mut search = regex.search(&text);
        assert!(search.by_ref().last().unwrap().is_err(), "{pattern}");
        assert!(search.steps() < 2_000_000, "{pattern} took {} steps", search.steps());
    }
}

#[test]
fn patterns_without_lookaround_and_backreferences_need_no_quadratic_time() {
    let text = "a".repeat(20_000);
    for (pattern, count) in [(".*error", 0), ("(a|aa)+b", 0), ("a*b|a", text.len()), ("(.*a){5}b", 0)] {
        assert_eq!(ranges(pattern, &text).map(|all| all.len()), Ok(count), "{pattern}");
    }
    assert_eq!(ranges("(a*)*b", &text[..200]), Ok(Vec::new()));
}

#[test]
fn repeated_and_nested_groups_have_a_limit() {
    let nested = "(".repeat(50_000) + &")".repeat(50_000);
    for pattern in ["((a|b){1000}){1000}", "(?:(?:(?:){9999}){9999}){9999}", &nested] {
        assert!(Regex::new(pattern).is_err());
    }
    assert_eq!(Regex::new("a{2000000000}").unwrap().matches("aaa"), Ok(false));
}

/// Patterns that mean the same to `fancy-regex`. No repeated group can be empty.
fn common_pattern() -> impl Strategy<Value = String> {
    let atom = "([abé.]|\\[\\^a\\])(\\+|\\+\\?|\\{1,2\\})?";
    atom.prop_recursive(3, 12, 2, |inner| {
        let forms = ["1 2", "(1|2)", "(1)*2", "(?:1)*?2", "(1)?2", "(?=1)2", "(?!1)2", "(?>1)2", "(?<!a)1 2"];
        (proptest::sample::select(forms.to_vec()), inner.clone(), inner).prop_map(|(form, first, second)| {
            let part = |next| match next {
                '1' => first.clone(),
                '2' => second.clone(),
                ' ' => String::new(),
                other => other.to_string(),
            };
            form.chars().map(part).collect()
        })
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, rng_seed: proptest::test_runner::RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn matches_equal_those_of_another_engine(pattern in common_pattern(), text in "[abé]{0,12}") {
        // The other engine differs from Java for a repeated group that is only a reluctant repetition.
        prop_assume!(!pattern.contains("+?)*") && !pattern.contains("+?)?"));
        let other = fancy_regex::Regex::new(&pattern).unwrap();
        let expected: Vec<_> = other.find_iter(&text).map(|found| found.unwrap().range()).collect();
        prop_assert_eq!(ranges(&pattern, &text), Ok(expected));
    }

    #[test]
    fn remembering_failures_changes_no_match(pattern in r"[ab()|*+?]{1,9}", text in "[ab]{0,8}") {
        let Ok(regex) = Regex::new(&pattern) else { return Ok(()) };
        let slots = |search: Search<'_, '_>| search.map(|found| found.unwrap().slots).collect::<Vec<_>>();
        let mut remembering = regex.search(&text);
        remembering.matcher.remember_failures();
        prop_assert_eq!(slots(remembering), slots(regex.search(&text)));
    }

    #[test]
    fn no_pattern_panics(pattern in r"[\[\](){}\\?*+|^$&<>,=!:a-cikpuxQEé0-2-]{0,10}") {
        if let Ok(regex) = Regex::new(&pattern) {
            prop_assert!(regex.matches("abc").is_ok());
        }
    }
}
