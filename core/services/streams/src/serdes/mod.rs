//! Serdes convert keys and values to bytes and back.

mod json;
mod primitives;

use std::any::Any;
use std::fmt;
use std::sync::Arc;

use klamm_client::producer::Header;

/// What a serde knows about the bytes that it reads or writes.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct SerdeContext<'a> {
    /// The full name of the topic. For a store, that of its changelog.
    pub topic: &'a str,
    /// Whether the bytes are a key.
    pub is_key: bool,
    /// The headers of an input record; otherwise empty.
    pub headers: &'a [Header],
    /// What the runtime provides for serdes, such as schemas from the registry.
    pub resources: &'a dyn Any,
}

impl<'a> SerdeContext<'a> {
    /// The context of a key.
    pub fn key(topic: &'a str, resources: &'a dyn Any) -> Self {
        Self { topic, is_key: true, headers: &[], resources }
    }

    /// The context of a value.
    pub fn value(topic: &'a str, resources: &'a dyn Any) -> Self {
        Self { topic, is_key: false, headers: &[], resources }
    }
}

/// Something that a serde needs from the runtime, such as a schema. The engine passes it on without looking at it.
pub type Requirement = Arc<dyn Any + Send + Sync>;

/// The failure of a serde.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum SerdeError {
    /// The data is invalid, for this reason.
    Invalid(String),
    /// The serde cannot work, for example because the registry is unreachable. Processing stops, and no handler is asked.
    Fatal(String),
    /// The runtime must first add this to its resources. An input record is then decoded again.
    Pending(Requirement),
}

impl SerdeError {
    /// The error for invalid data.
    pub fn invalid(reason: impl fmt::Display) -> Self {
        Self::Invalid(reason.to_string())
    }
}

impl fmt::Display for SerdeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Invalid(reason) | Self::Fatal(reason) => f.write_str(reason),
            Self::Pending(_) => f.write_str("the schema has not been fetched from the registry"),
        }
    }
}

impl std::error::Error for SerdeError {}

/// The implementation of a [`Serde`]. It never sees null, and must be deterministic.
pub trait Codec<T>: Send + Sync + 'static {
    /// Appends the bytes of `value` to `out`, which may already contain other bytes.
    fn serialize(&self, cx: &SerdeContext<'_>, value: &T, out: &mut Vec<u8>) -> Result<(), SerdeError>;

    /// The value that `bytes` encode.
    fn deserialize(&self, cx: &SerdeContext<'_>, bytes: &[u8]) -> Result<T, SerdeError>;

    /// How many bytes at the start of a serialized key choose its partition. Windowed keys leave out their window.
    fn partition_key_len(&self, key: &[u8]) -> usize {
        key.len()
    }

    /// What the runtime must prepare before the first call of `serialize`, such as the registration of a schema.
    fn requirement(&self) -> Option<Requirement> {
        None
    }
}

/// A serializer and a deserializer for `T`, chosen at run time. It is cheap to clone.
pub struct Serde<T>(Arc<dyn Codec<T>>);

impl<T: 'static> Serde<T> {
    /// A serde with this implementation.
    pub fn new(codec: impl Codec<T>) -> Self {
        Self(Arc::new(codec))
    }

    /// A serde from two functions. The first appends to its buffer.
    pub fn from_fns(
        serialize: impl Fn(&T, &mut Vec<u8>) -> Result<(), SerdeError> + Send + Sync + 'static,
        deserialize: impl Fn(&[u8]) -> Result<T, SerdeError> + Send + Sync + 'static,
    ) -> Self {
        Self::new(Functions(serialize, deserialize))
    }

    /// The bytes of `value`.
    pub fn to_bytes(&self, cx: &SerdeContext<'_>, value: &T) -> Result<Vec<u8>, SerdeError> {
        let mut out = Vec::new();
        self.serialize(cx, value, &mut out)?;
        Ok(out)
    }
}

impl<T> std::ops::Deref for Serde<T> {
    type Target = dyn Codec<T>;

    fn deref(&self) -> &Self::Target {
        &*self.0
    }
}

impl<T> Clone for Serde<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T> fmt::Debug for Serde<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Serde<{}>", std::any::type_name::<T>())
    }
}

struct Functions<S, D>(S, D);

impl<T, S, D> Codec<T> for Functions<S, D>
where
    S: Fn(&T, &mut Vec<u8>) -> Result<(), SerdeError> + Send + Sync + 'static,
    D: Fn(&[u8]) -> Result<T, SerdeError> + Send + Sync + 'static,
{
    fn serialize(&self, _: &SerdeContext<'_>, value: &T, out: &mut Vec<u8>) -> Result<(), SerdeError> {
        self.0(value, out)
    }

    fn deserialize(&self, _: &SerdeContext<'_>, bytes: &[u8]) -> Result<T, SerdeError> {
        self.1(bytes)
    }
}
