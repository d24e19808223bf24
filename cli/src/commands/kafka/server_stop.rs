//! `kafka-server-stop`.

use std::fs;
use std::path::{Path, PathBuf};

use clap::{Args, CommandFactory as _};
use rustix::process::{Pid, Signal, kill_process};

use crate::Klamm;
use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::logging::say;
use crate::properties::Properties;

/// Tells the brokers of this machine to stop in order, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaServerStop {
    /// Only nodes with this role: broker or controller
    #[arg(long, value_name = "ROLE")]
    process_role: Option<String>,
    /// Only the node with this id; takes precedence over --process-role
    #[arg(long, value_name = "ID")]
    node_id: Option<String>,
}

impl KafkaServerStop {
    pub(crate) fn run(self, _: &Context) -> Outcome {
        let mut stopped = 0;
        for (pid, config) in servers() {
            if !self.means(config.as_deref()) {
                continue;
            }
            match kill_process(pid, Signal::TERM) {
                Ok(()) => stopped += 1,
                Err(error) => say(&format!("cannot stop process {}: {error}", pid.as_raw_nonzero())),
            }
        }
        match stopped {
            0 => Err(Failure::new(
                Exit::Failure,
                "No kafka server to stop",
                "no matching process is running on this machine",
            )),
            _ => Ok(()),
        }
    }

    /// Whether a server with this file is meant; one without a file has node id 1 and both roles.
    fn means(&self, config: Option<&Path>) -> bool {
        let file = config.and_then(|file| Properties::read(file).ok()).unwrap_or_default();
        if let Some(id) = &self.node_id {
            return file.get("node.id").unwrap_or("1") == id;
        }
        let roles = file.get("process.roles").unwrap_or("broker,controller");
        self.process_role.as_deref().is_none_or(|role| roles.split(',').any(|known| known.trim() == role))
    }
}

/// Brokers that run on this machine, with the files that describe them.
fn servers() -> Vec<(Pid, Option<PathBuf>)> {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    let server = |entry: fs::DirEntry| {
        let pid = Pid::from_raw(entry.file_name().to_str()?.parse().ok()?)?;
        let line = fs::read(entry.path().join("cmdline")).ok()?;
        let directory = fs::read_link(entry.path().join("cwd")).unwrap_or_default();
        let words: Vec<String> =
            line.split(|byte| *byte == 0).map(|word| String::from_utf8_lossy(word).into_owned()).collect();
        Some((pid, served(&words)?.map(|file| directory.join(file))))
    };
    processes.filter_map(server).collect()
}

/// If a command line is that of a broker: the file it was given.
fn served(words: &[String]) -> Option<Option<PathBuf>> {
    let program = Path::new(words.first()?).file_stem()?.to_str()?;
    let rest = match program {
        "kafka-server-start" => &words[1..],
        "klamm" => {
            let known = Klamm::command();
            let command = words.iter().skip(1).position(|word| known.find_subcommand(word).is_some())? + 1;
            matches!(words[command].as_str(), "serve" | "kafka-server-start")
                .then(|| &words[command + 1..])?
        }
        _ => return None,
    };
    let named = rest.iter().position(|word| word == "--config").and_then(|at| rest.get(at + 1));
    let joined = || rest.iter().find_map(|word| word.strip_prefix("--config=").map(str::to_owned));
    let plain = || rest.iter().find(|word| word.ends_with(".properties")).cloned();
    Some(named.cloned().or_else(joined).or_else(plain).map(PathBuf::from))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: only brokers are told to stop, and each by its own file.
    #[test]
    fn brokers_are_known_by_their_command_lines() {
        let served = |line: &str| served(&line.split(' ').map(str::to_owned).collect::<Vec<_>>());
        assert_eq!(served("/usr/bin/klamm serve --config a.properties"), Some(Some("a.properties".into())));
        assert_eq!(served("klamm -v serve"), Some(None));
        assert_eq!(served("kafka-server-start.sh b.properties"), Some(Some("b.properties".into())));
        for other in ["klamm consume serve", "java serve", "vi klamm serve", "klamm topic list"] {
            assert_eq!(served(other), None, "{other}");
        }
    }
}
