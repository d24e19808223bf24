//! `kafka-dump-log`.

use std::path::PathBuf;

use clap::Args;

use crate::commands::log::{Shown, dump};
use crate::context::Context;
use crate::exit::Outcome;

/// Shows what is in segments, indexes, snapshots and checkpoints, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaDumpLog {
    /// Files to dump, separated by commas
    #[arg(long, value_name = "FILE,...", value_delimiter = ',', required = true)]
    files: Vec<PathBuf>,
    /// Also print the records with their keys and values
    #[arg(long)]
    print_data_log: bool,
    /// Also print the records, without their keys and values
    #[arg(long)]
    deep_iteration: bool,
    /// Print only keys and values: no offsets, timestamps or control records
    #[arg(long)]
    skip_record_metadata: bool,
    /// Decode the records of __consumer_offsets (always enabled)
    #[arg(long)]
    offsets_decoder: bool,
    /// Decode the records of __transaction_state
    #[arg(long)]
    transaction_log_decoder: bool,
    /// Decode the records of __cluster_metadata (always enabled)
    #[arg(long)]
    cluster_metadata_decoder: bool,
    /// Decode the records of __share_group_state
    #[arg(long)]
    share_group_state_decoder: bool,
    /// Ignored: Klamm has no tiered storage
    #[arg(long, hide = true)]
    remote_log_metadata_decoder: bool,
    /// Ignored: files are always read and checked completely
    #[arg(long, hide = true, value_name = "BYTES")]
    max_message_size: Option<i64>,
    /// Ignored: files are always read completely
    #[arg(long, hide = true, value_name = "BYTES")]
    max_bytes: Option<i64>,
    /// Ignored: files are always read completely
    #[arg(long, hide = true)]
    index_sanity_check: bool,
    /// Ignored: files are always read completely
    #[arg(long, hide = true)]
    verify_index_only: bool,
    /// Ignored: keys and values are printed as text
    #[arg(long, hide = true, value_name = "CLASS")]
    key_decoder_class: Option<String>,
    /// Ignored: files are always read completely
    #[arg(long, hide = true, value_name = "CLASS")]
    value_decoder_class: Option<String>,
}

impl KafkaDumpLog {
    /// Does it.
    ///
    /// # Errors
    /// The sentence for stderr and the exit code.
    pub fn run(self, context: &Context) -> Outcome {
        let contents = self.print_data_log
            || self.offsets_decoder
            || self.transaction_log_decoder
            || self.cluster_metadata_decoder
            || self.share_group_state_decoder
            || self.remote_log_metadata_decoder;
        let records = match (contents, self.skip_record_metadata) {
            (true, false) => Shown::All,
            (true, true) => Shown::Contents,
            (false, false) if self.deep_iteration => Shown::Metadata,
            (false, _) => Shown::Batches,
        };
        dump(context, &self.files, records)
    }
}
