//! The platform of production: tokio, the system's clocks and files.

use std::fs::File;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Mutex;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use klamm_common::time::{Now, Timestamp};
use tokio::io::Interest;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Handle};

use super::{Platform, StdFiles};

/// Tasks on the tokio runtime it was created in; blocking tasks on threads of their own.
#[derive(Clone, Debug)]
pub struct TokioPlatform {
    runtime: Handle,
    /// Where monotonic time begins.
    origin: Instant,
}

impl TokioPlatform {
    /// The platform of the current runtime.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    #[must_use]
    pub fn current() -> Self {
        Self { runtime: Handle::current(), origin: Instant::now() }
    }

    pub(crate) fn monotonic(&self) -> Timestamp {
        Timestamp(u64::try_from(self.origin.elapsed().as_nanos()).expect("584 years are enough"))
    }

    fn spawn_boxed(&self, task: Task) {
        self.runtime.spawn(task);
    }
}

/// Every task has this type: the compiler makes a copy of tokio's machinery for each type that is spawned.
type Task = Pin<Box<dyn Future<Output = ()> + Send>>;

fn spawn_thread(name: &str, task: Task) -> io::Result<()> {
    let runtime = Builder::new_current_thread().enable_time().build()?;
    std::thread::Builder::new().name(name.into()).spawn(move || runtime.block_on(task))?;
    Ok(())
}

impl Platform for TokioPlatform {
    type Listener = TcpListener;
    type Stream = TcpStream;
    type Files = StdFiles;
    type Lock<T: Send + 'static> = Mutex<T>;

    const SENDS_FILES: bool = cfg!(target_os = "linux");

    async fn bind(&self, host: &str, port: u16) -> io::Result<(TcpListener, SocketAddr)> {
        let listener = if host.is_empty() {
            // Both families where the system has both.
            match TcpListener::bind(("::", port)).await {
                Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
                    TcpListener::bind(("0.0.0.0", port)).await?
                }
                other => other?,
            }
        } else {
            TcpListener::bind((host, port)).await?
        };
        let address = listener.local_addr()?;
        Ok((listener, address))
    }

    async fn accept(&self, listener: &TcpListener) -> io::Result<(TcpStream, SocketAddr)> {
        let (stream, peer) = listener.accept().await?;
        stream.set_nodelay(true)?;
        Ok((stream, peer))
    }

    #[cfg(target_os = "linux")]
    async fn send_file(
        stream: &mut TcpStream,
        file: &File,
        position: u64,
        length: usize,
    ) -> io::Result<usize> {
        let send = || Ok(rustix::fs::sendfile(&*stream, file, Some(&mut { position }), length)?);
        stream.async_io(Interest::WRITABLE, send).await
    }

    async fn connect(&self, host: &str, port: u16) -> io::Result<TcpStream> {
        let stream = TcpStream::connect((host, port)).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.spawn_boxed(Box::pin(task));
    }

    fn spawn_thread(&self, name: &str, task: impl Future<Output = ()> + Send + 'static) -> io::Result<()> {
        spawn_thread(name, Box::pin(task))
    }

    async fn compute<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        match self.runtime.spawn_blocking(work).await {
            Ok(done) => done,
            Err(error) => match error.try_into_panic() {
                Ok(panic) => std::panic::resume_unwind(panic),
                // The runtime ends, and whoever waits with it.
                Err(_) => std::future::pending().await,
            },
        }
    }

    /// Tokio runs a task next on the thread that woke it, so a request and its response need no other thread. Under load
    /// the logic keeps one worker busy, and the other workers take the connections.
    fn spawn_logic(&self, task: impl Future<Output = ()> + Send + 'static) -> io::Result<()> {
        self.spawn(task);
        Ok(())
    }

    async fn sleep_until(&self, at: Timestamp) {
        tokio::time::sleep_until((self.origin + Duration::from_nanos(at.0)).into()).await;
    }

    /// Sockets are looked at, too.
    async fn give_way(&self) {
        tokio::task::yield_now().await;
    }

    fn now(&self) -> Now {
        let monotonic = self.monotonic();
        let wall_ms = match SystemTime::now().duration_since(UNIX_EPOCH) {
            Ok(since) => i64::try_from(since.as_millis()).unwrap_or(i64::MAX),
            Err(before) => i64::try_from(before.duration().as_millis()).map_or(i64::MIN, |ms| -ms),
        };
        Now { monotonic, wall_ms }
    }

    fn files(&self) -> StdFiles {
        StdFiles
    }
}
