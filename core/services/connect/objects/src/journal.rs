//! The journal of a partition: one line of JSON, followed by the contents of the objects that it lists.

use bytes::Bytes;
use serde_json::{Value, json};

use crate::calls::{Content, Objects};

/// The default directory of the journals. Spark, Hive and pyarrow skip names that begin with an underscore.
pub(crate) const DIRECTORY: &str = "_klamm";
const VERSION: i64 = 1;
/// Only a journal with multipart uploads has this version.
const STAGED_VERSION: i64 = 2;

/// An object whose content is in a multipart upload.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) struct Staged {
    pub(crate) upload: Vec<String>,
    pub(crate) size: u64,
    crc32: u32,
}

impl Staged {
    pub(crate) fn new(upload: Vec<String>, content: &Content) -> Self {
        let mut crc = flate2::Crc::new();
        crc.update(&content.0);
        Self { upload, size: content.0.len() as u64, crc32: crc.sum() }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Journal {
    /// Each record below it is in a written object, or in one of `objects`.
    pub(crate) next_offset: i64,
    /// The highest timestamp of those records.
    pub(crate) timestamp: Option<i64>,
    /// The id of their topic. A journal may lack it.
    pub(crate) topic_id: Option<String>,
    /// The objects that may not be written yet.
    pub(crate) objects: Objects,
    pub(crate) staged: std::collections::BTreeMap<klamm_service::Str, Staged>,
}

impl Journal {
    pub(crate) fn encode(&self) -> Vec<Content> {
        let objects = self.objects.iter().map(|(key, body)| json!({"key": &**key, "size": body.0.len()}));
        let head = json!({
            "version": if self.staged.is_empty() { VERSION } else { STAGED_VERSION },
            "staged": self.staged,
            "next_offset": self.next_offset,
            "max_timestamp": self.timestamp,
            "topic_id": self.topic_id,
            "objects": objects.collect::<Value>(),
        });
        [Content(format!("{head}\n").into())].into_iter().chain(self.objects.values().cloned()).collect()
    }

    /// `None` if the bytes are not a journal of this version.
    pub(crate) fn decode(mut bytes: Bytes) -> Option<Self> {
        let line = bytes.split_to(bytes.iter().position(|byte| *byte == b'\n')? + 1);
        let head = serde_json::from_slice::<Value>(&line)
            .ok()
            .filter(|head| head["version"] == VERSION || head["version"] == STAGED_VERSION)?;
        let staged = serde_json::from_value::<Option<_>>(head["staged"].clone()).ok()?.unwrap_or_default();
        let mut objects = Objects::new();
        for object in head["objects"].as_array()? {
            let size = usize::try_from(object["size"].as_u64()?).ok().filter(|size| *size <= bytes.len())?;
            objects.insert(object["key"].as_str()?.into(), Content(bytes.split_to(size)));
        }
        let (next_offset, timestamp) = (head["next_offset"].as_i64()?, head["max_timestamp"].as_i64());
        let topic_id = head["topic_id"].as_str().map(str::to_owned);
        bytes.is_empty().then_some(Self { next_offset, timestamp, topic_id, objects, staged })
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::{btree_map, vec};
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(crate::testing::cases(100))]

        #[test]
        fn a_journal_is_read_back_only_if_it_is_complete(
            next_offset: i64,
            timestamp: Option<i64>,
            objects in btree_map("[a\n\"é]{0,4}", vec(any::<u8>(), 0..9), 0..4),
            cut: prop::sample::Index,
        ) {
            let objects: Objects = objects.into_iter().map(|(key, body)| (key.into(), Content(body.into()))).collect();
            let journal = Journal { next_offset, timestamp, topic_id: timestamp.map(|it: i64| it.to_string()), staged: objects.iter().skip(1).map(|(key, body)| (key.clone(), Staged::new(vec![key.to_string()], body))).collect(), objects };
            let bytes: Bytes = journal.encode().into_iter().flat_map(|piece| piece.0).collect();
            prop_assert_eq!(Journal::decode(bytes.slice(..cut.index(bytes.len()))), None);
            prop_assert_eq!(Journal::decode(bytes), Some(journal));
        }
    }
}
