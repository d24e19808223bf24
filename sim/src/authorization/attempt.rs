//! Random requests of restricted users in a form common to all APIs.

use core::fmt;

use klamm_core::api::{ServedApi, served};
use klamm_core::edge::ListenerKind;
use klamm_core::sorted::SortedMap;
use klamm_wire::messages::Response;
use klamm_wire::{ApiKey, Secret, Str, Uuid};

use super::acl::{CLUSTER, Kind, Op};
use super::rules::{Listing, Rule, rule};
use crate::random::Stream;

/// Restricted users. One name is a prefix of another, like many names here.
pub(crate) const USERS: [&str; 3] = ["User:tenant-0", "User:tenant-1", "User:tenant-10"];
/// Client addresses.
pub(crate) const HOSTS: [&str; 3] = ["127.0.0.1", "127.0.0.10", "127.0.0.2"];
/// Two groups for each protocol: classic, consumer, share, streams.
const GROUPS: [[&str; 2]; 4] =
    [["app", "app-eu"], ["app-live", "live"], ["app-queue", "queue"], ["app-etl", "orders"]];
const TRANSACTIONAL_IDS: [&str; 3] = ["app", "app-tx", "orders"];
/// The name of a `CLIENT_METRICS` resource. `""` is the default of all brokers, and a number the loggers of that node.
pub(crate) const CLIENT_METRICS: &str = "metrics";

/// A resource that a request names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Item {
    pub(crate) kind: Kind,
    pub(crate) name: Str,
    /// Of a topic; random if it does not exist.
    pub(crate) id: Uuid,
    pub(crate) exists: bool,
    /// The request would create this topic as a side effect.
    pub(crate) is_auto_created: bool,
}

impl Item {
    pub(crate) fn new(kind: Kind, name: impl Into<Str>) -> Self {
        Self { kind, name: name.into(), id: Uuid::ZERO, exists: true, is_auto_created: false }
    }

    pub(crate) fn topic(name: &str, id: Option<Uuid>, random: &mut Stream) -> Self {
        Self { id: id.unwrap_or_else(|| random.uuid()), exists: id.is_some(), ..Self::new(Kind::Topic, name) }
    }
}

/// A delegation token.
#[derive(Clone, Debug)]
pub(crate) struct Token {
    pub(crate) id: Str,
    pub(crate) owner: Str,
    pub(crate) hmac: Secret,
}

/// The resources that requests can name.
#[derive(Clone, Debug, Default)]
pub(crate) struct Resources {
    pub(crate) topics: Vec<Item>,
    /// The producer id and epoch of each transactional id.
    pub(crate) producers: SortedMap<Str, (i64, i16)>,
    pub(crate) token: Option<Token>,
    /// The id of the node, if requests go to a copy of it. Otherwise they must change nothing that other clients use.
    pub(crate) copy_of: Option<i32>,
    /// `auto.create.topics.enable`.
    pub(crate) creates_topics: bool,
}

/// The sessions of one client on one node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sessions {
    /// API version, session id and next epoch.
    fetch: Option<(i16, i32, i32)>,
    /// Group and next epoch.
    share: Option<(Str, i32)>,
}

impl Sessions {
    pub(crate) fn on_response(&mut self, attempt: &Attempt, response: &Response) {
        let next = attempt.session.1 + 1;
        let share = |is_open: bool| is_open.then(|| (attempt.group.clone(), next));
        match response {
            Response::Fetch(it) if next > 0 => {
                self.fetch = (it.session_id != 0).then_some((attempt.version, it.session_id, next));
            }
            Response::ShareFetch(it) => self.share = share(it.error_code.is_none()),
            Response::ShareAcknowledge(it) => self.share = share(it.error_code.is_none()),
            _ => {}
        }
    }
}

