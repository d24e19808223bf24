//! Tells whatever supervises the process how the node is doing: systemd, or the health check of a container.

use std::ffi::OsStr;
use std::io::{self, Read as _};
use std::os::unix::fs::FileTypeExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram, UnixStream};
use std::path::PathBuf;
use std::time::Duration;

use klamm_net::{Server, TokioPlatform};
use tokio::net::UnixListener;

use crate::exit::{Exit, Failure, Outcome};
use crate::render::print_line;

/// The variable with the path of the health socket. Klamm's image sets it.
const HEALTH_SOCKET: &str = "KLAMM_HEALTH_SOCKET";
const READY: &str = "ready";
const HEALTH_TIMEOUT: Duration = Duration::from_secs(8);

/// Sends a state such as `READY=1` to systemd, if it has started this process with `Type=notify`.
///
/// Source: `sd_notify(3)`.
pub(super) fn notify(state: &str) {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET").filter(|socket| !socket.is_empty()) else { return };
    let send = || {
        let sender = UnixDatagram::unbound()?;
        sender.set_write_timeout(Some(Duration::from_secs(1)))?;
        sender.send_to_addr(state.as_bytes(), &notify_address(&socket)?)
    };
    if let Err(error) = send() {
        tracing::warn!(%error, "cannot notify systemd through NOTIFY_SOCKET");
    }
}

fn notify_address(socket: &OsStr) -> io::Result<SocketAddr> {
    #[cfg(target_os = "linux")]
    if let Some(name) = socket.as_encoded_bytes().strip_prefix(b"@") {
        return <SocketAddr as std::os::linux::net::SocketAddrExt>::from_abstract_name(name);
    }
    SocketAddr::from_pathname(socket)
}

/// A Unix socket that reports the node's readiness, as `/readyz` does. It depends on no listener, so it needs no credentials.
pub(super) struct HealthSocket(Option<(UnixListener, PathBuf)>);

impl HealthSocket {
    /// Listens if the variable is set. A node runs without its health check rather than not at all.
    pub(super) fn open() -> Self {
        let Some(path) = health_path() else { return Self(None) };
        let is_socket = std::fs::symlink_metadata(&path).is_ok_and(|found| found.file_type().is_socket());
        if is_socket && UnixStream::connect(&path).is_err() {
            // Left behind by a process that was killed. If it cannot be removed, binding reports that.
            let _ = std::fs::remove_file(&path);
        }
        let bound = UnixListener::bind(&path);
        let bound = bound.inspect_err(|error| tracing::warn!(%error, "cannot listen on {HEALTH_SOCKET}"));
        Self(bound.ok().map(|listener| (listener, path)))
    }

    /// Answers health checks. Never ends.
    pub(super) async fn answer(&self, server: &Server) {
        let Some((listener, _)) = &self.0 else { return std::future::pending().await };
        loop {
            let Ok((stream, _)) = listener.accept().await else {
                tokio::time::sleep(Duration::from_secs(1)).await;
                continue;
            };
            let readiness = server.readiness(TokioPlatform::current()).await;
            let text = match (readiness, klamm_net::services::outages()) {
                (Err(reason), _) => format!("not ready: {reason}"),
                (Ok(()), outages) if outages.is_empty() => READY.to_owned(),
                (Ok(()), outages) => format!("{READY}, but {}", outages.join(", and ")),
            };
            if stream.writable().await.is_ok() {
                // The check may have given up.
                let _ = stream.try_write(text.as_bytes());
            }
        }
    }
}

impl Drop for HealthSocket {
    fn drop(&mut self) {
        if let Some((_, path)) = &self.0 {
            // The next start removes it otherwise.
            let _ = std::fs::remove_file(path);
        }
    }
}

/// `klamm serve --health`. Docker reserves the exit code 2, so every failure is 1.
pub(super) fn check_health() -> Outcome {
    let failed = |why: String| Failure::new(Exit::Failure, "the node is not healthy", why);
    let path = health_path().ok_or_else(|| {
        Failure::new(Exit::Failure, "cannot check the node", format!("{HEALTH_SOCKET} is not set"))
            .next("set it to the same path for the node and for this command")
    })?;
    let ask = || {
        let (mut stream, mut text) = (UnixStream::connect(&path)?, String::new());
        stream.set_read_timeout(Some(HEALTH_TIMEOUT))?;
        stream.read_to_string(&mut text).map(|_| text)
    };
    match ask() {
        Ok(text) if text.starts_with(READY) => {
            print_line(&text);
            Ok(())
        }
        Ok(text) if !text.is_empty() => Err(failed(text)),
        _ => Err(failed(format!(
            "it does not respond on {}, so it is starting, stopping or stuck",
            path.display()
        ))),
    }
}

fn health_path() -> Option<PathBuf> {
    std::env::var_os(HEALTH_SOCKET).filter(|path| !path.is_empty()).map(PathBuf::from)
}
