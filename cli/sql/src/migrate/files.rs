//! Migration files, such as `V000002__Add_orders.sql`.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use klamm_cli_common::exit::{Exit, Failure};
use klamm_cli_common::logging::say;
use klamm_cli_common::text;
use md5::{Digest, Md5};

const VERSION_MAX: u32 = 999_999;

/// By version.
pub(super) type Migrations = BTreeMap<u32, Migration>;

pub(super) struct Migration {
    pub(super) name: String,
    pub(super) path: PathBuf,
}

impl Migration {
    /// The MD5 of the text, which is that of the file unless it has a byte order mark or CRLF.
    pub(super) fn checksum(&self) -> Result<String, Failure> {
        Ok(format!("{:032x}", md5(text::read(&self.path)?.replace("\r\n", "\n"))))
    }

    /// A checkout with other line endings is the same migration.
    pub(super) fn has_checksum(&self, recorded: &str) -> Result<bool, Failure> {
        let bytes = std::fs::read(&self.path).map_err(|error| unreadable(&self.path, error))?;
        let text = text::read(&self.path)?.replace("\r\n", "\n");
        let sums = [md5(bytes), md5(text.replace('\n', "\r\n")), md5(text)];
        Ok(u128::from_str_radix(recorded, 16).is_ok_and(|recorded| sums.contains(&recorded)))
    }
}

pub(super) fn list(directory: &Path) -> Result<Migrations, Failure> {
    let mut migrations = Migrations::new();
    for entry in std::fs::read_dir(directory).map_err(|error| unreadable(directory, error))? {
        let path = entry.map_err(|error| unreadable(directory, error))?.path();
        let file = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let Some((version, name)) = parse_name(&file) else {
            if !file.starts_with('.') {
                say(&format!(
                    "warning: {} is skipped, because its name is not like V000001__Description.sql",
                    path.display()
                ));
            }
            continue;
        };

        if let Some(other) = migrations.insert(version, Migration { name, path }) {
            let why = format!("{} and {file} both have the version {version}", other.path.display());
            return Err(Failure::new(Exit::Violation, "the migrations are invalid", why));
        }
    }
    Ok(migrations)
}

pub(super) fn create(directory: &Path, description: &str, version: Option<u32>) -> Result<PathBuf, Failure> {
    let invalid = |why: String| Err(Failure::new(Exit::Usage, "cannot create the migration", why));
    let existing = list(directory)?;
    let version = version.unwrap_or_else(|| existing.keys().last().map_or(1, |last| last + 1));
    if !(1..=VERSION_MAX).contains(&version) || existing.contains_key(&version) {
        return invalid(format!("the version must be an unused number from 1 to {VERSION_MAX}"));
    }
    if description.trim().is_empty() {
        return invalid("the description is empty".into());
    }

    let name = description.trim().replace(|letter: char| !letter.is_alphanumeric() && letter != '-', "_");
    write_new(directory.join(format!("V{version:06}__{name}.sql")), "")
}

pub(super) fn write_new(path: PathBuf, content: &str) -> Result<PathBuf, Failure> {
    let written = File::create_new(&path).and_then(|mut file| file.write_all(content.as_bytes()));
    written
        .map_err(|error| Failure::new(Exit::Failure, format!("cannot create {}", path.display()), error))?;
    Ok(path)
}

fn parse_name(file: &str) -> Option<(u32, String)> {
    let (digits, name) = file.strip_prefix('V')?.strip_suffix(".sql")?.split_once("__")?;
    let is_valid = digits.len() == 6 && digits.bytes().all(|byte| byte.is_ascii_digit()) && !name.is_empty();
    Some((digits.parse().ok().filter(|version| is_valid && *version > 0)?, name.replace('_', " ")))
}

fn md5(bytes: impl AsRef<[u8]>) -> u128 {
    u128::from_be_bytes(Md5::digest(bytes).into())
}

fn unreadable(path: &Path, error: io::Error) -> Failure {
    Failure::new(Exit::Failure, format!("cannot read {}", path.display()), error)
}
