//! A secret on the command line: itself, or better a file with it.

use std::fs;
use std::path::PathBuf;

use clap::Args;

use crate::exit::{Exit, Failure};

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub(super) struct Secret {
    /// The secret. Other users of this machine can see command lines, so prefer --secret-file
    #[arg(long = "secret", value_name = "TEXT")]
    text: Option<String>,
    /// A file that contains the secret
    #[arg(long = "secret-file", value_name = "FILE")]
    file: Option<PathBuf>,
}

impl Secret {
    /// # Errors
    /// The file cannot be read, or there is nothing in it.
    pub(super) fn read(&self) -> Result<String, Failure> {
        match &self.file {
            Some(file) => read(file),
            None => checked(self.text.clone().unwrap_or_default(), "the secret"),
        }
    }
}

/// The secret in a file.
///
/// # Errors
/// It cannot be read, or there is nothing in it.
pub(super) fn read(file: &PathBuf) -> Result<String, Failure> {
    let name = file.display().to_string();
    let bytes =
        fs::read(file).map_err(|error| Failure::new(Exit::Usage, format!("cannot read {name}"), error))?;
    checked(String::from_utf8_lossy(&bytes).trim().to_owned(), &name)
}

fn checked(secret: String, name: &str) -> Result<String, Failure> {
    if secret.is_empty() {
        let failure = Failure::new(Exit::Usage, format!("cannot read {name}"), "it is empty");
        return Err(failure.next("create one with: head -c 30 /dev/urandom | base64 > secret"));
    }
    Ok(secret)
}
