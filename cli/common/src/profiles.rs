//! Saved connection settings: one properties file per profile, readable only by its owner.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use klamm_common::properties::escape;

use crate::exit::{Exit, Failure};

/// The key that holds a profile's broker addresses.
pub const SERVERS: &str = "bootstrap.servers";
const EXTENSION: &str = ".properties";
/// The file that names the default profile.
const DEFAULT: &str = "default";
const NAME_MAX: usize = 100;

/// The directory of the user's profiles.
#[derive(Debug)]
pub struct Profiles(PathBuf);

impl Profiles {
    /// `$XDG_CONFIG_HOME/klamm/profiles`, or `~/.config/klamm/profiles`.
    ///
    /// # Errors
    /// Neither variable is set.
    pub fn of_user() -> Result<Self, Failure> {
        let path = |name| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
        let base = path("XDG_CONFIG_HOME").or_else(|| Some(path("HOME")?.join(".config")));
        base.map(|base| Self(base.join("klamm/profiles"))).ok_or_else(|| {
            Failure::new(Exit::Usage, "cannot find the profiles", "neither XDG_CONFIG_HOME nor HOME is set")
        })
    }

    /// The profiles in another directory.
    #[doc(hidden)]
    pub fn at(directory: PathBuf) -> Self {
        Self(directory)
    }

    /// The names of all profiles, sorted.
    pub fn names(&self) -> Vec<String> {
        let files = fs::read_dir(&self.0).into_iter().flatten().flatten();
        let name = |file: fs::DirEntry| Some(file.file_name().to_str()?.strip_suffix(EXTENSION)?.to_owned());
        let mut names: Vec<String> = files.filter_map(name).filter(|name| is_name(name)).collect();
        names.sort();
        names
    }

    /// The file of an existing profile.
    ///
    /// # Errors
    /// There is no such profile.
    pub fn file(&self, name: &str) -> Result<PathBuf, Failure> {
        let file = self.path(name)?;
        if file.is_file() {
            return Ok(file);
        }
        let next = match self.names().join(", ") {
            names if names.is_empty() => format!("create it with `klamm profile add {name} -b HOST:PORT`"),
            names => format!("the profiles are {names}"),
        };
        Err(Failure::new(Exit::Usage, format!("cannot use profile {name}"), "it does not exist").next(next))
    }

    /// Like [`file`](Self::file), for connecting with it.
    ///
    /// # Errors
    /// There is no such profile, or other users have access to it.
    pub fn private_file(&self, name: &str) -> Result<PathBuf, Failure> {
        let file = self.file(name)?;
        if fs::metadata(&file).is_ok_and(|metadata| metadata.permissions().mode() & 0o077 != 0) {
            let why = "other users have access to its file, which may contain passwords";
            return Err(Failure::new(Exit::Usage, format!("cannot use profile {name}"), why)
                .next(format!("run `chmod 600 {}`", file.display())));
        }
        Ok(file)
    }

    /// Creates or replaces a profile, and returns its file.
    ///
    /// # Errors
    /// The name is invalid, or the file cannot be written.
    pub fn save(&self, name: &str, pairs: &[(String, String)]) -> Result<PathBuf, Failure> {
        let file = self.path(name)?;
        let line = |(key, value): &(String, String)| format!("{}={}\n", escape(key), readable(value));
        self.write(&file, &pairs.iter().map(line).collect::<String>())?;
        Ok(file)
    }

    /// Deletes a profile. If it was the default, there is no default afterwards.
    ///
    /// # Errors
    /// There is no such profile, or it cannot be deleted.
    pub fn remove(&self, name: &str) -> Result<(), Failure> {
        let file = self.file(name)?;
        if self.default_name().as_deref() == Some(name) {
            self.set_default(None)?;
        }
        fs::remove_file(&file).map_err(|error| failed("delete", &file, &error))
    }

    /// The profile for commands that name no cluster.
    pub fn default_name(&self) -> Option<String> {
        let name = crate::text::read_to_string(&self.0.join(DEFAULT)).ok()?;
        Some(name.trim().to_owned()).filter(|name| !name.is_empty())
    }

    /// Chooses the default profile, or none.
    ///
    /// # Errors
    /// There is no such profile, or the choice cannot be written.
    pub fn set_default(&self, name: Option<&str>) -> Result<(), Failure> {
        name.map(|name| self.file(name)).transpose()?;
        self.write(&self.0.join(DEFAULT), name.unwrap_or_default())
    }

    /// The file of a profile, which need not exist.
    #[doc(hidden)]
    pub fn path(&self, name: &str) -> Result<PathBuf, Failure> {
        if !is_name(name) {
            let why = format!(
                "a name has up to {NAME_MAX} letters, digits, '-', '_' and '.', and starts with a letter or digit"
            );
            return Err(Failure::new(
                Exit::Usage,
                format!("invalid profile name '{}'", name.escape_debug()),
                why,
            ));
        }
        Ok(self.0.join(format!("{name}{EXTENSION}")))
    }

    /// Replaces a file atomically. It is private from the moment it exists.
    fn write(&self, file: &Path, text: &str) -> Result<(), Failure> {
        let temporary = self.0.join(format!(".{}.tmp", std::process::id()));
        let write = || {
            DirBuilder::new().recursive(true).mode(0o700).create(&self.0)?;
            let mut out = File::options().write(true).create_new(true).mode(0o600).open(&temporary)?;
            out.write_all(text.as_bytes())?;
            out.sync_all()?;
            fs::rename(&temporary, file)
        };
        write().map_err(|error| {
            // It may not have been created.
            let _ = fs::remove_file(&temporary);
            failed("write", file, &error)
        })
    }
}

fn failed(verb: &str, file: &Path, error: &io::Error) -> Failure {
    Failure::new(Exit::Failure, format!("cannot {verb} {}", file.display()), error)
}

fn is_name(name: &str) -> bool {
    name.len() <= NAME_MAX
        && name.starts_with(char::is_alphanumeric)
        && name.chars().all(|character| character.is_alphanumeric() || "-_.".contains(character))
}

/// A value with only the escapes that it needs, so that the file stays easy to edit.
fn readable(value: &str) -> String {
    value.trim().replace('\\', "\\\\").replace('\n', "\\n").replace('\r', "\\r")
}
