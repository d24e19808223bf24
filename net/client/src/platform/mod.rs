//! What the adapter needs of the world around it: sockets, tasks, clocks and files.
//!
//! The code of the server is generic over [`Platform`] and knows no runtime by name, so that a simulated
//! network can run it unchanged. Static dispatch only.
//!
//! Signals are not here: they are for a process, and a server is a part of one that is told what to do by calls. Encryption
//! is a stream around a [`Platform::Stream`], which any platform can have: [`crate::tls`].

mod directory_lock;
mod files;
mod lock;
mod tokio;

use std::fs::File;
use std::future::{Future, poll_fn};
use std::io;
use std::mem::replace;
use std::net::SocketAddr;
use std::task::Poll;

use ::tokio::io::{AsyncRead, AsyncWrite};
use klamm_common::time::{Now, Timestamp};

pub use files::{FileIo, Files, StdFile, StdFiles};
pub use lock::Lock;
pub use tokio::TokioPlatform;

/// A runtime with its network, clocks and file system. Cheap to clone.
pub trait Platform: Clone + Send + Sync + 'static {
    /// A socket that accepts connections.
    type Listener: Send + Sync + 'static;
    /// A connection. Writes leave at once, without waiting for more.
    type Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static;
    /// The file system.
    type Files: Files;
    /// What several threads of a node use is behind one of these.
    type Lock<T: Send + 'static>: Lock<T>;

    /// Listens on an address; an empty host is every interface, port 0 lets the system choose.
    fn bind(
        &self,
        host: &str,
        port: u16,
    ) -> impl Future<Output = io::Result<(Self::Listener, SocketAddr)>> + Send;

    /// The next connection and the address at its other end.
    fn accept(
        &self,
        listener: &Self::Listener,
    ) -> impl Future<Output = io::Result<(Self::Stream, SocketAddr)>> + Send;

    /// Whether the system sends parts of files itself: [`Platform::send_file`].
    const SENDS_FILES: bool = false;

    /// Has the system send a part of a file that it has in memory, so that nobody copies it. Returns how many bytes it has taken, as a
    /// write does; 0 if the file ends before.
    ///
    /// # Errors
    /// `Unsupported` where that is impossible; those of the network.
    fn send_file(
        _stream: &mut Self::Stream,
        _file: &File,
        _position: u64,
        _length: usize,
    ) -> impl Future<Output = io::Result<usize>> + Send {
        std::future::ready(Err(io::ErrorKind::Unsupported.into()))
    }

    /// Connects to an address.
    fn connect(&self, host: &str, port: u16) -> impl Future<Output = io::Result<Self::Stream>> + Send;

    /// Connects to a server that is not a Kafka broker: without the TLS and authentication that a platform may add for brokers.
    fn connect_plain(&self, host: &str, port: u16) -> impl Future<Output = io::Result<Self::Stream>> + Send {
        self.connect(host, port)
    }

    /// Runs a task that never blocks.
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static);

    /// Runs a task that may block or compute, on a thread of its own where there are threads.
    ///
    /// # Errors
    /// The system has no thread to spare.
    fn spawn_thread(&self, name: &str, task: impl Future<Output = ()> + Send + 'static) -> io::Result<()>;

    /// Computes what takes longer than connections may be kept waiting: on a thread of its own where there are threads.
    fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> impl Future<Output = T> + Send {
        async { work() }
    }

    /// Runs a node's logic, which computes for microseconds at a time and writes into the page cache. The default is a
    /// thread of its own.
    ///
    /// # Errors
    /// The system has no thread to spare.
    fn spawn_logic(&self, task: impl Future<Output = ()> + Send + 'static) -> io::Result<()> {
        self.spawn_thread("klamm-logic", task)
    }

    /// Waits for a point in time.
    fn sleep_until(&self, at: Timestamp) -> impl Future<Output = ()> + Send;

    /// Lets others go first that have something to do and share this thread.
    fn give_way(&self) -> impl Future<Output = ()> + Send {
        let mut has_waited = false;
        poll_fn(move |cx| {
            if replace(&mut has_waited, true) {
                return Poll::Ready(());
            }
            cx.waker().wake_by_ref();
            Poll::Pending
        })
    }

    /// Both clocks.
    fn now(&self) -> Now;

    /// The file system.
    fn files(&self) -> Self::Files;
}
