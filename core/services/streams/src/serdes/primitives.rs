//! Serdes with the formats of Kafka's `Serdes` class.

use bytes::Bytes;

use super::{Serde, SerdeError};

fn append(bytes: &[u8], out: &mut Vec<u8>) -> Result<(), SerdeError> {
    out.extend_from_slice(bytes);
    Ok(())
}

fn exactly<const N: usize>(bytes: &[u8], name: &str) -> Result<[u8; N], SerdeError> {
    let error = |_| SerdeError::Invalid(format!("{name} has {N} bytes, but the data has {}", bytes.len()));
    bytes.try_into().map_err(error)
}

impl Serde<String> {
    /// UTF-8. As in Java, invalid sequences are read as U+FFFD.
    pub fn string() -> Self {
        Self::from_fns(
            |value, out| append(value.as_bytes(), out),
            |bytes| {
                Ok(str::from_utf8(bytes)
                    .map_or_else(|_| String::from_utf8_lossy(bytes).into_owned(), str::to_owned))
            },
        )
    }
}

impl Serde<Vec<u8>> {
    /// The bytes as they are.
    pub fn byte_vec() -> Self {
        Self::from_fns(|value, out| append(value, out), |bytes| Ok(bytes.to_vec()))
    }
}

impl Serde<Bytes> {
    /// The bytes as they are.
    pub fn bytes() -> Self {
        Self::from_fns(|value, out| append(value, out), |bytes| Ok(Bytes::copy_from_slice(bytes)))
    }
}

impl Serde<bool> {
    /// One byte, 0 or 1.
    pub fn bool() -> Self {
        Self::from_fns(
            |value, out| append(&[u8::from(*value)], out),
            |bytes| match exactly(bytes, "a bool")? {
                [0] => Ok(false),
                [1] => Ok(true),
                [other] => Err(SerdeError::Invalid(format!("a bool is 0 or 1, but the data is {other}"))),
            },
        )
    }
}

impl Serde<()> {
    /// For a key or value that does not matter: it accepts any bytes, and writes none.
    pub fn unit() -> Self {
        Self::from_fns(|(), _| Ok(()), |_| Ok(()))
    }
}

macro_rules! number {
    ($($type:ident: $java:literal),*) => {$(
        impl Serde<$type> {
            #[doc = concat!("Big-endian, like Java's `Serdes.", $java, "()`.")]
            pub fn $type() -> Self {
                Self::from_fns(
                    |value, out| append(&value.to_be_bytes(), out),
                    |bytes| exactly(bytes, concat!("an ", stringify!($type))).map($type::from_be_bytes),
                )
            }
        }
    )*};
}

number!(i16: "Short", i32: "Integer", i64: "Long", f32: "Float", f64: "Double");
