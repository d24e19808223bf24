//! A student's program: a process that gets a line and is then left alone until it rests.
//!
//! It rests when it has read all its input and none of its threads runs. On Linux that can be seen from outside, so the
//! program need not know of it. Whatever it does, it can only harm itself: time, memory, output and processes have limits,
//! and its whole group of processes ends with it.

pub(crate) mod environment;
#[cfg(target_os = "linux")]
mod watch;
#[cfg(not(target_os = "linux"))]
#[path = "watch_elsewhere.rs"]
mod watch;

use std::ffi::OsString;
use std::fmt::Display;
use std::io::{self, ErrorKind, Read, Write as _};
use std::os::fd::AsFd;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use nix::poll::{PollFd, PollFlags};
use rustix::process::{Pid, Signal, kill_process_group};

use crate::run::Broken;
use watch::Watch;

/// The variable that marks processes of a test.
const MARK: &str = "KLAMM_LAB";

/// What a look at a program has shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Look {
    /// Somebody runs.
    Busy,
    /// All wait.
    Resting,
    /// The process has ended.
    #[cfg_attr(
        not(target_os = "linux"),
        expect(dead_code, reason = "there, only the end of its output shows that it has ended")
    )]
    Gone,
}

/// What a program uses.
#[derive(Clone, Copy, Debug, Default)]
struct Usage {
    time: Duration,
    memory: u64,
    processes: usize,
}

/// How a program is started, and what it may use.
#[derive(Clone, Debug)]
pub struct Recipe {
    /// The program and its arguments.
    pub command: Vec<OsString>,
    /// Where it runs; here if not given. With a directory, it inherits only the variables that locate tools.
    pub directory: Option<PathBuf>,
    /// What it may use.
    pub limits: Limits,
    /// Marks the program's processes, so that those that hide can be found at the end.
    pub mark: String,
}

/// What one program may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Computing time for one message.
    pub time: Duration,
    /// Bytes of memory of all its processes.
    pub memory: u64,
    /// Bytes on stdout and stderr.
    pub output: u64,
    /// Processes.
    pub processes: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { time: Duration::from_secs(5), memory: 1 << 30, output: 16 << 20, processes: 16 }
    }
}

/// A line may be so long.
const LINE_MAX: usize = 1 << 20;
/// Smaller outputs fit into any pipe, so nobody has waited for room.
const PIPE_MIN: usize = 4096;
/// How long a program is left alone before it is looked at again: at first, and at most.
const PAUSES: (Duration, Duration) = (Duration::from_micros(40), Duration::from_millis(2));
/// Limits are looked at so often while a program computes.
const CHECKS: Duration = Duration::from_millis(10);
/// A program that neither computes nor rests waits for something else: a disk, a busy machine.
const STUCK: Duration = Duration::from_secs(30);
/// A program that uses this much CPU time after its first output, without ever blocking, polls its input in a loop.
const POLLING: Duration = Duration::from_millis(700);
/// The turn of such a program ends when it has read its input and has written nothing for this long.
const POLLING_SILENCE: Duration = Duration::from_millis(3);
/// What is kept of stderr: so much of its beginning, and so much of its end.
const KEPT: (usize, usize) = (8 << 10, 24 << 10);

/// A running program.
#[derive(Debug)]
pub struct Program {
    name: String,
    child: Child,
    /// Open until its input is ended on purpose.
    stdin: Option<ChildStdin>,
    stdout: ChildStdout,
    stderr: Option<ChildStderr>,
    watch: Watch,
    limits: Limits,
    partial: Vec<u8>,
    written: u64,
    log: Log,
    is_over: bool,
    has_had_turn: bool,
    /// It never blocks, so it runs in real time.
    is_polling: bool,
}

