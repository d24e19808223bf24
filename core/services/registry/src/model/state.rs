//! The state that the records of the topic produce. Only [`State::apply`] changes it, and it parses no schema.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use super::record::Record;
use super::schema::{Guid, Version};
use super::settings::{Config, Mode};
use super::subject::{self, GLOBAL_SCOPE, Name};
use super::vocabulary;

/// A subject and a version number.
type Place = (Name, i32);

/// A version with its subject.
pub(crate) type Entry<'a> = (&'a Name, &'a Version);

#[derive(Clone, Debug, Default)]
struct Context {
    /// The versions that have each id, oldest record first.
    ids: BTreeMap<i32, Vec<Place>>,
    /// Each schema under its digest, and under its recorded guid.
    guids: BTreeSet<(Guid, i32)>,
    /// Each schema under its [`vocabulary::hash`].
    vocabularies: BTreeSet<(u64, i32)>,
    /// The highest id that was ever seen.
    last_id: i32,
    /// The value of the context's [`Record::LastId`].
    recorded_last_id: i32,
    has_record: bool,
}

impl Context {
    fn highest_existing_id(&self) -> i32 {
        self.ids.last_key_value().map_or(0, |(id, _)| *id)
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct State {
    /// The versions in ascending order. No list is empty.
    subjects: BTreeMap<Name, Vec<Version>>,
    contexts: BTreeMap<Name, Context>,
    /// The versions that refer to a version.
    referrers: BTreeMap<Place, BTreeSet<Place>>,
    configs: BTreeMap<Name, Config>,
    modes: BTreeMap<Name, Mode>,
}

impl State {
    pub(crate) fn apply(&mut self, record: Record) {
        match record {
            Record::Schema(name, number, version) => {
                self.remove(&name, number);
                version.into_iter().for_each(|version| self.insert(&name, version));
            }
            Record::Config(name, Some(config)) => _ = self.configs.insert(name, *config),
            Record::Config(name, None) => _ = self.configs.remove(&name),
            Record::Mode(name, Some(mode)) => _ = self.modes.insert(name, mode),
            Record::Mode(name, None) => _ = self.modes.remove(&name),
            Record::DeleteSubject(name, last) => {
                let versions = self.subjects.get_mut(&name).into_iter().flatten();
                versions
                    .filter(|version| version.number <= last)
                    .for_each(|version| version.is_deleted = true);
            }
            Record::ClearSubject(scope) => {
                let deleted = self.in_scope(&scope).filter(|(_, version)| version.is_deleted);
                let deleted: Vec<Place> =
                    deleted.map(|(name, version)| (name.clone(), version.number)).collect();
                deleted.into_iter().for_each(|(name, number)| self.remove(&name, number));
            }
            Record::Context(name, exists) => self.context_mut(&name).has_record = exists,
            Record::LastId(name, id) => {
                self.reserve_id(&name, id);
                self.context_mut(&name).recorded_last_id = id;
            }
        }
    }

    /// Ensures that the context never issues this id or a lower one.
    pub(crate) fn reserve_id(&mut self, context: &str, id: i32) {
        let context = self.context_mut(context);
        context.last_id = context.last_id.max(id);
    }

    /// Forgets everything except which ids were issued.
    pub(crate) fn clear(&mut self) {
        for (name, context) in std::mem::take(self).contexts {
            self.reserve_id(&name, context.last_id);
        }
    }

    /// All versions of a subject, with the soft-deleted ones, in ascending order.
    pub(crate) fn versions(&self, subject: &str) -> &[Version] {
        self.subjects.get(subject).map_or(&[], Vec::as_slice)
    }

    /// The versions that are not deleted.
    pub(crate) fn live(&self, subject: &str) -> impl DoubleEndedIterator<Item = &Version> + use<'_> {
        self.versions(subject).iter().filter(|version| !version.is_deleted)
    }

    pub(crate) fn entry(&self, subject: &str, number: i32) -> Option<Entry<'_>> {
        let (name, versions) = self.subjects.get_key_value(subject)?;
        let index = versions.binary_search_by_key(&number, |version| version.number).ok()?;
        Some((name, &versions[index]))
    }

