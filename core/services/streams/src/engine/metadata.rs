//! The metadata of a committed offset. Kafka: `TopicPartitionMetadata` and `ProcessorMetadata`.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::{Buf, BufMut};

/// Named timestamps that operators keep across restarts.
pub type Marks = BTreeMap<String, i64>;

const WITHOUT_MARKS: u8 = 1;
const WITH_MARKS: u8 = 2;

/// The text for a partition's time and the marks.
pub fn encode(partition_time: i64, marks: &Marks) -> String {
    let mut bytes = vec![WITH_MARKS];
    bytes.put_i64(partition_time);
    if !marks.is_empty() {
        bytes.put_u32(marks.len() as u32);
    }
    for (name, mark) in marks {
        bytes.put_u32(name.len() as u32);
        bytes.put_slice(name.as_bytes());
        bytes.put_i64(*mark);
    }
    STANDARD.encode(bytes)
}

/// `None` for any other text, such as the empty metadata after a reset of the offsets.
pub fn decode(text: &str) -> Option<(i64, Marks)> {
    let bytes = STANDARD.decode(text).ok()?;
    let mut bytes = bytes.as_slice();
    bytes.try_get_u8().ok().filter(|version| [WITHOUT_MARKS, WITH_MARKS].contains(version))?;
    let partition_time = bytes.try_get_i64().ok()?;
    let mut marks = Marks::new();
    for _ in 0..bytes.try_get_u32().unwrap_or(0) {
        let len = bytes.try_get_u32().ok()?;
        let name = str::from_utf8(bytes.split_off(..len as usize)?).ok()?;
        marks.insert(name.to_owned(), bytes.try_get_i64().ok()?);
    }
    Some((partition_time, marks))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_is_read_back_and_truncated_metadata_is_not_misread() {
        assert_eq!(encode(1, &Marks::new()), "AgAAAAAAAAAB");
        let marks = Marks::from([("store".to_owned(), 7), ("other".to_owned(), -1)]);
        let text = encode(42, &marks);
        assert_eq!(decode(&text), Some((42, marks)));
        for len in 0..text.len() {
            assert!(decode(&text[..len]).is_none_or(|found| found == (42, Marks::new())), "{len}");
        }
    }
}