impl Program {
    /// Starts a node; it does not know its name yet.
    ///
    /// # Errors
    /// The program cannot be started.
    pub fn start(recipe: &Recipe, name: &str) -> io::Result<Self> {
        let (program, arguments) = recipe.command.split_first().ok_or(ErrorKind::InvalidInput)?;
        let mut command = Command::new(program);
        command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        if let Some(directory) = &recipe.directory {
            environment::isolate(command.current_dir(directory));
        }
        environment::fix(&mut command);
        command.env(MARK, &recipe.mark).process_group(0);
        let mut child = command.spawn()?;
        let piped = "asked for above";
        let (stdin, stdout) = (child.stdin.take().expect(piped), child.stdout.take().expect(piped));
        let stderr = child.stderr.take().expect(piped);
        for pipe in [stdin.as_fd(), stdout.as_fd(), stderr.as_fd()] {
            rustix::io::ioctl_fionbio(pipe, true)?;
        }
        let watch = Watch::new(child.id());
        Ok(Self {
            name: name.to_owned(),
            child,
            stdin: Some(stdin),
            stdout,
            stderr: Some(stderr),
            watch,
            limits: recipe.limits,
            partial: Vec::new(),
            written: 0,
            log: Log::default(),
            is_over: false,
            has_had_turn: false,
            is_polling: false,
        })
    }

    /// Gives it a line, if there is one, and waits until it rests. Returns the lines it has written meanwhile.
    ///
    /// # Errors
    /// It has ended, or gone beyond a limit. It is not to be used any more.
    pub fn turn(&mut self, input: Option<&str>) -> Result<Vec<String>, Broken> {
        let mut rest = input.unwrap_or_default().as_bytes();
        let (mut lines, mut pause) = (Vec::new(), PAUSES.0);
        let began = Instant::now();
        let (mut checked, mut used) = (began, None);
        let is_first = !core::mem::replace(&mut self.has_had_turn, true);
        let (mut active, mut used_at_output) = (began, None);
        loop {
            let stdin = self.stdin.as_mut().expect("a program whose input was ended gets no turn");
            if !rest.is_empty() {
                match stdin.write(rest) {
                    Ok(count) => rest = &rest[count..],
                    Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                    Err(_) => return Err(self.ended(&mut lines)),
                }
            }
            // First the input, then the threads: nobody but they could have read it.
            let is_read =
                rest.is_empty() && rustix::io::ioctl_fionread(&*stdin).is_ok_and(|unread| unread == 0);
            let look = if is_read { self.watch.look() } else { Look::Busy };
            let got = self.drain(&mut lines)?;
            if got > 0 || !is_read {
                active = Instant::now();
            }
            match look {
                Look::Gone => return Err(self.ended(&mut lines)),
                Look::Resting if got < PIPE_MIN => return Ok(lines),
                _ if got > 0 => continue,
                _ if self.is_polling && is_read && active.elapsed() >= POLLING_SILENCE => {
                    self.check(&mut used, began.elapsed(), is_read)?;
                    return Ok(lines);
                }
                _ => {}
            }
            if checked.elapsed() >= CHECKS {
                checked = Instant::now();
                if self.child.try_wait().is_ok_and(|status| status.is_some()) {
                    return Err(self.ended(&mut lines));
                }
                self.check(&mut used, began.elapsed(), is_read)?;
                if is_first && !lines.is_empty() {
                    let time = self.watch.usage().time;
                    self.is_polling = time.saturating_sub(*used_at_output.get_or_insert(time)) >= POLLING;
                }
            }
            self.wait(pause);
            pause = (pause * 2).min(PAUSES.1);
        }
    }