    /// The subjects whose qualified names begin with `prefix`, in order.
    pub(crate) fn subjects<'a>(
        &'a self,
        prefix: &str,
    ) -> impl Iterator<Item = (&'a Name, &'a [Version])> + use<'a> {
        let from = self.subjects.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
        let prefix = prefix.to_owned();
        from.take_while(move |(name, _)| name.starts_with(&prefix))
            .map(|(name, versions)| (name, &**versions))
    }

    /// The versions of a subject, of a context, or of all contexts.
    pub(crate) fn in_scope<'a>(&'a self, scope: &'a str) -> impl Iterator<Item = Entry<'a>> {
        let (context, subject) = subject::split(scope);
        let is_global = scope == GLOBAL_SCOPE;
        self.subjects(if is_global { "" } else { scope })
            .take_while(move |(name, _)| subject.is_empty() || &***name == scope)
            .filter(move |(name, _)| is_global || subject::context_of(name) == context)
            .flat_map(|(name, versions)| versions.iter().map(move |version| (name, version)))
    }

    /// The versions that have this id.
    pub(crate) fn with_id<'a>(&'a self, context: &str, id: i32) -> impl Iterator<Item = Entry<'a>> + use<'a> {
        let places = self.contexts.get(context).and_then(|context| context.ids.get(&id));
        places.into_iter().flatten().filter_map(|(name, number)| self.entry(name, *number))
    }

    /// The versions whose schema has this digest or guid.
    pub(crate) fn with_guid<'a>(&'a self, context: &'a str, guid: Guid) -> impl Iterator<Item = Entry<'a>> {
        let ids = self.contexts.get(context).map(|it| it.guids.range((guid, i32::MIN)..=(guid, i32::MAX)));
        let entries = ids.into_iter().flatten().flat_map(move |(_, id)| self.with_id(context, *id));
        entries.filter(move |(_, version)| version.schema.digest == guid || version.schema.guid() == guid)
    }

    /// One version for each id whose schema may be another spelling of `text`.
    pub(crate) fn similar_to<'a>(
        &'a self,
        context: &'a str,
        text: &str,
    ) -> impl Iterator<Item = Entry<'a>> + use<'a> {
        let hash = vocabulary::hash(text);
        let ids =
            self.contexts.get(context).map(|it| it.vocabularies.range((hash, i32::MIN)..=(hash, i32::MAX)));
        ids.into_iter().flatten().filter_map(move |(_, id)| self.with_id(context, *id).next())
    }

    /// Each subject that is an alias, with the subject that it stands for.
    pub(crate) fn aliases(&self) -> impl Iterator<Item = (&Name, String)> {
        self.configs.iter().filter_map(|(name, config)| {
            let target = config.alias.as_deref().filter(|target| !target.is_empty())?;
            Some((name, subject::qualify(subject::context_of(name), target)))
        })
    }

    pub(crate) fn scopes_with_mode(&self) -> impl Iterator<Item = &Name> {
        self.modes.keys()
    }

    pub(crate) fn referrers<'a>(
        &'a self,
        subject: &str,
        number: i32,
    ) -> impl Iterator<Item = Entry<'a>> + use<'a> {
        let places = self.referrers.get(&(subject.into(), number));
        places.into_iter().flatten().filter_map(|(name, number)| self.entry(name, *number))
    }

    /// The contexts that have a record or a schema.
    pub(crate) fn contexts(&self) -> impl Iterator<Item = &Name> {
        self.contexts.iter().filter(|(_, it)| it.has_record || !it.ids.is_empty()).map(|(name, _)| name)
    }

    pub(crate) fn has_context_record(&self, context: &str) -> bool {
        self.contexts.get(context).is_some_and(|context| context.has_record)
    }

    pub(crate) fn last_id(&self, context: &str) -> i32 {
        self.contexts.get(context).map_or(0, |context| context.last_id)
    }

    pub(crate) fn highest_existing_id(&self, context: &str) -> i32 {
        self.contexts.get(context).map_or(0, Context::highest_existing_id)
    }

    /// The records that keep compaction from erasing the last id of a context, after another registry has deleted its schema.
    pub(crate) fn unrecorded_last_ids(&self) -> Vec<Record> {
        let is_at_risk = |it: &Context| it.last_id > it.recorded_last_id.max(it.highest_existing_id());
        let contexts = self.contexts.iter().filter(|(_, context)| is_at_risk(context));
        contexts.map(|(name, context)| Record::LastId(name.clone(), context.last_id)).collect()
    }

    pub(crate) fn own_config(&self, scope: &str) -> Option<&Config> {
        self.configs.get(scope)
    }

    pub(crate) fn own_mode(&self, scope: &str) -> Option<Mode> {
        self.modes.get(scope).copied()
    }

    /// The settings that apply to a scope.
    pub(crate) fn config(&self, scope: &str) -> Config {
        let scopes = [scope, &subject::scope_of(scope), GLOBAL_SCOPE];
        scopes.into_iter().filter_map(|scope| self.own_config(scope)).fold(Config::default(), Config::or)
    }

    /// The mode that applies to a scope.
    pub(crate) fn mode(&self, scope: &str) -> Mode {
        let modes = [scope, &subject::scope_of(scope), GLOBAL_SCOPE].map(|scope| self.own_mode(scope));
        if modes.contains(&Some(Mode::ReadonlyOverride)) {
            return Mode::ReadonlyOverride;
        }
        modes.into_iter().flatten().next().unwrap_or(Mode::Readwrite)
    }

    pub(crate) fn subject_count(&self) -> usize {
        self.subjects.len()
    }

    pub(crate) fn schema_count(&self) -> usize {
        self.contexts.values().map(|context| context.ids.len()).sum()
    }

    fn context_mut(&mut self, name: &str) -> &mut Context {
        if !self.contexts.contains_key(name) {
            self.contexts.insert(name.into(), Context::default());
        }
        self.contexts.get_mut(name).expect("it was just inserted")
    }

    fn insert(&mut self, name: &Name, mut version: Version) {
        let (context, id) = (subject::context_of(name), version.schema.id);
        if let Some((_, other)) =
            self.with_id(context, id).next().filter(|(_, it)| it.schema == version.schema)
        {
            version.schema = other.schema.clone();
        }
        let place =
            (self.subjects.get_key_value(name).map_or(name, |(known, _)| known).clone(), version.number);
        for target in targets(name, &version) {
            self.referrers.entry(target).or_default().insert(place.clone());
        }
        self.reserve_id(context, id);
        let context = self.context_mut(context);
        context.vocabularies.insert((vocabulary::hash(&version.schema.content.text), id));
        context.guids.extend([(version.schema.digest, id), (version.schema.guid(), id)]);
        context.ids.entry(id).or_insert_with(|| Vec::with_capacity(1)).push(place);
        let versions = self.subjects.entry(name.clone()).or_insert_with(|| Vec::with_capacity(1));
        versions.insert(versions.partition_point(|it| it.number < version.number), version);
    }

    fn remove(&mut self, name: &Name, number: i32) {
        let Some(versions) = self.subjects.get_mut(name) else { return };
        let Ok(index) = versions.binary_search_by_key(&number, |version| version.number) else { return };
        let (version, place) = (versions.remove(index), (name.clone(), number));
        if versions.is_empty() {
            self.subjects.remove(name);
        }
        for target in targets(name, &version) {
            if self.referrers.get_mut(&target).is_some_and(|all| all.remove(&place) && all.is_empty()) {
                self.referrers.remove(&target);
            }
        }
        let (context, schema) = (self.context_mut(subject::context_of(name)), &version.schema);
        let places = context.ids.get_mut(&schema.id).expect("each version is listed under its id");
        places.retain(|other| *other != place);
        if places.is_empty() {
            context.ids.remove(&schema.id);
            context.vocabularies.remove(&(vocabulary::hash(&schema.content.text), schema.id));
            context.guids.remove(&(schema.digest, schema.id));
            context.guids.remove(&(schema.guid(), schema.id));
        }
    }
}

/// The versions that a version refers to.
fn targets<'a>(name: &'a str, version: &'a Version) -> impl Iterator<Item = Place> {
    let references = version.schema.content.references.iter();
    references.map(|it| (subject::qualify(subject::context_of(name), &it.subject).into(), it.version))
}
