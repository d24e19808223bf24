//! `kafka-dump-log`.

use std::path::PathBuf;

use clap::Args;

use crate::commands::log::{Shown, dump};
use crate::context::Context;
use crate::exit::Outcome;

/// Shows what is in segments, indexes, snapshots and checkpoints, with the flags of Kafka's tool.
#[derive(Debug, Args)]
pub struct KafkaDumpLog {
    /// Files
    #[arg(long, value_name = "FILE,...", value_delimiter = ',', required = true)]
    files: Vec<PathBuf>,
    /// Also the records
    #[arg(long)]
    print_data_log: bool,
    /// Also the records, without what they say
    #[arg(long)]
    deep_iteration: bool,
    /// Only what records say, without offsets and times, and without control records
    #[arg(long)]
    skip_record_metadata: bool,
    /// Decode the records of __consumer_offsets, which is done anyway
    #[arg(long)]
    offsets_decoder: bool,
    /// Decode the records of __transaction_state
    #[arg(long)]
    transaction_log_decoder: bool,
    /// Decode the records of __cluster_metadata, which is done anyway
    #[arg(long)]
    cluster_metadata_decoder: bool,
    /// Decode the records of __share_group_state
    #[arg(long)]
    share_group_state_decoder: bool,
    /// Taken and ignored: there is no tiered storage whose records could be decoded
    #[arg(long, hide = true)]
    remote_log_metadata_decoder: bool,
    /// Taken and ignored: whole files are read, and checked
    #[arg(long, hide = true, value_name = "BYTES")]
    max_message_size: Option<i64>,
    /// Taken and ignored, as above
    #[arg(long, hide = true, value_name = "BYTES")]
    max_bytes: Option<i64>,
    /// Taken and ignored, as above
    #[arg(long, hide = true)]
    index_sanity_check: bool,
    /// Taken and ignored, as above
    #[arg(long, hide = true)]
    verify_index_only: bool,
    /// Taken and ignored: text is printed as it is
    #[arg(long, hide = true, value_name = "CLASS")]
    key_decoder_class: Option<String>,
    /// Taken and ignored, as above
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
