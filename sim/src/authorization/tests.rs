use klamm_core::api::served;
use klamm_core::edge::ListenerKind;
use klamm_core::image::MetadataImage;
use klamm_core::sorted::SortedSet;
use klamm_wire::messages::create_acls_request::AclCreation;
use klamm_wire::messages::{CreateAclsRequest, DeleteAclsRequest, Request};
use klamm_wire::metadata_records::{
    AccessControlEntryRecord, MetadataRecord, NoOpRecord, RemoveAccessControlEntryRecord,
};
use klamm_wire::{ApiKey, Uuid};

use super::acl::{ALLOW, Binding, DENY, Kind, LITERAL, Op, PREFIXED, Rights};
use super::attempt::{Attempt, HOSTS, Item, Resources, Sessions, USERS};
use super::copy::as_sent;
use super::grants::all_acls;
use super::images::Images;
use super::model::Model;
use super::rules::rule;
use crate::random::Stream;

/// The APIs that restricted users do not send, and why.
const EXEMPT: [(ApiKey, &str); 2] = [
    (ApiKey::SaslHandshake, "precedes authentication; the guests send it"),
    (ApiKey::SaslAuthenticate, "is the authentication; the guests send it"),
];

#[test]
fn every_api_is_generated_in_every_version_or_exempt() {
    let random = &mut Stream::new(1, "test");
    let topics = vec![Item::topic("a", Some(Uuid([1; 16])), random), Item::topic("b", None, random)];
    let resources = Resources { topics, copy_of: Some(0), creates_topics: true, ..Resources::default() };
    for api in served() {
        let is_exempt = EXEMPT.iter().any(|(key, _)| *key == api.key);
        let has_rule = rule(api.key, api.min_version, ListenerKind::Broker, false).is_some();
        assert_ne!(has_rule, is_exempt, "{} needs either a rule or an exemption", api.key.name());
        if is_exempt {
            continue;
        }
        let mut versions = SortedSet::new();
        for _ in 0..300 {
            let attempt = Attempt::draw(random, api, &resources, (USERS[0], &Sessions::default()));
            let sent = as_sent(&attempt.request(0), attempt.version, attempt.listener);
            assert_eq!(sent.header.api_key, api.key);
            versions.insert(attempt.version);
        }
        assert!(versions.into_iter().eq(api.min_version..=api.max_version), "{}", api.key.name());
    }
}

fn creation(permission_type: i8, operation: Op, resource_pattern_type: i8, name: &str) -> AclCreation {
    AclCreation {
        resource_type: Kind::Topic as i8,
        resource_name: name.into(),
        resource_pattern_type,
        principal: USERS[0].into(),
        host: "*".into(),
        operation: operation as i8,
        permission_type,
    }
}

#[test]
fn only_an_allow_implies_describe_and_a_deny_wins() {
    let acls = [
        creation(ALLOW, Op::Write, PREFIXED, "orders"),
        creation(DENY, Op::Write, LITERAL, "orders-eu"),
        creation(DENY, Op::All, PREFIXED, "orders-us"),
    ]
    .map(|creation| Binding::of(&creation));
    let (principal, host) = (USERS[0], HOSTS[0]);
    let rights =
        Rights { acls: acls.iter().collect(), principal, host, is_super_user: false, allow_if_no_acl: true };
    let allowed = |name| [Op::Write, Op::Describe, Op::Read].map(|op| rights.allows(op, Kind::Topic, name));
    assert_eq!(allowed("orders"), [true, true, false]);
    assert_eq!(allowed("orders-eu"), [false, true, false]);
    assert_eq!(allowed("orders-us-1"), [false, false, false]);
    assert_eq!(allowed("order"), [true, true, true], "no ACL covers it");
    assert!(!Rights { principal: USERS[1], ..rights }.allows(Op::Describe, Kind::Topic, "orders"));
}

/// A request for one ACL, and the records that add and remove it.
fn one_acl() -> (Request, MetadataRecord, MetadataRecord) {
    let (acl, id) = (creation(ALLOW, Op::Read, LITERAL, "t"), Uuid([1; 16]));
    let added = AccessControlEntryRecord {
        id,
        resource_type: acl.resource_type,
        resource_name: acl.resource_name.clone(),
        pattern_type: LITERAL,
        principal: acl.principal.clone(),
        host: acl.host.clone(),
        operation: acl.operation,
        permission_type: ALLOW,
    };
    (
        CreateAclsRequest { creations: vec![acl] }.into(),
        added.into(),
        RemoveAccessControlEntryRecord { id }.into(),
    )
}

fn append(model: &mut Model, image: &mut MetadataImage, record: &MetadataRecord) -> Result<(), String> {
    image.apply(image.offset + 1, record);
    model.reached(image)
}

#[test]
fn an_acknowledged_change_explains_nothing_later_but_one_of_unknown_outcome_does() {
    for is_acknowledged in [true, false] {
        let (create, added, removed) = one_acl();
        let (mut model, mut image) = (Model::default(), MetadataImage::new(Uuid::ZERO));
        let number = model.requested(&create, -1).expect("a change");
        assert_eq!(append(&mut model, &mut image, &added), Ok(()));
        if is_acknowledged {
            assert_eq!(model.acknowledged(number), Ok(()));
        }
        model.requested(&DeleteAclsRequest { filters: vec![all_acls()] }.into(), 0);
        assert_eq!(append(&mut model, &mut image, &removed), Ok(()));
        assert_eq!(append(&mut model, &mut image, &added).is_err(), is_acknowledged);
        let counts: Vec<usize> = model.between(0, 1).map(|state| state.acls().len()).collect();
        assert_eq!(counts, [1, 0]);
    }
}

#[test]
fn an_acknowledged_deletion_must_take_effect() {
    let (create, added, _) = one_acl();
    let (mut model, mut image) = (Model::default(), MetadataImage::new(Uuid::ZERO));
    let number = model.requested(&create, -1).expect("a change");
    assert_eq!(append(&mut model, &mut image, &added).and(model.acknowledged(number)), Ok(()));
    let number =
        model.requested(&DeleteAclsRequest { filters: vec![all_acls()] }.into(), 0).expect("a change");
    assert_eq!(append(&mut model, &mut image, &NoOpRecord::default().into()), Ok(()));
    assert!(model.acknowledged(number).is_err_and(|sentence| sentence.contains("to delete the ACL ALLOW")));
}

#[test]
fn images_must_be_equal_only_at_equal_offsets() {
    let (_, added, _) = one_acl();
    let mut images = Images::default();
    let (with, without) = (MetadataImage::from_snapshot(Uuid::ZERO, 5, [&added]), |end| {
        MetadataImage::from_snapshot(Uuid::ZERO, end, [])
    });
    assert_eq!(images.compare(0, &with), Ok(true));
    assert_eq!(images.compare(1, &with), Ok(false));
    assert_eq!(images.compare(1, &without(4)), Ok(true));
    assert!(images.compare(1, &without(5)).is_err_and(|sentence| sentence.contains("it lacks")));
}
