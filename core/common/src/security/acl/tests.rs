use klamm_wire::Uuid;

use super::*;
use crate::security::Principal;

/// Rules as `allow|deny NAME PRINCIPAL OPERATION [HOST]`, about topics; a name that ends with `~` is a beginning.
fn acls(rules: &[&str]) -> Acls {
    let mut acls = Acls::default();
    for (id, rule) in (1..).zip(rules) {
        acls.insert(Uuid([id; 16]), acl(rule));
    }
    acls
}

fn acl(rule: &str) -> Acl {
    let mut words = rule.split(' ');
    let mut next = || words.next().unwrap_or("*");
    let permission = Permission::parse(next()).expect("allow or deny");
    let name = next();
    Acl {
        resource_type: ResourceType::Topic,
        pattern: if name.ends_with('~') { PatternType::Prefixed } else { PatternType::Literal },
        name: name.trim_end_matches('~').into(),
        principal: next().into(),
        operation: Operation::parse(next()).expect("an operation"),
        host: next().into(),
        permission,
    }
}

fn asker(name: &str, host: &str) -> Asker {
    Asker { principal: Principal::user(name), host: Host::parse(host) }
}

fn may(acls: &Acls, name: &str, operation: Operation, topic: &str) -> bool {
    let authorizer = Authorizer::default();
    authorizer.decide(acls, &asker(name, "10.0.0.5"), operation, ResourceType::Topic, topic).is_allowed()
}

#[test]
fn a_rule_that_denies_wins_over_longer_names() {
    let acls = acls(&["allow orders-eu User:alice Read", "deny ord~ User:alice Read", "allow * User:* Read"]);
    assert!(!may(&acls, "alice", Operation::Read, "orders-eu"));
    assert!(may(&acls, "alice", Operation::Read, "other"));
    assert!(may(&acls, "bob", Operation::Read, "orders-eu"));
}

/// Goal: every beginning is found, also behind names that sort between.
#[test]
fn all_beginnings_of_a_name_are_found() {
    let acls = acls(&[
        "allow f~ User:a Read",
        "allow foo~ User:b Read",
        "allow foobar~ User:c Read",
        "allow foobaz~ User:d Read",
        "allow fooa~ User:d Read",
        "allow fb~ User:d Read",
        "allow ü~ User:e Read",
        "allow ö~ User:d Read",
    ]);
    for name in ["a", "b", "c"] {
        assert!(may(&acls, name, Operation::Read, "foobar"), "{name}");
    }
    assert!(!may(&acls, "d", Operation::Read, "foobar"));
    assert!(may(&acls, "e", Operation::Read, "übrig"));
}

#[test]
fn who_may_change_something_may_see_it_and_not_the_other_way_round() {
    let acls = acls(&["allow t User:a Write", "deny u User:a Write", "allow u User:a Describe"]);
    assert!(may(&acls, "a", Operation::Describe, "t"));
    assert!(!may(&acls, "a", Operation::Read, "t"));
    assert!(may(&acls, "a", Operation::Describe, "u"), "to deny writing does not deny seeing");
    assert!(!may(&acls, "a", Operation::DescribeConfigs, "t"));
}

#[test]
fn the_configuration_decides_where_no_rule_is_about_the_resource() {
    let acls = acls(&["allow t User:a Read", "allow t User:a Read 10.0.0.9"]);
    let open = Authorizer {
        allow_if_no_acl: true,
        super_users: Authorizer::parse_super_users(" User:root ;;User:CN=a;").expect("principals"),
    };
    let decide = |name: &str, topic: &str| {
        open.decide(&acls, &asker(name, "10.0.0.5"), Operation::Read, ResourceType::Topic, topic)
    };
    assert_eq!(decide("b", "t"), Decision::NotAllowed);
    assert_eq!(decide("b", "u"), Decision::NoAcl { allowed: true });
    assert_eq!(decide("root", "t"), Decision::SuperUser);
    assert_eq!(Authorizer::parse_super_users("User:a;b"), Err("b".into()));
}

#[test]
fn a_rule_counts_for_its_host_only() {
    let acls = acls(&["allow t User:a Read 10.0.0.9"]);
    let decide = |host| {
        let authorizer = Authorizer::default();
        authorizer.decide(&acls, &asker("a", host), Operation::Read, ResourceType::Topic, "t").is_allowed()
    };
    assert!(decide("10.0.0.9") && decide("::ffff:10.0.0.9"));
    assert!(!decide("10.0.0.5"));
}

