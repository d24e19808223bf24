//! A generated request: its form in HTTP, and the part of its response that the model predicts.

use klamm_service::Rng;
use klamm_service::http::{Method, Uri};
use serde_json::{Value, json};

use super::schemas::{self, Format};

pub(super) const SUBJECTS: usize = 2;
const LEVELS: [&str; 7] =
    ["NONE", "BACKWARD", "FORWARD", "FULL", "BACKWARD_TRANSITIVE", "FORWARD_TRANSITIVE", "FULL_TRANSITIVE"];
/// Mostly writable, so that the other writes have an effect.
const MODES: [&str; 4] = ["READWRITE", "READWRITE", "READWRITE", "READONLY"];
/// The query parameter from which the checker rebuilds an operation, also when an instance forwards it.
const PARAMETER: &str = "operation=";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Register,
    DeleteSubject,
    DeleteVersion,
    SetLevel,
    DeleteLevel,
    SetMode,
    DeleteMode,
    Level,
    Mode,
    LookUp,
    TestSubject,
    TestVersion,
    Subjects,
    Schemas,
    Versions,
    Version,
    VersionText,
    Id,
    IdText,
    IdSubjects,
    IdVersions,
    Referrers,
}

/// The weight, the method and the path of each kind. `flag` is the value of the last parameter.
static KINDS: [(Kind, usize, Method, &str); 22] = [
    (Kind::Register, 12, Method::POST, "/subjects/{subject}/versions?unused"),
    (Kind::DeleteSubject, 3, Method::DELETE, "/subjects/{subject}?permanent"),
    (Kind::DeleteVersion, 5, Method::DELETE, "/subjects/{subject}/versions/{version}?permanent"),
    (Kind::SetLevel, 2, Method::PUT, "/config/{scope}?unused"),
    (Kind::DeleteLevel, 1, Method::DELETE, "/config/{scope}?unused"),
    (Kind::SetMode, 2, Method::PUT, "/mode/{scope}?force"),
    (Kind::DeleteMode, 2, Method::DELETE, "/mode/{scope}?unused"),
    (Kind::Level, 1, Method::GET, "/config/{scope}?defaultToGlobal"),
    (Kind::Mode, 1, Method::GET, "/mode/{scope}?defaultToGlobal"),
    (Kind::LookUp, 2, Method::POST, "/subjects/{subject}?deleted"),
    (Kind::TestSubject, 1, Method::POST, "/compatibility/subjects/{subject}/versions?verbose"),
    (Kind::TestVersion, 1, Method::POST, "/compatibility/subjects/{subject}/versions/{version}?verbose"),
    (Kind::Subjects, 1, Method::GET, "/subjects?subjectPrefix={context}&deleted"),
    (Kind::Schemas, 3, Method::GET, "/schemas?subjectPrefix={context}&deleted"),
    (Kind::Versions, 1, Method::GET, "/subjects/{subject}/versions?deleted"),
    (Kind::Version, 1, Method::GET, "/subjects/{subject}/versions/{version}?deleted"),
    (Kind::VersionText, 1, Method::GET, "/subjects/{subject}/versions/{version}/schema?deleted"),
    (Kind::Id, 1, Method::GET, "/schemas/ids/{id}?subject={context}&unused"),
    (Kind::IdText, 1, Method::GET, "/schemas/ids/{id}/schema?subject={context}&unused"),
    (Kind::IdSubjects, 1, Method::GET, "/schemas/ids/{id}/subjects?subject={context}&deleted"),
    (Kind::IdVersions, 1, Method::GET, "/schemas/ids/{id}/versions?subject={context}&deleted"),
    (Kind::Referrers, 1, Method::GET, "/subjects/{subject}/versions/{version}/referencedby?unused"),
];

/// What matters of a successful response, or the `error_code`.
pub(super) type Answer = Result<Value, i64>;

/// A request. Each kind uses some of the arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Operation {
    pub(super) context: u64,
    seed: u64,
    pub(super) kind: Kind,
    pub(super) subject: usize,
    /// The subject whose setting it concerns; `None` for the context's.
    pub(super) scope: Option<usize>,
    /// `None` is `latest`.
    pub(super) version: Option<u64>,
    pub(super) id: u64,
    pub(super) schema: u64,
    pub(super) level: &'static str,
    pub(super) mode: &'static str,
    pub(super) flag: bool,
}