/// One request of a restricted user.
#[derive(Clone, Debug)]
pub(crate) struct Attempt {
    pub(crate) api: ApiKey,
    pub(crate) version: i16,
    pub(crate) listener: ListenerKind,
    /// A broker forwards it to the controller.
    pub(crate) is_forwarded: bool,
    pub(crate) rule: Rule,
    /// Produce and InitProducerId: transactional. Fetch: as a follower. Metadata: with auto-creation. ConsumerGroupHeartbeat: with a
    /// regular expression. DescribeTopicPartitions: one small page.
    pub(crate) variant: bool,
    pub(crate) group: Str,
    pub(crate) transactional_id: Str,
    /// Empty in a listing.
    pub(crate) items: Vec<Item>,
    /// The topics inside each item, or those that a cluster operation refers to. Empty for all.
    pub(crate) topics: Vec<Item>,
    /// Topics are named by id.
    pub(crate) by_id: bool,
    pub(crate) validate_only: bool,
    pub(crate) member_id: Str,
    pub(crate) producer: (i64, i16),
    /// Id and epoch of a fetch session; a share session has only the epoch.
    pub(crate) session: (i32, i32),
    pub(crate) token: Option<Token>,
    /// Varies offsets, values and the like.
    pub(crate) number: u16,
}

/// Whether an API can be sent without changing anything that other clients use.
fn is_harmless(api: &ServedApi, rule: &Rule) -> bool {
    use ApiKey as A;
    let validates = matches!(
        api.key,
        A::CreateTopics
            | A::CreatePartitions
            | A::AlterConfigs
            | A::IncrementalAlterConfigs
            | A::AlterClientQuotas
    );
    api.on_broker && (rule.is_read_only || validates || api.key == A::FindCoordinator)
}

/// An API of the broker's table. Those with items have more ways to fail, and are drawn more often.
pub(crate) fn draw_api(random: &mut Stream, resources: &Resources) -> ServedApi {
    let weight = |api: ServedApi| match rule(api.key, api.min_version, ListenerKind::Broker, false) {
        None => 0,
        Some(rule) if resources.copy_of.is_none() && !is_harmless(&api, &rule) => 0,
        Some(_) if matches!(api.key, ApiKey::Produce | ApiKey::Fetch | ApiKey::Metadata) => 12,
        Some(_) if matches!(api.key, ApiKey::CreateTopics | ApiKey::InitProducerId) => 8,
        Some(rule) if rule.items.is_some() => 4,
        Some(_) => 1,
    };
    let weights: Vec<u32> = served().map(weight).collect();
    served().nth(random.weighted(&weights)).expect("one weight for each API")
}

/// Between one and four different elements, in random order.
fn some<T>(random: &mut Stream, mut all: Vec<T>) -> Vec<T> {
    random.shuffle(&mut all);
    all.truncate(1 + random.index(4));
    all
}

fn draw_group(random: &mut Stream, api: ApiKey) -> &'static str {
    let protocol = ["Consumer", "Share", "Streams"].iter().position(|word| api.name().contains(word));
    let own = protocol.map_or(0, |index| index + 1);
    let protocol = if random.chance(800_000) { own } else { random.index(GROUPS.len()) };
    GROUPS[protocol][random.index(2)]
}

impl Resources {
    fn of_kind(&self, kind: Kind, api: ApiKey, random: &mut Stream) -> Vec<Item> {
        let mut names = match kind {
            Kind::Topic => return self.topics.clone(),
            Kind::Group => (0..4).map(|_| draw_group(random, api)).collect(),
            Kind::TransactionalId => TRANSACTIONAL_IDS.to_vec(),
            Kind::User => USERS.to_vec(),
            Kind::Cluster => vec!["", CLIENT_METRICS],
            Kind::DelegationToken => vec![self.token.as_ref().map_or("token", |token| &token.id)],
        };
        names.sort_unstable();
        names.dedup();
        names.into_iter().map(|name| Item::new(kind, name)).collect()
    }
}

