//! A network and mounts of our own.

use std::fs;
use std::io::Write as _;
use std::process::{Command, Stdio};

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::unistd::{getegid, geteuid};

/// Moves this process into namespaces of its own: nobody outside sees its mounts and its network, and whatever is in them
/// is gone when the last process in them has ended. Works for root, and for others where the system lets them.
///
/// Has to be called before the process has a second thread.
///
/// # Errors
/// Why that is not allowed, or which tool is missing; nothing has changed then.
pub fn enter() -> Result<(), String> {
    // What comes later needs this tool, and there is no way back.
    ip("").map_err(|error| format!("network namespaces: {error}"))?;
    let (user, group) = (geteuid(), getegid());
    let mut flags = CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWNET;
    if !user.is_root() {
        flags |= CloneFlags::CLONE_NEWUSER;
    }
    unshare(flags).map_err(|error| format!("namespaces: {}", error.desc()))?;
    let inside = || -> Result<(), String> {
        if !user.is_root() {
            let write = |file: &str, text: String| {
                fs::write(format!("/proc/self/{file}"), text).map_err(|error| format!("{file}: {error}"))
            };
            write("setgroups", "deny".into())?;
            write("uid_map", format!("0 {user} 1"))?;
            write("gid_map", format!("0 {group} 1"))?;
        }
        let nothing: Option<&str> = None;
        mount(nothing, "/", nothing, MsFlags::MS_REC | MsFlags::MS_PRIVATE, nothing)
            .map_err(|error| format!("private mounts: {}", error.desc()))?;
        ip("link set lo up")
    };
    inside().map_err(|error| format!("namespaces cannot be used: {error}"))
}

/// Runs commands of iproute2, one per line, in the network namespace of this thread.
pub(crate) fn ip(commands: &str) -> Result<(), String> {
    let spawned = Command::new("ip")
        .args(["-batch", "-"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn();
    let failed = |error: std::io::Error| format!("the `ip` command of iproute2 is required: {error}");
    let mut process = spawned.map_err(failed)?;
    process.stdin.take().expect("piped").write_all(commands.as_bytes()).map_err(failed)?;
    let output = process.wait_with_output().map_err(failed)?;
    let said = String::from_utf8_lossy(&output.stderr);
    match output.status.success() {
        true => Ok(()),
        false => Err(format!("ip: {}", said.lines().next().unwrap_or("it failed"))),
    }
}
