//! Submissions: folders or files, copied before they run, so that none finds what another has left.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process_group};

use super::Rubric;
use super::archive::{is_metadata, program_folder, restore_scripts};
use crate::message::shown;
use crate::program::{Recipe, environment};

/// Somebody's program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Submission {
    /// Whose it is: the name of its folder or file.
    pub name: String,
    /// The folder or the file.
    pub path: PathBuf,
}

/// A build may take so long.
const BUILD: Duration = Duration::from_secs(180);
/// Where a rubric says nothing, the first of these that is there is started.
const STARTS: [(&str, &[&str]); 6] = [
    ("run", &["./run"]),
    ("run.sh", &["sh", "run.sh"]),
    ("main.py", &["python3", "main.py"]),
    ("main.js", &["node", "main.js"]),
    ("Main.java", &["java", "Main.java"]),
    ("main", &["./main"]),
];

/// The submissions in a directory, by name. Hidden files, the metadata of archives and the rubric are skipped.
///
/// # Errors
/// The directory cannot be read.
pub fn submissions(directory: &Path, rubric: &Path) -> io::Result<Vec<Submission>> {
    let rubric = rubric.canonicalize().ok();
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let is_rubric = rubric.is_some() && path.canonicalize().ok() == rubric;
        if !is_metadata(&name) && !is_rubric && (path.is_dir() || path.is_file()) {
            found.push(Submission { name, path });
        }
    }
    found.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(found)
}

impl Submission {
    /// Copies it, builds it, and says how it is started; or why that is not possible.
    pub(super) fn prepare(&self, rubric: &Rubric, place: &Path) -> io::Result<Result<Recipe, String>> {
        let directory = place.canonicalize()?.join("submission");
        if directory.exists() {
            fs::remove_dir_all(&directory)?;
        }
        if self.path.is_dir() {
            copy(&program_folder(&self.path, rubric)?, &directory)?;
        } else {
            fs::create_dir_all(&directory)?;
            fs::copy(&self.path, directory.join(&self.name))?;
        }
        let mark = format!("{}-{}", std::process::id(), place.display());
        restore_scripts(&directory, &rubric.build)?;
        if let Err(reason) = self.build(rubric, &directory, &mark) {
            return Ok(Err(reason));
        }
        let Some(mut command) = self.command(rubric, &directory) else {
            let names: Vec<&str> = STARTS.iter().map(|(name, _)| *name).collect();
            let reason = format!("cannot start the program: the submission has none of {}", names.join(", "));
            return Ok(Err(reason));
        };
        restore_scripts(&directory, &command)?;
        // Whose folder a relative path means is not the same on every system.
        if command[0].contains('/') {
            command[0] = directory.join(&command[0]).to_string_lossy().into_owned();
        }
        let command = command.into_iter().map(OsString::from).collect();
        Ok(Ok(Recipe { command, directory: Some(directory), limits: rubric.limits, mark }))
    }

    fn command(&self, rubric: &Rubric, directory: &Path) -> Option<Vec<String>> {
        let words = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>();
        if !rubric.run.is_empty() {
            return Some(rubric.run.iter().map(|word| word.replace("{file}", &self.name)).collect());
        }
        if self.path.is_file() {
            let file = directory.join(&self.name);
            return match file.extension().and_then(|extension| extension.to_str()) {
                Some("py") => Some(words(&["python3", &self.name])),
                Some("js" | "mjs" | "cjs") => Some(words(&["node", &self.name])),
                Some("java") => Some(words(&["java", &self.name])),
                Some("sh") => Some(words(&["sh", &self.name])),
                _ => {
                    let is_program = file.metadata().is_ok_and(|file| file.permissions().mode() & 0o111 != 0);
                    is_program.then(|| vec![format!("./{}", self.name)])
                }
            };
        }
        STARTS.iter().find(|(name, _)| directory.join(name).is_file()).map(|(_, command)| words(command))
    }

    fn build(&self, rubric: &Rubric, directory: &Path, mark: &str) -> Result<(), String> {
        let Some((program, arguments)) = rubric.build.split_first() else { return Ok(()) };
        let log = directory.with_extension("log");
        let output = || File::create(&log).and_then(|file| Ok((file.try_clone()?, file)));
        let (stdout, stderr) = output().map_err(|error| format!("cannot create the build log: {error}"))?;
        let mut command = Command::new(program);
        environment::fix(&mut command);
        command.args(arguments.iter().map(|word| word.replace("{file}", &self.name))).current_dir(directory);
        command.stdin(Stdio::null()).stdout(stdout).stderr(stderr).env("KLAMM_LAB", mark).process_group(0);
        let mut child = command.spawn().map_err(|error| format!("cannot start {program}: {error}"))?;
        let began = Instant::now();
        let status = loop {
            match child.try_wait() {
                Ok(None) if began.elapsed() < BUILD => std::thread::sleep(Duration::from_millis(5)),
                Ok(status) => break status,
                Err(_) => break None,
            }
        };
        if status.is_none() {
            if let Some(group) = i32::try_from(child.id()).ok().and_then(Pid::from_raw) {
                let _ = kill_process_group(group, Signal::KILL);
            }
            let _ = child.wait();
            return Err(format!("the build took longer than {} s", BUILD.as_secs()));
        }
        if status.is_some_and(|status| status.success()) {
            return Ok(());
        }
        let log = fs::read(&log).unwrap_or_default();
        let log = String::from_utf8_lossy(&log[log.len().saturating_sub(4096)..]).into_owned();
        let told = log.lines().find(|line| line.contains("error")).or(log.lines().last()).unwrap_or_default();
        Err(format!("the build failed: {}", shown(told.trim())))
    }
}

/// Copies a folder. Links stay links, and what is neither file nor folder stays away.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (kind, target) = (entry.file_type()?, to.join(entry.file_name()));
        if kind.is_dir() {
            copy(&entry.path(), &target)?;
        } else if kind.is_symlink() {
            std::os::unix::fs::symlink(fs::read_link(entry.path())?, target)?;
        } else if kind.is_file() {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}
