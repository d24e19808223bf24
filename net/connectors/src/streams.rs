//! The worker's standard input and output, for file connectors without a file.

use std::io::{self, ErrorKind, Read as _, Write as _};
use std::sync::LazyLock;

use bytes::Bytes;
use klamm_connect_builtin::calls::Chunk;
use klamm_service::CallError;
use tokio::sync::{Mutex, mpsc};

/// A read of standard input cannot be cancelled, and would delay the shutdown of the runtime. So it has a thread of its own.
static INPUT: LazyLock<Mutex<mpsc::Receiver<Bytes>>> = LazyLock::new(|| {
    let (sender, receiver) = mpsc::channel(1);
    std::thread::spawn(move || {
        let mut buffer = vec![0; 64 * 1024];
        loop {
            match io::stdin().read(&mut buffer) {
                Ok(length @ 1..)
                    if sender.blocking_send(Bytes::copy_from_slice(&buffer[..length])).is_ok() => {}
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                _ => break,
            }
        }
    });
    Mutex::new(receiver)
});

pub(crate) async fn read_input() -> Chunk {
    Chunk { bytes: INPUT.lock().await.recv().await.unwrap_or_default(), file_size: 0 }
}

pub(crate) fn write_output(bytes: &[u8]) -> Result<(), CallError> {
    let mut output = io::stdout().lock();
    let result = output.write_all(bytes).and_then(|()| output.flush());
    result.map_err(|error| CallError::Unknown(format!("Cannot write to standard output: {error}").into()))
}
