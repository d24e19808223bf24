//! Where a world keeps the recording of a lab session, without knowing its type.

use core::any::Any;

/// At most one recording. A copy of the world has none.
#[derive(Debug, Default)]
pub(crate) struct Recorder(Option<Box<dyn Any + Send>>);

impl Clone for Recorder {
    fn clone(&self) -> Self {
        Self(None)
    }
}

impl Recorder {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub(crate) fn put<T: Any + Send>(&mut self, recording: Box<T>) {
        self.0 = Some(recording);
    }

    pub(crate) fn take<T: Any>(&mut self) -> Option<Box<T>> {
        Some(self.0.take()?.downcast().expect("a world has one kind of recording"))
    }

    pub(crate) fn get_mut<T: Any>(&mut self) -> Option<&mut T> {
        self.0.as_mut()?.downcast_mut()
    }
}