impl Attempt {
    /// A request of this API, in any version that the broker serves.
    ///
    /// # Panics
    /// If the API has no rule.
    pub(crate) fn draw(
        random: &mut Stream,
        served: ServedApi,
        resources: &Resources,
        (principal, sessions): (&str, &Sessions),
    ) -> Self {
        use ApiKey as A;
        let (api, is_copy) = (served.key, resources.copy_of.is_some());
        let is_controller = !served.on_broker || (is_copy && served.on_controller && random.chance(200_000));
        let listener = if is_controller { ListenerKind::Controller } else { ListenerKind::Broker };
        let older = random
            .between(served.min_version.unsigned_abs().into(), served.max_version.unsigned_abs().into());
        let mut version = if random.chance(300_000) {
            served.max_version
        } else {
            i16::try_from(older).expect("a version")
        };
        let mut variant = is_copy && random.chance(if api == A::Fetch { 150_000 } else { 500_000 });
        let (mut group, mut session) = (Str::from(draw_group(random, api)), (0, -1));
        let number = u16::try_from(random.below(10_000)).expect("small");
        match api {
            A::Metadata if is_copy => variant |= version < 4,
            A::Metadata => version = version.max(4),
            // Older versions have no error code for the whole request.
            A::Fetch if is_controller => version = version.max(7),
            A::ConsumerGroupHeartbeat => variant &= version >= 1,
            A::Fetch if !variant && !is_controller => match sessions.fetch.filter(|_| random.chance(700_000))
            {
                Some((known, id, epoch)) => (version, session) = (known, (id, epoch)),
                None if version >= 7 && random.chance(500_000) => session = (0, 0),
                None => {}
            },
            A::ShareFetch | A::ShareAcknowledge => {
                let open = sessions.share.clone().filter(|_| random.chance(900_000));
                (group, session.1) = open.unwrap_or((group, 0));
            }
            _ => {}
        }
        // Other members would add topics that only they may describe.
        if api == A::ConsumerGroupHeartbeat && variant {
            group = format!("{group}-{}", random.bits()).into();
        }
        let transactional_id = Str::from(*random.pick(&TRANSACTIONAL_IDS));
        let mut attempt = Self {
            api,
            version,
            listener,
            is_forwarded: served.is_forwarded && !is_controller,
            rule: rule(api, version, listener, variant).expect("the API has a rule"),
            variant,
            group,
            producer: resources.producers.get(&transactional_id).copied().unwrap_or((1 << 40, 0)),
            transactional_id,
            items: Vec::new(),
            topics: some(random, resources.topics.clone()),
            by_id: match api {
                A::Produce | A::Fetch => version >= 13,
                A::OffsetCommit | A::OffsetFetch => version >= 10,
                A::Metadata => version >= 12 && random.chance(500_000),
                A::DeleteTopics => version >= 6 && random.chance(700_000),
                _ => matches!(api, A::ShareFetch | A::ShareAcknowledge),
            },
            validate_only: !is_copy,
            member_id: principal.replace("User:", "member-").into(),
            session,
            token: resources.token.clone(),
            number,
        };
        attempt.draw_items(random, resources);
        attempt
    }

