//! The JAAS file that `-Djava.security.auth.login.config` names, and which of its login modules applies.
//!
//! Kafka: `JaasContext`, `LoginManager`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::java::Options;
use klamm_common::security::jaas::{
    self, ControlFlag, KERBEROS, LoginModule, OAUTHBEARER, PLAIN, SCRAM, Sections, shown_class,
};
use klamm_common::security::sasl::Mechanism;

use crate::config::SettingsError;

/// The system property that names the file.
pub const FILE_PROPERTY: &str = "java.security.auth.login.config";
/// The system property that lists the only login modules that may be used.
pub const ALLOWED_MODULES: &str = "org.apache.kafka.allowed.login.modules";
/// The system property that lists login modules that may not be used.
pub const DISALLOWED_MODULES: &str = "org.apache.kafka.disallowed.login.modules";

/// A parsed JAAS file.
#[derive(Debug)]
pub struct JaasFile {
    /// Where it is.
    pub path: PathBuf,
    /// Its content.
    pub sections: Sections,
}

impl JaasFile {
    /// The file that the Java options name, if they name one.
    ///
    /// # Errors
    /// It cannot be read, or Java would reject it.
    pub fn named_by(options: &Options) -> Result<Option<Self>, SettingsError> {
        let Some(name) = options.property(FILE_PROPERTY) else { return Ok(None) };
        let variable = options.source(FILE_PROPERTY).unwrap_or_default();
        let refused =
            |why: &str| SettingsError::invalid(format!("cannot use -D{FILE_PROPERTY} in {variable}"), why);
        let name = name.strip_prefix('=').unwrap_or(name);
        let name = jaas::expand(name, &|name| system_property(options, name)).map_err(|why| refused(&why))?;
        let path = match name.strip_prefix("file:") {
            Some(url) => {
                url.strip_prefix("//localhost").or(url.strip_prefix("//")).unwrap_or(url).replace("%20", " ")
            }
            None if name.contains("://") => return Err(refused("only local files are supported")),
            None if name.starts_with(['"', '\'']) => {
                return Err(refused(
                    "the path starts with a quotation mark, which Kafka's scripts do not remove",
                ));
            }
            None => name,
        };
        Self::read(Path::new(&path), options).map(Some)
    }

