//! The processes of plugins.
//!
//! Each plugin runs in a process group of its own, which a *guard* leads: a shell that waits for the end of a pipe from the worker,
//! and then kills the group. The kernel closes that pipe however the worker ends, so no plugin survives even `kill -9`. The
//! separate group also keeps Ctrl-C from reaching a plugin before the worker has stopped it in order.

use std::collections::VecDeque;
use std::io;
use std::process::Stdio;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use klamm_connect_api::{Payload, Reply};
use klamm_connect_builtin::calls::{Exit, Process, ProcessCall};
use klamm_service::CallError;
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command};
use tokio::sync::Mutex;
use tokio::task::JoinHandle;
use tokio::time::timeout;

const GUARD: &str = "trap '' HUP INT TERM; read line; kill -s KILL 0";
const READ_BYTES: usize = 64 * 1024;
/// The end of standard error that is kept for the trace, and the longest line of it in the log.
const STDERR_BYTES: usize = 8 * 1024;
/// The wait for the rest of standard error, which a process that has left the group may keep open.
const STDERR_WAIT: Duration = Duration::from_secs(1);

type Tail = Arc<std::sync::Mutex<VecDeque<u8>>>;

#[derive(Debug)]
struct Running {
    /// It is not reaped before it is dropped, so its id keeps naming this group.
    guard: Child,
    child: Mutex<Child>,
    input: Mutex<Option<ChildStdin>>,
    output: Mutex<ChildStdout>,
    stderr: Mutex<JoinHandle<()>>,
    tail: Tail,
}

pub(crate) async fn execute(call: &ProcessCall) -> Result<Reply, CallError> {
    let unknown = |error: io::Error| CallError::Unknown(error.to_string().into());
    match call {
        ProcessCall::Start { task, command } => match Running::start(task, command) {
            Ok(running) => Ok(Reply::new(Process(Payload::new(running)))),
            Err(message) => Err(CallError::Refused(message.into())),
        },
        ProcessCall::Write(process, bytes) => {
            running(process)?.write(bytes).await.map(Reply::new).map_err(unknown)
        }
        ProcessCall::Read(process) => running(process)?.read().await.map(Reply::new).map_err(unknown),
        ProcessCall::End(process, wait) => Ok(Reply::new(running(process)?.end(*wait).await)),
        _ => Err(crate::unsupported()),
    }
}

fn running(process: &Process) -> Result<&Running, CallError> {
    process.0.get().ok_or_else(crate::unsupported)
}

impl Running {
    fn start(task: &str, command: &[String]) -> Result<Self, String> {
        let (program, arguments) = command.split_first().ok_or("The plugin's command is empty")?;
        let mut guard = Command::new("/bin/sh");
        guard.args(["-c", GUARD]).env_clear().process_group(0);
        let guard = guard.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        let guard = guard.map_err(|error| format!("Cannot start /bin/sh, which plugins need: {error}"))?;
        let group = guard.id().expect("the guard has not been reaped").cast_signed();
        let mut child = Command::new(program);
        child.args(arguments).process_group(group).kill_on_drop(true);
        let child = child.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let mut child =
            child.map_err(|error| format!("Cannot start the plugin's program {program}: {error}"))?;
        let (output, stderr) = child.stdout.take().zip(child.stderr.take()).expect("the streams are piped");
        let tail = Tail::default();
        Ok(Self {
            guard,
            input: Mutex::new(child.stdin.take()),
            child: Mutex::new(child),
            output: Mutex::new(output),
            stderr: Mutex::new(tokio::spawn(log_stderr(task.to_owned(), stderr, tail.clone()))),
            tail,
        })
    }

    async fn write(&self, bytes: &[u8]) -> io::Result<()> {
        self.input.lock().await.as_mut().ok_or(io::ErrorKind::BrokenPipe)?.write_all(bytes).await
    }

    async fn read(&self) -> io::Result<Bytes> {
        let mut buffer = Vec::with_capacity(READ_BYTES);
        self.output.lock().await.read_buf(&mut buffer).await?;
        Ok(buffer.into())
    }

    async fn end(&self, wait: Duration) -> Exit {
        let mut child = self.child.lock().await;
        let mut status = None;
        if !wait.is_zero() {
            // A write that is stuck keeps the input open, until the process is killed.
            drop(self.input.try_lock().map(|mut input| input.take()));
            status = timeout(wait, child.wait()).await.ok().and_then(Result::ok);
        }
        self.kill_group();
        let _ = child.start_kill();
        let mut stderr = self.stderr.lock().await;
        let _ = timeout(STDERR_WAIT, async { tokio::join!(child.wait(), &mut *stderr) }).await;
        let mut tail = self.tail.lock().unwrap_or_else(PoisonError::into_inner);
        let stderr = String::from_utf8_lossy(tail.make_contiguous()).trim_end().to_owned();
        Exit { status: status.map(|status| status.to_string()), stderr }
    }

    fn kill_group(&self) {
        if let Some(group) = self.guard.id().and_then(|id| Pid::from_raw(id.cast_signed())) {
            let _ = kill_process_group(group, Signal::KILL);
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.kill_group();
        self.stderr.get_mut().abort();
    }
}

async fn log_stderr(task: String, stderr: ChildStderr, tail: Tail) {
    let (mut stderr, mut line) = (BufReader::new(stderr), Vec::new());
    while let Ok(1..) = (&mut stderr).take(STDERR_BYTES as u64).read_until(b'\n', &mut line).await {
        tracing::info!(task = ?task, line = ?String::from_utf8_lossy(line.trim_ascii_end()), "plugin output");
        let mut tail = tail.lock().unwrap_or_else(PoisonError::into_inner);
        tail.extend(line.drain(..));
        let excess = tail.len().saturating_sub(STDERR_BYTES);
        tail.drain(..excess);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str) -> Running {
        Running::start("t-0", &["/bin/sh".into(), "-c".into(), script.into()]).unwrap()
    }

    #[tokio::test]
    async fn an_exit_has_its_status_and_the_end_of_standard_error() {
        let process = shell("read line; echo $line; printf '%20000s\\nlast\\n' x >&2; exit 3");
        process.write(b"hello\n").await.unwrap();
        assert_eq!(process.read().await.unwrap(), "hello\n");
        let Exit { status, stderr } = process.end(Duration::from_secs(60)).await;
        assert_eq!(status.as_deref(), Some("exit status: 3"));
        assert!(stderr.ends_with("x\nlast") && stderr.len() <= STDERR_BYTES);
        assert!(
            Running::start("t-0", &["/missing/program".into()]).unwrap_err().contains("/missing/program")
        );
    }

    /// The output ends only when the shell and its child have both died.
    #[tokio::test]
    async fn the_guard_kills_the_whole_group_when_the_worker_is_gone() {
        let mut process = shell("trap '' TERM; sleep 120 & echo started; wait; echo survived");
        assert_eq!(process.read().await.unwrap(), "started\n");
        drop(process.guard.stdin.take());
        assert_eq!(process.read().await.unwrap(), "");
    }
}
