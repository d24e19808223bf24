//! One context of a registry that never fails. It shares no code with the registry.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::operation::{Answer, Kind, Operation};

const NO_SUBJECT: i64 = 40401;
const NO_VERSION: i64 = 40402;
const NO_SCHEMA: i64 = 40403;
const SUBJECT_DELETED: i64 = 40404;
const SUBJECT_NOT_DELETED: i64 = 40405;
const VERSION_DELETED: i64 = 40406;
const VERSION_NOT_DELETED: i64 = 40407;
const NO_LEVEL: i64 = 40408;
const NO_MODE: i64 = 40409;
const INCOMPATIBLE: i64 = 40901;
const INVALID_SCHEMA: i64 = 42201;
const READ_ONLY: i64 = 42205;
const REFERENCED: i64 = 42206;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Version {
    subject: usize,
    number: u64,
    id: u64,
    schema: u64,
    /// A version of the first subject.
    reference: Option<u64>,
    is_deleted: bool,
}

/// A value for some subjects, and perhaps one for the context.
type Setting = BTreeMap<Option<usize>, &'static str>;

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Model {
    versions: BTreeSet<Version>,
    last_id: u64,
    levels: Setting,
    modes: Setting,
}

impl Model {
    /// Changes nothing if the answer is an error.
    pub(super) fn apply(&mut self, operation: &Operation) -> Answer {
        let Operation { subject, scope, flag, schema, .. } = *operation;
        let name = |version: &Version| operation.name(Some(version.subject));
        let shown = |version: &Version| json!([name(version), version.number, version.id, version.schema]);
        let visible: Vec<Version> =
            self.versions.iter().copied().filter(|version| flag || !version.is_deleted).collect();
        let with_id = visible.iter().filter(|version| version.id == operation.id);
        let identified =
            self.versions.iter().find(|version| version.id == operation.id).copied().ok_or(NO_SCHEMA);

        match operation.kind {
            Kind::Register => Ok(shown(&self.register(operation)?)),
            Kind::DeleteSubject => self.delete_subject(operation),
            Kind::DeleteVersion => self.delete_version(operation),
            Kind::SetLevel => {
                self.require_writable(scope)?;
                self.levels.insert(scope, operation.level);
                Ok(operation.level.into())
            }
            Kind::SetMode => {
                self.modes.insert(scope, operation.mode);
                Ok(operation.mode.into())
            }
            Kind::DeleteLevel => {
                self.require_writable(scope)?;
                remove(self.level(scope), &mut self.levels, scope)
            }
            Kind::DeleteMode => remove(self.mode(scope), &mut self.modes, scope),
            Kind::Level => {
                (flag || self.levels.contains_key(&scope)).then(|| self.level(scope).into()).ok_or(NO_LEVEL)
            }
            Kind::Mode => {
                (flag || self.modes.contains_key(&scope)).then(|| self.mode(scope).into()).ok_or(NO_MODE)
            }
            Kind::LookUp => self
                .of(subject, flag)?
                .iter()
                .rfind(|version| version.schema == schema && version.reference.is_none())
                .map(shown)
                .ok_or(NO_SCHEMA),
            Kind::TestSubject => Ok(self.allows(operation).into()),
            Kind::TestVersion => match self.select(operation, false) {
                Err(_) if operation.version.is_none() => Ok(true.into()),
                selected => Ok(self.is_compatible(operation, &selected.or(Err(NO_VERSION))?).into()),
            },
            Kind::Subjects => Ok(json!(visible.iter().map(name).collect::<BTreeSet<_>>())),
            Kind::Schemas => Ok(visible.iter().map(shown).collect()),
            Kind::Versions => Ok(numbers(&self.of(subject, flag)?)),
            Kind::Version => Ok(shown(&self.select(operation, flag)?)),
            Kind::VersionText => Ok(self.select(operation, flag)?.schema.into()),
            Kind::Referrers => {
                let live = self
                    .referrers(self.select(operation, operation.version.is_some())?)
                    .filter(|referrer| !referrer.is_deleted);
                Ok(json!(live.map(|referrer| referrer.id).collect::<BTreeSet<_>>()))
            }
            Kind::Id | Kind::IdText => Ok(identified?.schema.into()),
            Kind::IdSubjects => identified.map(|_| json!(with_id.map(name).collect::<BTreeSet<_>>())),
            Kind::IdVersions => identified.map(|_| {
                with_id.map(|version| json!({"subject": name(version), "version": version.number})).collect()
            }),
        }
    }

