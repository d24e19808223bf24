use std::collections::BTreeSet;

use klamm_common::rng::Rng;
use klamm_common::security::Principal;
use klamm_common::security::acl::{Acl, Authorizer, PatternType, Permission};

use crate::Operation::{All, ClusterAction, Read, Write};
use crate::audit::{Entry, Outcome};
use crate::*;

fn acl(permission: Permission, principal: &str, operation: Operation, resource: &Resource) -> Acl {
    let (resource_type, name) = resource.stored();
    Acl {
        resource_type,
        pattern: PatternType::Literal,
        name,
        principal: principal.into(),
        host: "*".into(),
        operation,
        permission,
    }
}

fn text(rng: &mut Rng) -> String {
    (0..=rng.below(6))
        .map(|_| ["a", "B", ":", "&", "=", "${x}", "ü", " ", "\n", "%", "user"][rng.below(11) as usize])
        .collect()
}

#[test]
fn permissions_on_topics_and_a_permissive_default_grant_nothing_in_a_service() {
    let mut acls = Role::Owner.acls(&Principal::user("alice"), "k").unwrap();
    acls.push(acl(Permission::Allow, "User:alice", All, &Kind::TOPIC.named("*")));
    let policy = Policy::new(Authorizer { allow_if_no_acl: true, ..Authorizer::default() }, acls);

    let alice = Actor::user("alice");
    assert!(policy.allows(&alice, Read, &Kind::GROUP.named("sql")));
    assert!(policy.allows(&alice, Read, &Kind::Sql.named("Kept")));
    for kind in Kind::OF_SERVICES {
        assert!(!policy.allows(&alice, ClusterAction, &kind.named("sql")), "{kind:?}");
    }
}

#[test]
fn a_deny_for_one_group_overrides_an_allow_for_another() {
    let subject = Kind::Subject.named("pay");
    let acls = vec![
        acl(Permission::Allow, "Group:hr", Write, &subject),
        acl(Permission::Deny, "Group:guests", Read, &subject),
    ];
    let policy = Policy::new(Authorizer::default(), acls);
    let reads = |groups: &[&str]| {
        policy.allows(
            &Actor { groups: groups.iter().copied().collect(), ..Actor::user("hr") },
            Read,
            &subject,
        )
    };

    assert_eq!([reads(&[]), reads(&["hr"]), reads(&["hr", "guests"])], [false, true, false]);
}

#[test]
fn the_roles_of_teams_share_no_acl() {
    let acls: Vec<_> =
        Role::ALL[..4].iter().flat_map(|role| role.acls(&Principal::user("a"), "p").unwrap()).collect();
    assert_eq!(BTreeSet::from_iter(&acls).len(), acls.len());
}

#[test]
fn any_actor_and_resource_survive_their_stored_form() {
    let rng = &mut Rng::new(1);
    for _ in 0..2_000 {
        let actor = Actor {
            name: text(rng).into(),
            groups: (0..rng.below(3)).map(|_| text(rng)).collect(),
            address: "::1".parse().ok(),
        };
        assert!(actor.encode().bytes().all(|byte| byte.is_ascii_graphic() && byte != b'$'));
        assert_eq!(Actor::decode(actor.encode().as_bytes()), Some(actor));

        let resource = Kind::OF_SERVICES[rng.below(4) as usize].named(&text(rng));
        let (resource_type, name) = resource.stored();
        assert_eq!(Resource::from_stored(resource_type, &name), resource);
    }
    assert_eq!(Actor::decode(b"user=a&user=b"), None);
}

#[test]
fn a_flood_of_denials_is_bounded_counted_and_hides_no_change() {
    for sources in [1, 5, 50_000] {
        let (mut limit, rng) = (FloodLimit::default(), &mut Rng::new(sources));
        let denials = (0..50_000).map(|_| Entry {
            address: rng.below(sources).to_string().into(),
            resource: rng.below(1_000).to_string().into(),
            outcome: Outcome::Denied,
            ..Entry::default()
        });
        let admitted = denials.filter_map(|entry| limit.admit(entry)).count() as u64;
        assert_eq!(admitted, (200 * sources).min(2_000));

        let change =
            Entry { outcome: Outcome::Success, detail: "ü".repeat(9_999).into(), ..Entry::default() };
        assert_eq!(limit.admit(change).unwrap().detail.len(), 1_024);
        let summaries = limit.summarize();
        assert!(summaries.len() <= 4_001);
        assert_eq!(admitted + summaries.iter().map(|(_, count)| count).sum::<u64>(), 50_000);
    }
}
