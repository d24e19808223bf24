//! A lock around what the threads of a node share.

use std::ops::DerefMut;
use std::sync::{Mutex, MutexGuard};

/// A value that one thread uses at a time.
///
/// Everything else that threads of a node share is tokio's: its channels and its `Notify`. So a platform whose
/// locks let it choose who goes on decides every race there can be between them.
pub trait Lock<T>: Send + Sync + 'static {
    /// A lock that nobody holds.
    fn new(value: T) -> Self;

    /// Waits until nobody else has the value.
    fn lock(&self) -> impl DerefMut<Target = T>;
}

impl<T: Send + 'static> Lock<T> for Mutex<T> {
    fn new(value: T) -> Self {
        Self::new(value)
    }

    fn lock(&self) -> impl DerefMut<Target = T> {
        let guard: MutexGuard<'_, T> = Self::lock(self).expect("no thread panics while it holds a lock");
        guard
    }
}