    fn draw_items(&mut self, random: &mut Stream, resources: &Resources) {
        use ApiKey as A;
        let Some((mut kinds, _)) = self.rule.items else { return };
        let names_topics = match self.api {
            A::OffsetFetch => self.version < 2 || random.chance(500_000),
            A::DescribeShareGroupOffsets => random.chance(500_000),
            _ => false,
        };
        if !names_topics {
            self.topics.clear();
        }
        if self.rule.listing == Listing::Always
            || (self.rule.listing == Listing::Optional && random.chance(300_000))
        {
            self.by_id = false;
            return;
        }
        if self.api == A::FindCoordinator {
            let has_share = self.version >= 6 && resources.copy_of.is_some();
            let index = random.index(if self.version == 0 { 1 } else { 2 + usize::from(has_share) });
            kinds = &kinds[index..=index];
        }
        let all = kinds.iter().flat_map(|kind| resources.of_kind(*kind, self.api, random)).collect();
        self.items = some(random, all);
        let has_loggers = self.listener == ListenerKind::Broker && self.number.is_multiple_of(8);
        match (self.api, resources.copy_of) {
            (A::FindCoordinator, _) if kinds == [Kind::Cluster] => {
                let key = format!("{}:{}:0", self.group, resources.topics[0].id);
                self.items = vec![Item::new(Kind::Cluster, key)];
            }
            (A::FindCoordinator, _) if self.version < 4 => self.items.truncate(1),
            (A::OffsetFetch, _) if self.version < 8 => self.items.truncate(1),
            (A::CreateDelegationToken, _) if self.version < 3 => self.items.clear(),
            (A::CreateDelegationToken, _) => self.items.truncate(1),
            (A::DescribeConfigs | A::IncrementalAlterConfigs, Some(node)) if has_loggers => {
                self.items = vec![Item::new(Kind::Cluster, node.to_string())];
            }
            _ => {}
        }
        for index in 0..self.items.len() {
            let creates = match self.api {
                A::Metadata => self.variant && !self.by_id && resources.creates_topics,
                A::StreamsGroupHeartbeat => self.streams_role(index) >= 2,
                _ => false,
            };
            self.items[index].is_auto_created = creates && !self.items[index].exists;
        }
    }

    /// What a topic is in a topology: 0 a source, 1 a repartition sink, 2 a repartition source, 3 a changelog.
    pub(crate) fn streams_role(&self, index: usize) -> usize {
        if index == 0 { 0 } else { [0, 1, 2, 3, 3, 3][(usize::from(self.number) + index) % 6] }
    }

    /// The operations and resources whose ACLs can decide this request.
    pub(crate) fn subjects(&self, random: &mut Stream, resources: &Resources) -> Vec<(Op, Item)> {
        let (rule, cluster) = (&self.rule, Item::new(Kind::Cluster, CLUSTER));
        let mut all: Vec<(Op, Item)> = rule.cluster.iter().map(|op| (*op, cluster.clone())).collect();
        all.extend(
            rule.transactional_id.map(|op| (op, Item::new(Kind::TransactionalId, &*self.transactional_id))),
        );
        all.extend(rule.group.map(|op| (op, Item::new(Kind::Group, &*self.group))));
        let any = |kind: Kind, random: &mut Stream| {
            let of_kind = resources.of_kind(kind, self.api, random);
            some(random, of_kind)
        };
        if let Some((kinds, op)) = rule.items {
            let items = if self.items.is_empty() { any(kinds[0], random) } else { self.items.clone() };
            all.extend(items.into_iter().map(|item| (op, item)));
        }
        if let Some(op) = rule.nested {
            all.extend(any(Kind::Topic, random).into_iter().map(|item| (op, item)));
        }
        let (op, items) = match self.api {
            ApiKey::InitProducerId => (Op::Write, any(Kind::Topic, random)),
            ApiKey::DescribeDelegationToken => (Op::DescribeTokens, any(Kind::User, random)),
            _ => (Op::Create, self.items.iter().filter(|item| item.is_auto_created).cloned().collect()),
        };
        all.extend(items.into_iter().map(|item| (op, item)));
        // An operation on the cluster often replaces those on single resources, and must not where Kafka has no such rule.
        if random.chance(250_000) {
            all.push((rule.bypass.unwrap_or_else(|| *random.pick(Kind::Cluster.operations())), cluster));
        }
        all
    }
}

impl fmt::Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} v{}", self.api.name(), self.version)?;
        if self.listener == ListenerKind::Controller {
            f.write_str(" on a controller listener")?;
        }
        Ok(())
    }
}