    /// Reads a file. The options supply the values of its placeholders.
    ///
    /// # Errors
    /// It cannot be read, or Java would reject it.
    pub fn read(path: &Path, options: &Options) -> Result<Self, SettingsError> {
        let refused =
            |why: String| SettingsError::invalid(format!("cannot use the JAAS file {}", path.display()), why);
        let bytes = std::fs::read(path).map_err(|error| refused(error.to_string()).next("check the path"))?;
        // Java takes a byte order mark for part of the first section's name, and then uses another section without a word.
        if matches!(
            bytes[..],
            [0xef, 0xbb, 0xbf, ..] | [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [0, ..] | [_, 0, ..]
        ) {
            return Err(refused(
                "it has a byte order mark or is encoded in UTF-16, which Java does not read".into(),
            )
            .next("save it as UTF-8 without a byte order mark"));
        }
        let text = String::from_utf8_lossy(&bytes);
        match jaas::parse_file(&text, &|name| system_property(options, name)) {
            Ok(sections) => Ok(Self { path: path.to_owned(), sections }),
            Err(error) => {
                let has_pasted = text.contains(['\u{a0}', '\u{201c}', '\u{201d}']);
                let next = if has_pasted {
                    "replace its no-break spaces and typographic quotation marks"
                } else {
                    ""
                };
                Err(refused(format!("line {}: {}", error.line, error.reason)).next(next))
            }
        }
    }

    /// Whether a section exists. Java treats an empty one as missing.
    pub fn has(&self, section: &str) -> bool {
        self.sections.get(section).is_some_and(|modules| !modules.is_empty())
    }

    /// Whether a section has a login module of this class.
    pub fn has_module(&self, section: &str, class: &str) -> bool {
        self.sections
            .get(section)
            .is_some_and(|modules| modules.iter().any(|(module, _)| *module.class == *class))
    }

    /// A single login module that has the effect of a whole section for a mechanism.
    ///
    /// # Errors
    /// The section is missing, has a module that Klamm does not implement, or does not work for this mechanism in Kafka.
    pub fn module(
        &self,
        section: &str,
        mechanism: Mechanism,
        options: &Options,
    ) -> Result<LoginModule, SettingsError> {
        let modules = self.sections.get(section).map_or(&[][..], Vec::as_slice);
        combine(modules, mechanism, options).map_err(|why| {
            let what = format!(
                "cannot use section {section} of the JAAS file {} for {mechanism}",
                self.path.display()
            );
            SettingsError::invalid(what, why)
        })
    }
}

fn combine(
    modules: &[(LoginModule, ControlFlag)],
    mechanism: Mechanism,
    options: &Options,
) -> Result<LoginModule, String> {
    let Some((_, earlier)) = modules.split_last() else { return Err("it is missing or empty".into()) };
    modules.iter().try_for_each(|(module, _)| check_class(&module.class, options))?;
    if earlier.iter().any(|(_, flag)| *flag == ControlFlag::Sufficient) {
        return Err(
            "Java skips the login modules after a `sufficient` one; write `required`, or remove them".into(),
        );
    }
    let of = |class: &'static str| {
        modules.iter().map(|(module, _)| module).filter(move |module| *module.class == *class)
    };
    if of(OAUTHBEARER).next().is_some() && (modules.len() > 1 || mechanism != Mechanism::OAuthBearer) {
        return Err(
            "a section with an OAuthBearerLoginModule serves no other module or mechanism, as in Kafka; \
                    move it to listener.name.NAME.oauthbearer.sasl.jaas.config"
                .into(),
        );
    }
    let class = jaas::class_of(mechanism);
    if matches!(mechanism, Mechanism::OAuthBearer | Mechanism::Gssapi) {
        return match of(class).collect::<Vec<_>>()[..] {
            [module] => Ok(module.clone()),
            _ => Err(format!("it needs exactly one {class}")),
        };
    }
    // Kafka authenticates with the first user name and the first password of any module, and looks users up in the PLAIN modules.
    let mut combined = BTreeMap::new();
    for (module, _) in modules.iter().filter(|(module, _)| *module.class != *KERBEROS) {
        for (name, value) in &module.options {
            let applies = match &**name {
                "username" | "password" => true,
                _ => *module.class == *class && (class == PLAIN || !name.starts_with("user_")),
            };
            if applies {
                combined.entry(name.clone()).or_insert_with(|| value.clone());
            }
        }
    }
    Ok(LoginModule { class: class.into(), options: combined })
}

/// Checks that Klamm implements a login module, and that the Java options allow it.
///
/// # Errors
/// The reason why not.
pub fn check_class(class: &str, options: &Options) -> Result<(), String> {
    let known = [PLAIN, SCRAM, OAUTHBEARER, KERBEROS];
    if !known.contains(&class) {
        let class = shown_class(class);
        return Err(format!("Klamm cannot load the Java class {class}; it implements {}", known.join(", ")));
    }
    let lists =
        |property| options.property(property).map(|list| list.split(',').any(|it| it.trim() == class));
    match (lists(ALLOWED_MODULES), lists(DISALLOWED_MODULES)) {
        (Some(false), _) => Err(format!("-D{ALLOWED_MODULES} does not list {class}")),
        (None, Some(true)) => Err(format!("-D{DISALLOWED_MODULES} lists {class}")),
        _ => Ok(()),
    }
}

/// A system property from the options, or one that every JVM defines.
fn system_property(options: &Options, name: &str) -> Option<String> {
    let predefined = || match name {
        "file.separator" => Some("/".to_owned()),
        "path.separator" => Some(":".to_owned()),
        "java.io.tmpdir" => Some("/tmp".to_owned()),
        "user.dir" => std::env::current_dir().ok().map(|directory| directory.display().to_string()),
        "user.home" => std::env::var("HOME").ok(),
        "user.name" => std::env::var("USER").ok(),
        _ => None,
    };
    options.property(name).map(str::to_owned).or_else(predefined)
}
