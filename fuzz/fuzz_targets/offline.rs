//! The files of a backup or of a stopped node, as offline recovery reads them.
//!
//! Nothing panics, and the result of a scan does not depend on how the file is split into chunks.
#![no_main]

use bytes::Bytes;
use klamm_core::recovery::{MetadataCopy, NodeState, Plan, SegmentScanner, Sources};
use klamm_wire::batch::BatchBuilder;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    let Some((chunk, data)) = data.split_first() else { return };
    let (mut whole, mut chunked) = (SegmentScanner::new(0), SegmentScanner::new(0));
    whole.feed(data);
    data.chunks(usize::from(*chunk) + 1).for_each(|chunk| chunked.feed(chunk));
    assert_eq!(whole.finish(), chunked.finish());

    // Metadata records of any content, in batches with correct checksums.
    let mut copy = MetadataCopy::new("cluster".into());
    copy.load_quorum_state(data);
    let _ = copy.append(&Bytes::copy_from_slice(data));
    for value in data.split(|byte| byte == chunk) {
        let mut batch = BatchBuilder::default().base_offset(copy.end()).leader_epoch(copy.epoch());
        batch.append(0, None, Some(value), &[]);
        let _ = copy.append(&batch.build().expect("a small batch"));
    }
    let nodes = [NodeState {
        is_controller: true,
        static_voters: vec![0],
        metadata: Some(copy),
        ..NodeState::default()
    }];
    if let Ok(plan) = Plan::new(Sources::new(&nodes)) {
        assert!(!plan.files(&nodes[0]).is_empty());
    }
});
