//! Kafka's configuration providers (KIP-297, KIP-421, KIP-887): values that stand elsewhere, such as `${env:NAME}`.
//!
//! Kafka leaves a variable that has no value as it stands, so that a directory of that name is made; here it is refused.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

use klamm_common::config::security_keys::TLS_KEYS;
use klamm_common::properties::{Property, parse};
use regex_lite::{Captures, Regex};

use crate::config::java_options::ALLOWED_PROVIDERS;
use crate::config::{secrets, text};

const PROVIDERS: &str = "config.providers";
const CLASSES: &str = "org.apache.kafka.common.config.provider.";

/// Where values come from.
enum Provider {
    /// `${env:NAME}`, for names that match as a whole.
    Environment(Regex),
    /// `${file:path:key}`: of another properties file.
    File(Allowed),
    /// `${directory:path:file}`: what a file holds.
    Directory(Allowed),
}

/// Below which paths a provider may read; `None` for everywhere.
struct Allowed(Option<Vec<PathBuf>>);

/// Puts values in the place of variables. Those of the providers' own keys stay as they are.
///
/// # Errors
/// Why a provider is not usable, or a variable has no value.
pub(super) fn resolve(entries: &mut [Property]) -> Result<(), String> {
    let variable = Regex::new(r"\$\{([^}]*?):(?:([^}]*?):)?([^}]*?)\}").expect("a regular expression");
    let providers = providers(entries)?;
    for entry in entries {
        if entry.key.starts_with(PROVIDERS) || !entry.value.contains("${") {
            continue;
        }
        let mut wrong = None;
        let value = variable.replace_all(&entry.value, |found: &Captures<'_>| {
            let path = found.get(2).map_or("", |path| path.as_str());
            look_up(&providers, &found[1], path, &found[3]).unwrap_or_else(|why| {
                // Without a known provider it may be no variable at all, but part of a password.
                let is_variable =
                    providers.contains_key(&found[1]) || ["env", "file", "directory"].contains(&&found[1]);
                let key = secrets::shown_key(
                    &entry.key,
                    &entry.value,
                    entry.key == "sasl.jaas.config" || TLS_KEYS.contains(&&*entry.key),
                );
                wrong.get_or_insert(match is_variable || secrets::is_public(&entry.key, &entry.value) {
                    true => format!("{key}: {} {why}", &found[0]),
                    false => format!(
                        "{key}: line {} has a ${{PROVIDER:KEY}} whose provider is not listed in {PROVIDERS}",
                        entry.line
                    ),
                });
                String::new()
            })
        });
        let value = value.trim_matches(|character| character <= ' ').to_owned();
        if let Some(wrong) = wrong {
            return Err(wrong);
        }
        entry.value = value;
    }
    Ok(())
}

fn look_up(
    providers: &BTreeMap<String, Provider>,
    name: &str,
    path: &str,
    key: &str,
) -> Result<String, String> {
    let Some(provider) = providers.get(name) else {
        let class = match name {
            "file" => "FileConfigProvider",
            "directory" => "DirectoryConfigProvider",
            _ => "EnvVarConfigProvider",
        };
        return Err(format!(
            "refers to the provider '{name}', which is not listed in {PROVIDERS}; set for example \
                 {PROVIDERS}={name} and {PROVIDERS}.{name}.class={CLASSES}{class}"
        ));
    };
    provider.get(path, key)
}

fn providers(entries: &[Property]) -> Result<BTreeMap<String, Provider>, String> {
    let given = |key: &str| entries.iter().rev().find(|entry| entry.key == key).map(|entry| &*entry.value);
    let mut providers = BTreeMap::new();
    let names = given(PROVIDERS).unwrap_or_default().split(',').map(str::trim);
    for name in names.filter(|name| !name.is_empty()) {
        let class_key = format!("{PROVIDERS}.{name}.class");
        let class = given(&class_key).ok_or_else(|| format!("{class_key} is missing"))?;
        let allowed = crate::java::property(ALLOWED_PROVIDERS);
        if allowed.is_some_and(|allowed| !allowed.split(',').any(|it| it.trim() == class)) {
            return Err(format!("{class_key}: -D{ALLOWED_PROVIDERS} does not list this class"));
        }
        let parameter = |parameter: &str| given(&format!("{PROVIDERS}.{name}.param.{parameter}"));
        let provider = match class.strip_prefix(CLASSES) {
            Some("EnvVarConfigProvider") => {
                let pattern = parameter("allowlist.pattern").unwrap_or(".*");
                let regex = Regex::new(&format!("^(?:{pattern})$"));
                Provider::Environment(regex.map_err(|error| format!("allowlist.pattern of {name}: {error}"))?)
            }
            Some("FileConfigProvider") => Provider::File(Allowed::parse(parameter("allowed.paths"))?),
            Some("DirectoryConfigProvider") => {
                Provider::Directory(Allowed::parse(parameter("allowed.paths"))?)
            }
            _ => {
                let known = "EnvVarConfigProvider, FileConfigProvider and DirectoryConfigProvider";
                return Err(format!(
                    "{class_key}: '{class}' is not supported; the supported classes are {known} in {CLASSES}*"
                ));
            }
        };
        providers.insert(name.to_owned(), provider);
    }
    Ok(providers)
}