impl Operation {
    pub(super) fn new(context: u64, seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let mut below = |bound: usize| rng.below(bound as u64) as usize;
        let kinds: Vec<Kind> = KINDS.iter().flat_map(|(kind, weight, ..)| vec![*kind; *weight]).collect();
        Self {
            context,
            seed,
            kind: kinds[below(kinds.len())],
            subject: below(SUBJECTS),
            scope: below(SUBJECTS + 1).checked_sub(1),
            version: Some(below(5) as u64).filter(|version| *version > 0),
            id: 1 + below(8) as u64,
            schema: below(schemas::COUNT as usize) as u64,
            level: LEVELS[below(LEVELS.len())],
            mode: MODES[below(MODES.len())],
            flag: below(2) == 0,
        }
    }

    pub(super) fn of(target: &Uri) -> Option<Self> {
        let value = target.query()?.split('&').find_map(|pair| pair.strip_prefix(PARAMETER))?;
        let (context, seed) = value.split_once('-')?;
        Some(Self::new(context.parse().ok()?, seed.parse().ok()?))
    }

    pub(super) fn is_write(&self) -> bool {
        self.kind <= Kind::DeleteMode
    }

    /// The version of the first subject to which the registered schema refers. In the other formats, their names would collide.
    pub(super) fn reference(&self) -> Option<u64> {
        self.version.filter(|_| (self.kind, self.subject, self.format()) == (Kind::Register, 1, Format::Json))
    }

    pub(super) fn format(&self) -> Format {
        Format::ALL[self.context as usize % Format::ALL.len()]
    }

    /// The qualified name of a subject, or of the context.
    pub(super) fn name(&self, subject: Option<usize>) -> String {
        format!(":.c{}:{}", self.context, subject.map(|index| format!("s{index}")).unwrap_or_default())
    }

    /// The method, the path and the body.
    pub(super) fn request(&self) -> (Method, String, String) {
        let (.., method, template) =
            KINDS.iter().find(|(kind, ..)| *kind == self.kind).expect("it was drawn from them");
        let path = template
            .replace("{subject}", &self.name(Some(self.subject)))
            .replace("{scope}", &self.name(self.scope))
            .replace("{context}", &self.name(None))
            .replace("{version}", &self.version.map_or("latest".to_owned(), |version| version.to_string()))
            .replace("{id}", &self.id.to_string());

        let body = match self.kind {
            Kind::SetLevel => json!({"compatibility": self.level}).to_string(),
            Kind::SetMode => json!({"mode": self.mode}).to_string(),
            _ if method == Method::POST => {
                let mut body = self.format().body(self.schema);
                if let Some(version) = self.reference() {
                    body["references"] =
                        json!([{"name": "other.json", "subject": self.name(Some(0)), "version": version}]);
                }
                body.to_string()
            }
            _ => String::new(),
        };
        (method.clone(), format!("{path}={}&{PARAMETER}{}-{}", self.flag, self.context, self.seed), body)
    }

    pub(super) fn answer(&self, status: i64, text: &str) -> Answer {
        let body: Value = serde_json::from_str(text).unwrap_or_default();
        if status != 200 {
            return Err(body["error_code"].as_i64().filter(|code| code / 100 == status).unwrap_or(status));
        }

        let version = |body: &Value| {
            json!([
                body["subject"],
                body["version"],
                body["id"],
                body["schema"].as_str().and_then(schemas::number)
            ])
        };
        Ok(match self.kind {
            Kind::Register | Kind::LookUp | Kind::Version => version(&body),
            Kind::Schemas => body.as_array().into_iter().flatten().map(version).collect(),
            Kind::VersionText | Kind::Id | Kind::IdText => schemas::number(text).into(),
            Kind::SetLevel => body["compatibility"].clone(),
            Kind::Level | Kind::DeleteLevel => body["compatibilityLevel"].clone(),
            Kind::Mode | Kind::SetMode | Kind::DeleteMode => body["mode"].clone(),
            Kind::TestSubject | Kind::TestVersion => body["is_compatible"].clone(),
            Kind::DeleteSubject
            | Kind::DeleteVersion
            | Kind::Subjects
            | Kind::Versions
            | Kind::IdSubjects
            | Kind::IdVersions
            | Kind::Referrers => body,
        })
    }
}
