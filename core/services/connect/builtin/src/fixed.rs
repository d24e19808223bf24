//! A connector whose tasks never change.

use klamm_connect_api::{Config, Connector, Machine};

/// A connector that reports its task configurations once, and does nothing else.
#[derive(Clone, Debug)]
pub struct Fixed(Option<Vec<Config>>);

impl Fixed {
    /// A connector with these tasks.
    pub fn tasks(configs: Vec<Config>) -> Box<dyn Connector> {
        Box::new(Self(Some(configs)))
    }

    /// A connector with `count` tasks that have the same configuration.
    pub fn copies(config: &Config, count: u32) -> Box<dyn Connector> {
        Self::tasks(vec![config.clone(); count as usize])
    }
}

impl Machine for Fixed {}

impl Connector for Fixed {
    fn take_task_configs(&mut self) -> Option<Vec<Config>> {
        self.0.take()
    }
}
