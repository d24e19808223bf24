//! META: all nodes have equal metadata at equal offsets, whether they read it from the log or from a snapshot.

use std::sync::Arc;

use bytes::Bytes;
use klamm_core::image::MetadataImage;
use klamm_core::sorted::SortedMap;
use klamm_core::types::Offset;
use klamm_wire::batch::Batches;
use klamm_wire::metadata_records::MetadataRecord;

use crate::describe::plain;
use crate::network::NodeId;

/// The first image seen at each offset, and its node.
///
/// Offsets between two changes share one image.
#[derive(Clone, Debug, Default)]
pub(crate) struct Images(SortedMap<Offset, (NodeId, Arc<MetadataImage>)>);

impl Images {
    /// Compares a node's image with the first one seen at its offset. Returns whether it is the first.
    ///
    /// # Errors
    /// The first difference, as a sentence.
    pub(crate) fn compare(&mut self, node: NodeId, image: &MetadataImage) -> Result<bool, String> {
        let offset = image.offset;
        let earlier = self.0.range(..=offset).next_back();
        let same =
            earlier.map(|(_, (_, known))| known).filter(|known| known.has_same_content(image)).cloned();
        match earlier.filter(|(at, _)| **at == offset) {
            None => {
                self.0.insert(offset, (node, same.unwrap_or_else(|| Arc::new(image.clone()))));
                Ok(true)
            }
            Some(_) if same.is_some() => Ok(false),
            Some((_, (first, known))) => Err(format!(
                "its metadata at offset {offset} differs from what node {first} had at that offset: {}",
                difference(image, known)
            )),
        }
    }

    /// A node writes this content as a snapshot of the log below `end`. It must hold the image at that offset, whether or not any
    /// node will load it.
    ///
    /// # Errors
    /// The first difference, as a sentence.
    pub(crate) fn check_snapshot(&self, end: Offset, content: Bytes) -> Result<(), String> {
        let Some((_, known)) = self.0.get(&(end - 1)) else { return Ok(()) };
        let wrong =
            |problem| format!("its snapshot of the metadata up to offset {} is wrong: {problem}", end - 1);
        let records = records_in(content).ok_or_else(|| wrong("it cannot be decoded".to_owned()))?;
        let image = MetadataImage::from_snapshot(known.cluster_id.clone(), end, &records);
        if image.has_same_content(known) { Ok(()) } else { Err(wrong(difference(&image, known))) }
    }
}

fn records_in(snapshot: Bytes) -> Option<Vec<MetadataRecord>> {
    let mut records = Vec::new();
    for batch in Batches::new(snapshot) {
        let batch = batch.ok()?;
        if !batch.is_control() {
            for record in batch.records_decompressed(usize::MAX).ok()? {
                records.push(MetadataRecord::decode_framed(&record.ok()?.value?).ok()?);
            }
        }
    }
    Some(records)
}

fn difference(image: &MetadataImage, known: &MetadataImage) -> String {
    if image.has_open_transaction() || known.has_open_transaction() {
        return "a metadata transaction is open".to_owned();
    }
    let (own, known) = (image.to_records(), known.to_records());
    let missing = known.iter().find(|record| !own.contains(record));
    match (missing, own.iter().find(|record| !known.contains(record))) {
        (Some(missing), None) => format!("it lacks {}", plain(missing)),
        (None, Some(extra)) => format!("it also has {}", plain(extra)),
        (Some(missing), Some(extra)) => format!("it lacks {}, and has {}", plain(missing), plain(extra)),
        (None, None) => "the difference is in a part that snapshots do not hold".to_owned(),
    }
}