impl Provider {
    fn get(&self, path: &str, key: &str) -> Result<String, String> {
        match self {
            Self::Environment(_) if !path.is_empty() => {
                Err("has a path, but environment variables have none".into())
            }
            Self::Environment(names) if !names.is_match(key) => {
                Err(format!("is not allowed: '{key}' does not match allowlist.pattern"))
            }
            Self::Environment(_) => match std::env::var_os(key) {
                Some(value) => Ok(value.to_string_lossy().into_owned()),
                None => Err(format!("has no value: the environment variable {key} is not set")),
            },
            Self::File(allowed) => {
                let text =
                    text::read(&allowed.path(path)?).map_err(|failure| format!("has no value: {failure}"))?;
                let entries = parse(&text)
                    .map_err(|at| format!("has no value: {path} is malformed at line {}", at.line))?;
                let found = entries.into_iter().rev().find(|entry| entry.key == key);
                found
                    .map(|entry| entry.value)
                    .ok_or_else(|| format!("has no value: {path} has no key '{key}'"))
            }
            Self::Directory(allowed) => {
                let directory = allowed.path(path)?;
                let is_name =
                    matches!(Path::new(key).components().collect::<Vec<_>>()[..], [Component::Normal(_)]);
                let file = directory.join(key);
                if !is_name || !file.is_file() {
                    return Err(format!("has no value: there is no file '{key}' in {path}"));
                }
                text::read(&file).map_err(|failure| format!("has no value: {failure}"))
            }
        }
    }
}

impl Allowed {
    fn parse(text: Option<&str>) -> Result<Self, String> {
        let Some(text) = text.filter(|text| !text.is_empty()) else { return Ok(Self(None)) };
        let paths = text.split(',').map(|path| {
            let path = normal(Path::new(path.trim()));
            match () {
                () if !path.is_absolute() => {
                    Err(format!("allowed.paths: {} is not absolute", path.display()))
                }
                () if !path.exists() => Err(format!("allowed.paths: {} does not exist", path.display())),
                () => Ok(path),
            }
        });
        paths.collect::<Result<_, _>>().map(|paths| Self(Some(paths)))
    }

    /// The path, if it may be read.
    fn path(&self, text: &str) -> Result<PathBuf, String> {
        if text.is_empty() {
            return Err("has no path".into());
        }
        let path = normal(Path::new(text));
        match &self.0 {
            Some(allowed) if !allowed.iter().any(|allowed| path.starts_with(allowed)) => {
                Err(format!("is not allowed: {text} is outside allowed.paths"))
            }
            Some(_) => Ok(path),
            None => Ok(text.into()),
        }
    }
}

/// Without `.` and `..`, as `java.nio.file.Path.normalize` does it: by the letters alone.
fn normal(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for component in path.components() {
        match component {
            Component::CurDir => {}
            Component::ParentDir if matches!(normal.components().next_back(), Some(Component::Normal(_))) => {
                normal.pop();
            }
            Component::ParentDir if normal.has_root() => {}
            other => normal.push(other),
        }
    }
    normal
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolved(text: &str) -> Result<String, String> {
        let mut entries = parse(&format!("some.{text}")).expect("well formed");
        resolve(&mut entries).map(|()| entries.swap_remove(0).value)
    }

    /// Goal: each provider finds its values, within what it is allowed. Source: Kafka's `EnvVarConfigProvider`,
    /// `FileConfigProvider`, `DirectoryConfigProvider`, `ConfigTransformer`.
    #[test]
    fn variables_stand_for_values_elsewhere() {
        let directory = tempfile::tempdir().expect("a directory");
        let at = directory.path().display();
        std::fs::write(directory.path().join("secret"), "x y\n").expect("a file");
        std::fs::write(directory.path().join("other.properties"), "a.b : c\n").expect("a file");
        let with = |value: &str, more: &str| {
            resolved(&format!(
                "v={value}\nconfig.providers=env, file,dir\nconfig.providers.env.class={CLASSES}EnvVarConfigProvider\n\
                 config.providers.file.class={CLASSES}FileConfigProvider\n\
                 config.providers.dir.class={CLASSES}DirectoryConfigProvider\n{more}"
            ))
        };
        let path = std::env::var("PATH").expect("every process has one");
        assert_eq!(with("<${env:PATH}>${x}", ""), Ok(format!("<{path}>${{x}}")));
        assert_eq!(with(&format!("${{file:{at}/other.properties:a.b}}"), ""), Ok("c".into()));
        assert_eq!(with(&format!("${{dir:{at}:secret}}"), ""), Ok("x y".into()));

        let env = "config.providers.env.param.allowlist.pattern=KAFKA_.*";
        let files = format!("config.providers.dir.param.allowed.paths={at}/other.properties");
        for (value, more, word) in [
            ("${env:PATH}", env, "does not match allowlist.pattern"),
            ("${env:KLAMM_NO_SUCH_VARIABLE}", "", "KLAMM_NO_SUCH_VARIABLE is not set"),
            ("${vault:x:y}", "", "not listed in"),
            (&format!("${{dir:{at}:secret}}"), &files, "outside allowed.paths"),
            (&format!("${{dir:{at}:../secret}}"), "", "no file"),
            (&format!("${{file:{at}/other.properties:b}}"), "", "no key 'b'"),
            ("a", "config.providers.env.class=com.example.Vault", "com.example.Vault"),
            ("a", "config.providers=x", "config.providers.x.class is missing"),
        ] {
            let why = with(value, more).expect_err(word);
            assert!(why.contains(word), "{why}");
        }
    }

    /// Goal: `..` leads out of no allowed directory.
    #[test]
    fn paths_are_compared_without_steps_back() {
        assert_eq!(normal(Path::new("/a/./b/../../../c")), Path::new("/c"));
        assert_eq!(normal(Path::new("../a")), Path::new("../a"));
    }
}
