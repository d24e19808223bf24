//! Whether a node serves its clients, and what it waits for else.

use alloc::format;
use alloc::string::{String, ToString as _};

use super::{Node, Phase};

impl Node {
    /// Whether clients are served: everything is open, and the controller lets this broker take part. A controller without clients
    /// is ready once its metadata log is read.
    ///
    /// # Errors
    /// What it waits for, in words.
    pub fn readiness(&self) -> Result<(), String> {
        let is_fenced = || {
            let own = self.env.image.brokers.get(&self.env.config.node_id);
            self.env.config.roles.broker && own.is_none_or(|broker| broker.fenced)
        };
        let reason = match self.phase {
            Phase::Serving if !is_fenced() => return Ok(()),
            Phase::Serving => "the controller has fenced this broker",
            Phase::New | Phase::Directories => "loading the log directories",
            Phase::Metadata => "loading the metadata log",
            Phase::Registering => "the controller has not registered this broker yet",
            Phase::Logs if !self.opening.is_empty() => {
                return Err(format!("{} logs are still being opened", self.opening.len()));
            }
            Phase::Logs => "the controller has not unfenced this broker yet",
            Phase::Stopping => "shutting down",
            Phase::Halted => "stopped",
        };
        Err(reason.to_string())
    }
}
