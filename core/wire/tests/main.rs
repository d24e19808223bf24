//! Messages and record batches against other codecs and malformed input.

mod batches;
mod golden_batches;
mod messages;
