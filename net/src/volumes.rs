//! The size and free space of the log directories' volumes, measured when a client or a scrape asks for them.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use klamm_core::config::Config;
use klamm_wire::Str;
use klamm_wire::messages::DescribeLogDirsResponse;

use crate::platform::{Files as _, Platform};

/// A healthy volume responds in microseconds. For one that hangs, the previous measurement is reported.
const PATIENCE: Duration = Duration::from_secs(1);

/// The volume of one log directory.
#[derive(Debug)]
pub(crate) struct Volume {
    /// The directory, as clients see it.
    pub(crate) name: Str,
    path: PathBuf,
    latest: Mutex<Space>,
    /// Held during a measurement, so that a volume that hangs blocks only one thread.
    turn: Arc<tokio::sync::Mutex<()>>,
}

// `turn` guards no data that a panic could leave inconsistent. The public `Disk` contains volumes, and has this trait.
impl std::panic::RefUnwindSafe for Volume {}

/// Bytes of a volume; -1 if unknown.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Space {
    pub(crate) total: i64,
    pub(crate) usable: i64,
}

/// One for each log directory.
pub(crate) fn of(config: &Config, paths: &[PathBuf]) -> Arc<[Volume]> {
    let directories = config.log_dir_names.iter().zip(paths).zip(&config.log_dir_space);
    directories
        .map(|((name, path), &(total, usable))| Volume {
            name: name.clone(),
            path: path.clone(),
            latest: Mutex::new(Space { total, usable }),
            turn: Arc::default(),
        })
        .collect()
}

/// Replaces the sizes that the node knows from its start.
pub(crate) async fn update<P: Platform>(
    platform: P,
    volumes: &[Volume],
    response: &mut DescribeLogDirsResponse,
) {
    for result in &mut response.results {
        let volume = volumes.iter().find(|volume| volume.name == result.log_dir);
        let Some(volume) = volume.filter(|_| result.error_code.is_none()) else { continue };
        let space = volume.measure(platform.clone()).await;
        (result.total_bytes, result.usable_bytes) = (space.total, space.usable);
    }
}

impl Volume {
    pub(crate) async fn measure<P: Platform>(&self, platform: P) -> Space {
        let (files, path) = (platform.files(), self.path.clone());
        let measuring = async {
            let turn = self.turn.clone().lock_owned().await;
            let measure = move || {
                let _turn = turn;
                files.space(&path)
            };
            platform.compute(measure).await
        };
        let deadline = platform.now().monotonic.after(PATIENCE);
        let measured = tokio::select! {
            biased;
            (total, usable) = measuring => Some(Space { total, usable }),
            () = platform.sleep_until(deadline) => None,
        };

        let mut latest = self.latest.lock().unwrap_or_else(PoisonError::into_inner);
        *latest = measured.unwrap_or(*latest);
        *latest
    }
}