/// Goal: a producer id is for whoever may write somewhere. Source: KIP-679.
#[test]
fn somebody_may_write_to_any_topic_unless_every_one_is_denied() {
    let any = |rules: &[&str]| {
        let asker = asker("a", "10.0.0.5");
        Authorizer::default().decide_for_any(&acls(rules), &asker, Operation::Write, ResourceType::Topic)
    };
    assert!(any(&["allow t User:a Write"]));
    assert!(!any(&[]) && !any(&["allow t User:b Write"]));
    assert!(!any(&["allow t User:a Write", "deny t User:* All"]));
    assert!(!any(&["allow tea~ User:a Write", "deny t~ User:a Write"]));
    assert!(any(&["allow tea~ User:a Write", "deny teas~ User:a Write"]));
    assert!(!any(&["allow t User:a Write", "deny * User:a Write"]));
}

#[test]
fn what_is_taken_back_leaves_nothing_behind() {
    let rules = ["allow t User:a Read", "deny t~ User:* All", "allow t User:a Write"];
    let mut acls = acls(&rules);
    assert_eq!((acls.len(), acls.iter().count()), (3, 3));
    for (id, rule) in (1..).zip(rules) {
        acls.remove(Uuid([9; 16]), &acl(rule));
        acls.remove(Uuid([id; 16]), &acl(rule));
    }
    assert_eq!(acls, Acls::default());
}

/// Goal: InitProducerId, and creating, describing or deleting one ACL, examine no ACLs of other users or resources. Method: the
/// candidates are counted among 10,000 others.
#[test]
fn lookups_examine_no_unrelated_acls() {
    let own = acl("allow shared User:alice Write");
    let mut acls = acls(&["allow shared User:alice Write"]);
    for number in 0..5_000_u128 {
        let on_own_topic = acl(&alloc::format!("allow t{number} User:u{number} Write"));
        let on_shared_topic = acl(&alloc::format!("allow shared User:u{number} Write"));
        acls.insert(Uuid((2 * number).to_be_bytes()), on_own_topic);
        acls.insert(Uuid((2 * number + 1).to_be_bytes()), on_shared_topic);
    }
    let grants = |name| acls.grants(&Principal::user(name), Operation::Write, ResourceType::Topic).count();
    assert_eq!((acls.len(), grants("alice"), grants("nobody")), (10_001, 1, 0));
    let filter =
        Filter { name: Some(own.name.clone()), principal: Some(own.principal.clone()), ..Filter::ANY };
    assert_eq!(
        (acls.candidates(&filter).len(), acls.select(&filter)),
        (1, alloc::vec![(Uuid([1; 16]), &own)])
    );
    assert!(acls.contains(&own) && !acls.contains(&acl("allow shared User:alice Read")));
}

/// Goal: the indexes agree with a plain list. Method: seeded insertions and removals over few names, principals and operations.
#[test]
fn indexes_agree_with_a_list() {
    use alloc::vec::Vec;

    let mut rng = crate::rng::Rng::new(35);
    let mut pick =
        |words: &[&'static str]| words[usize::try_from(rng.below(words.len() as u64)).expect("small")];
    let (mut indexed, mut list) = (Acls::default(), Vec::<(Uuid, Acl)>::new());
    for round in 0..3_000_u128 {
        let rule = acl(&[
            pick(&["allow", "allow", "deny"]),
            pick(&["a", "ab", "b", "a~", "ab~", "*"]),
            pick(&["User:a", "User:b", "User:*"]),
            pick(&["Write", "Read", "All"]),
            pick(&["*", "10.0.0.5", "10.0.0.9"]),
        ]
        .join(" "));
        assert_eq!(indexed.contains(&rule), list.iter().any(|(_, known)| *known == rule));
        let filter =
            Filter { name: Some(rule.name.clone()), principal: Some(rule.principal.clone()), ..Filter::ANY };
        assert_eq!(indexed.select(&filter).len(), list.iter().filter(|(_, it)| filter.selects(it)).count());
        indexed.insert(Uuid(round.to_be_bytes()), rule.clone());
        list.push((Uuid(round.to_be_bytes()), rule));
        if list.len() > 8 {
            let (id, oldest) = list.remove(0);
            indexed.remove(id, &oldest);
        }
        // These names stand for all others: each pattern matches one of them that no longer pattern does.
        let may_write =
            ["a", "ab", "b", "ax", "abx", "x"].iter().any(|it| may(&indexed, "a", Operation::Write, it));
        let asker = asker("a", "10.0.0.5");
        let any =
            Authorizer::default().decide_for_any(&indexed, &asker, Operation::Write, ResourceType::Topic);
        assert_eq!(any, may_write, "{list:?}");
    }
}