    /// Whether it has said something since it rested, which it can only do by a time of its own.
    pub(crate) fn pipe(&self) -> PollFd<'_> {
        PollFd::new(self.stdout.as_fd(), PollFlags::POLLIN)
    }

    /// Whether one of its threads waits for a time, not only for input.
    pub(crate) fn waits_for_time(&mut self) -> bool {
        self.is_polling || self.watch.waits_for_time()
    }

    /// Whether it uses a CPU all the time, even when it has nothing to do.
    pub(crate) fn is_polling(&self) -> bool {
        self.is_polling
    }

    /// What it has written to stderr, shortened.
    pub fn log(&self) -> String {
        self.log.text()
    }

    /// Ends its input and says whether it writes something then that it should have written before.
    pub(crate) fn speaks_at_the_end(&mut self) -> bool {
        self.stdin = None;
        wait(&mut [self.pipe()], Duration::from_millis(500));
        self.stdout.read(&mut [0; 1]).is_ok_and(|count| count > 0)
    }

    fn wait(&self, pause: Duration) {
        let mut pipes = vec![self.pipe()];
        pipes.extend(self.stderr.as_ref().map(|stderr| PollFd::new(stderr.as_fd(), PollFlags::POLLIN)));
        let has_text =
            |pipe: &PollFd<'_>| pipe.revents().is_some_and(|events| events.contains(PollFlags::POLLIN));
        if wait(&mut pipes, pause) && !pipes.iter().any(has_text) {
            // A pipe without a writer is always ready.
            std::thread::sleep(pause);
        }
    }

    /// Takes what it has written: whole lines, and how many bytes.
    fn drain(&mut self, lines: &mut Vec<String>) -> Result<usize, Broken> {
        let (mut buffer, mut total) = ([0; 16 << 10], 0);
        while let Some(count) = available(&mut self.stdout, &mut buffer) {
            if count == 0 {
                break;
            }
            total += count;
            self.partial.extend_from_slice(&buffer[..count]);
            while let Some(end) = self.partial.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = self.partial.drain(..=end).collect();
                lines.push(String::from_utf8_lossy(&line[..end]).trim_end_matches('\r').to_owned());
            }
            self.bounded(count, "stdout")?;
            if self.partial.len() > LINE_MAX {
                return Err(
                    self.beyond("output", format_args!("it wrote a line of more than {LINE_MAX} bytes"))
                );
            }
        }
        while let Some(count) = self.stderr.as_mut().and_then(|stderr| available(stderr, &mut buffer)) {
            if count == 0 {
                self.stderr = None;
                break;
            }
            self.log.push(&buffer[..count]);
            self.bounded(count, "stderr")?;
        }
        Ok(total)
    }

    fn bounded(&mut self, count: usize, stream: &str) -> Result<(), Broken> {
        self.written += count as u64;
        if self.written <= self.limits.output {
            return Ok(());
        }
        let limit = self.limits.output;
        Err(self.beyond(
            "output",
            format_args!(
                "it wrote {} bytes of output, most recently to {stream}; the limit is {limit}",
                self.written
            ),
        ))
    }

    fn check(&mut self, used: &mut Option<Duration>, waited: Duration, is_read: bool) -> Result<(), Broken> {
        let usage = self.watch.usage();
        let limits = self.limits;
        let computed = usage.time.saturating_sub(*used.get_or_insert(usage.time));
        if usage.processes > limits.processes {
            let seen = format!("it has {} processes; the limit is {}", usage.processes, limits.processes);
            return Err(self.beyond("processes", seen));
        }
        if usage.memory > limits.memory {
            let (seen, limit) = (usage.memory >> 20, limits.memory >> 20);
            return Err(
                self.beyond("memory", format_args!("it uses {seen} MiB of memory; the limit is {limit} MiB"))
            );
        }
        // Computing time, so that a slow machine changes no verdict; whoever neither computes nor rests gets more.
        if computed > limits.time || waited > limits.time + STUCK {
            let what = match (computed > limits.time, is_read) {
                (true, _) => "it keeps using the CPU and never waits for input",
                (false, true) => "it is blocked on something other than its input",
                (false, false) => "it does not read its input",
            };
            let seconds = limits.time.as_secs_f32();
            let sentence = format!("{} hangs: {what}; the limit is {seconds} s per message", self.name);
            return Err(Broken::new("hangs", sentence));
        }
        Ok(())
    }

    fn beyond(&self, promise: &str, seen: impl Display) -> Broken {
        Broken::new(promise, format!("{} was stopped: {seen}", self.name))
    }

    /// The end of a program that should have gone on.
    fn ended(&mut self, lines: &mut Vec<String>) -> Broken {
        // It has closed its output and may need a moment to end.
        let began = Instant::now();
        let mut status = self.child.try_wait();
        while matches!(status, Ok(None)) && began.elapsed() < Duration::from_millis(200) {
            std::thread::sleep(Duration::from_millis(1));
            status = self.child.try_wait();
        }
        if let Err(broken) = self.drain(lines) {
            return broken;
        }
        let how = match status {
            Ok(Some(status)) => ending(status),
            _ => "closed its stdout".to_owned(),
        };
        let last = self
            .log
            .last_line()
            .map(|line| format!("; last line on stderr: {}", crate::message::shown(&line)));
        let sentence = format!("{} {how} before the end of the test{}", self.name, last.unwrap_or_default());
        Broken::new("ended", sentence)
    }

    /// Ends it with all its processes.
    fn stop(&mut self) {
        if !self.is_over {
            self.is_over = true;
            self.watch.stop_others();
            end(&mut self.child);
        }
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Ends processes with this mark that have left their groups.
pub fn sweep(mark: &str) {
    watch::sweep(mark);
}

fn end(child: &mut Child) {
    // Its number is its own until it is waited for.
    if let Some(group) = i32::try_from(child.id()).ok().and_then(Pid::from_raw) {
        let _ = kill_process_group(group, Signal::KILL);
    }
    let _ = child.kill();
    let _ = child.wait();
}

fn ending(status: ExitStatus) -> String {
    use std::os::unix::process::ExitStatusExt as _;
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("exited with code {code}"),
        (_, Some(signal)) => format!("was killed by signal {signal}"),
        _ => "exited".to_owned(),
    }
}