    fn level(&self, scope: Option<usize>) -> &'static str {
        self.levels.get(&scope).or(self.levels.get(&None)).unwrap_or(&"BACKWARD")
    }

    fn mode(&self, scope: Option<usize>) -> &'static str {
        self.modes.get(&scope).or(self.modes.get(&None)).unwrap_or(&"READWRITE")
    }

    fn require_writable(&self, scope: Option<usize>) -> Result<(), i64> {
        if self.mode(scope) == "READONLY" { Err(READ_ONLY) } else { Ok(()) }
    }

    /// The versions of a subject, at least one.
    fn of(&self, subject: usize, with_deleted: bool) -> Result<Vec<Version>, i64> {
        let is_chosen =
            |version: &Version| version.subject == subject && (with_deleted || !version.is_deleted);
        let versions: Vec<Version> = self.versions.iter().copied().filter(is_chosen).collect();
        if versions.is_empty() { Err(NO_SUBJECT) } else { Ok(versions) }
    }

    fn select(&self, operation: &Operation, with_deleted: bool) -> Result<Version, i64> {
        let is_selected = |version: &Version| operation.version.is_none_or(|number| number == version.number);
        self.of(operation.subject, with_deleted)?.into_iter().rfind(is_selected).ok_or(NO_VERSION)
    }

    fn referrers(&self, target: Version) -> impl Iterator<Item = &Version> {
        self.versions
            .iter()
            .filter(move |version| target.subject == 0 && version.reference == Some(target.number))
    }

    /// A soft-deleted referrer prevents only the permanent deletion.
    fn require_unreferenced(&self, target: Version) -> Result<(), i64> {
        if self.referrers(target).any(|referrer| target.is_deleted || !referrer.is_deleted) {
            Err(REFERENCED)
        } else {
            Ok(())
        }
    }

    fn is_compatible(&self, operation: &Operation, old: &Version) -> bool {
        let (level, format) = (self.level(Some(operation.subject)), operation.format());
        let demands = |direction| level.starts_with(direction) || level.starts_with("FULL");
        (!demands("BACKWARD") || format.can_read(operation.schema, old.schema))
            && (!demands("FORWARD") || format.can_read(old.schema, operation.schema))
    }

    fn allows(&self, operation: &Operation) -> bool {
        let live = self.of(operation.subject, false).unwrap_or_default();
        let compared =
            if self.level(Some(operation.subject)).ends_with("TRANSITIVE") { live.len() } else { 1 };
        live.iter().rev().take(compared).all(|old| self.is_compatible(operation, old))
    }

    fn register(&mut self, operation: &Operation) -> Result<Version, i64> {
        let Operation { subject, schema, .. } = *operation;
        let reference = operation.reference();
        let is_same = |version: &Version| (version.schema, version.reference) == (schema, reference);
        let target =
            self.versions.iter().find(|version| version.subject == 0 && Some(version.number) == reference);
        if reference.is_some() && target.is_none() {
            return Err(INVALID_SCHEMA);
        }

        let own = self.of(subject, true).unwrap_or_default();
        if let Some(existing) = own.iter().find(|version| is_same(version) && !version.is_deleted) {
            return Ok(*existing);
        }
        self.require_writable(Some(subject))?;
        if target.is_some_and(|target| target.is_deleted) {
            return Err(INVALID_SCHEMA);
        }
        if !self.allows(operation) {
            return Err(INCOMPATIBLE);
        }

        let id = self
            .versions
            .iter()
            .find(|version| is_same(version))
            .map_or(self.last_id + 1, |version| version.id);
        let version = Version {
            subject,
            number: own.last().map_or(1, |last| last.number + 1),
            id,
            schema,
            reference,
            is_deleted: false,
        };
        self.last_id = self.last_id.max(id);
        self.versions.insert(version);
        Ok(version)
    }

    fn delete_subject(&mut self, &Operation { subject, flag: is_permanent, .. }: &Operation) -> Answer {
        let all = self.of(subject, true)?;
        self.require_writable(Some(subject))?;
        let deleted = match (self.of(subject, false), is_permanent) {
            (Ok(_), true) => return Err(SUBJECT_NOT_DELETED),
            (Err(_), false) => return Err(SUBJECT_DELETED),
            (live, _) => live.unwrap_or(all),
        };

        deleted.iter().try_for_each(|version| self.require_unreferenced(*version))?;
        deleted.iter().for_each(|version| self.delete(*version));
        self.remove_settings(subject);
        Ok(numbers(&deleted))
    }

    fn delete_version(&mut self, operation: &Operation) -> Answer {
        let Operation { subject, flag: is_permanent, .. } = *operation;
        self.of(subject, true)?;
        self.require_writable(Some(subject))?;
        let version = self.select(operation, is_permanent || operation.version.is_some())?;
        if version.is_deleted != is_permanent {
            return Err(if is_permanent { VERSION_NOT_DELETED } else { VERSION_DELETED });
        }

        self.require_unreferenced(version)?;
        self.delete(version);
        if !is_permanent && self.of(subject, false).is_err() {
            self.remove_settings(subject);
        }
        Ok(version.number.into())
    }

    /// The first deletion is soft, and the second permanent.
    fn delete(&mut self, version: Version) {
        self.versions.remove(&version);
        self.versions.extend((!version.is_deleted).then_some(Version { is_deleted: true, ..version }));
    }

    fn remove_settings(&mut self, subject: usize) {
        self.levels.remove(&Some(subject));
        self.modes.remove(&Some(subject));
    }
}

fn numbers(versions: &[Version]) -> Value {
    versions.iter().map(|version| version.number).collect()
}

fn remove(previous: &str, setting: &mut Setting, scope: Option<usize>) -> Answer {
    if setting.remove(&scope).is_some() || scope.is_none() { Ok(previous.into()) } else { Err(NO_SUBJECT) }
}
