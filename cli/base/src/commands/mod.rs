//! The commands through which records pass, one file each. The list of all commands is `klamm_cli::commands`.

pub mod backup;
pub mod consume;
pub mod kafka;
pub mod log;
pub mod perf;
pub mod produce;
pub mod recover_quorum;
pub mod serve;