/// Bytes that can be read now; 0 is the end.
fn available(source: &mut impl Read, buffer: &mut [u8]) -> Option<usize> {
    match source.read(buffer) {
        Ok(count) => Some(count),
        Err(error) if error.kind() == ErrorKind::WouldBlock => None,
        Err(_) => Some(0),
    }
}

/// Waits until there is something to read. Says whether there is.
pub(crate) fn wait(pipes: &mut [PollFd<'_>], time: Duration) -> bool {
    #[cfg(target_os = "linux")]
    let ready = nix::poll::ppoll(pipes, Some(time.into()), None);
    #[cfg(not(target_os = "linux"))]
    let ready = nix::poll::poll(pipes, u16::try_from(time.as_millis().max(1)).unwrap_or(u16::MAX));
    ready.is_ok_and(|ready| ready > 0)
}

/// The beginning and the end of what a program has logged.
#[derive(Debug, Default)]
struct Log {
    first: Vec<u8>,
    last: Vec<u8>,
    left_out: usize,
}

impl Log {
    fn push(&mut self, bytes: &[u8]) {
        let room = (KEPT.0 - self.first.len()).min(bytes.len());
        self.first.extend_from_slice(&bytes[..room]);
        self.last.extend_from_slice(&bytes[room..]);
        if self.last.len() > 2 * KEPT.1 {
            let cut = self.last.len() - KEPT.1;
            self.last.drain(..cut);
            self.left_out += cut;
        }
    }

    fn text(&self) -> String {
        let mut text = String::from_utf8_lossy(&self.first).into_owned();
        if self.left_out > 0 {
            text.push_str(&format!("\n({} bytes omitted)\n", self.left_out));
        }
        text + &String::from_utf8_lossy(&self.last)
    }

    fn last_line(&self) -> Option<String> {
        self.text().lines().rev().find(|line| !line.trim().is_empty()).map(str::to_owned)
    }
}
