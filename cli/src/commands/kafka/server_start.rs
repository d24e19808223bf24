//! `kafka-server-start`.

use std::fs::{self, File};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, process};

use clap::Args;

use super::parse_property;
use crate::commands::serve::Serve;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::properties::Properties;
use crate::render::print_line;

/// Starts the node that a file describes, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaServerStart {
    /// Run in the background, and log to kafkaServer.out in $LOG_DIR or ./logs
    #[arg(long)]
    daemon: bool,
    /// A server.properties file
    file: PathBuf,
    /// A setting that overrides the file; may be repeated
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = parse_property)]
    overrides: Vec<(String, String)>,
}

impl KafkaServerStart {
    pub(crate) fn run(self, context: &Context) -> Outcome {
        // Before anything looks up a Java option as a tool would.
        klamm_net::java::server_options();
        if self.daemon {
            return self.detach();
        }
        if self.overrides.is_empty() {
            return Serve::configured(self.file).run(context);
        }
        let merged = Merged::write(&self.file, &self.overrides)?;
        Serve::configured(merged.0.clone()).run(context)
    }

    /// Starts the same command without the flag, as a process of its own.
    fn detach(&self) -> Outcome {
        use std::os::unix::process::CommandExt as _;
        let failure = |error| Failure::new(Exit::Failure, "cannot run in the background", error);
        let directory = env::var_os("LOG_DIR").map_or_else(|| PathBuf::from("logs"), PathBuf::from);
        fs::create_dir_all(&directory).map_err(failure)?;
        let said = File::options().create(true).append(true).open(directory.join("kafkaServer.out"));
        let said = said.map_err(failure)?;
        let mut command = Command::new(env::current_exe().map_err(failure)?);
        command.arg("kafka-server-start").arg(&self.file);
        for (key, value) in &self.overrides {
            command.arg("--override").arg(format!("{key}={value}"));
        }
        let errors = said.try_clone().map_err(failure)?;
        command.stdin(Stdio::null()).stdout(said).stderr(errors).process_group(0);
        let started = command.spawn().map_err(failure)?;
        print_line(&format!("started as process {}", started.id()));
        Ok(())
    }
}

/// A file with other keys over it, for as long as the server runs.
struct Merged(PathBuf);

impl Merged {
    fn write(file: &Path, overrides: &[(String, String)]) -> Result<Self, Failure> {
        let read = Properties::read(file)?;
        let own = overrides.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        let text: String = read.pairs().chain(own).map(|(key, value)| line(key, value)).collect();
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        let path = env::temp_dir().join(format!("klamm-{}-{name}", process::id()));
        // There may be passwords in it.
        let created = File::options().write(true).create_new(true).mode(0o600).open(&path);
        let merged = Self(path);
        created.and_then(|mut file| std::io::Write::write_all(&mut file, text.as_bytes())).map_err(
            |error| Failure::new(Exit::Failure, format!("cannot write {}", merged.0.display()), error),
        )?;
        Ok(merged)
    }
}

impl Drop for Merged {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}

/// A key and its value as Java reads them back.
fn line(key: &str, value: &str) -> String {
    let escaped = |text: &str, all: &str| -> String {
        let escape = |letter: char| match letter {
            '\n' => "\\n".to_owned(),
            '\r' => "\\r".to_owned(),
            '\t' => "\\t".to_owned(),
            letter if all.contains(letter) => format!("\\{letter}"),
            letter => letter.to_string(),
        };
        text.chars().map(escape).collect()
    };
    format!("{}={}\n", escaped(key, "\\ =:#!"), escaped(value, "\\"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: what is overridden counts, and what a file says is not changed on its way.
    #[test]
    fn overrides_count_over_the_file() {
        let directory = tempfile::tempdir().expect("a directory");
        let file = directory.path().join("server.properties");
        fs::write(&file, "node.id=1\nlog.dirs=C:\\\\data\nodd\\ key=a=b # c\n").expect("a file");
        let merged = Merged::write(&file, &[("node.id".into(), "7".into())]).expect("a file");
        let read = Properties::read(&merged.0).expect("a file");
        let values = ["node.id", "log.dirs", "odd key"].map(|key| read.get(key).map(str::to_owned));
        assert_eq!(values, ["7", "C:\\data", "a=b # c"].map(|value| Some(value.to_owned())));
        let path = merged.0.clone();
        drop(merged);
        assert!(!path.exists());
    }
}
