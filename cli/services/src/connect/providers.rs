//! The config providers of a worker, for the variables in the configurations of connectors.

use klamm_common::properties::Property;
use klamm_connect::{Resolve, Resolved};
use klamm_connect_api::Config;
use klamm_net_client::config::properties::Properties;

use super::setup::DIRECTORIES;

const PREFIX: &str = "config.providers";
const KEY: &str = "config.value";

/// Only the worker's properties configure them.
pub(super) struct Providers {
    properties: Config,
    /// Those that may read every file that the process can.
    pub(super) unconfined: Vec<String>,
}

impl Providers {
    /// A provider of files without `allowed.paths` gets the worker's allowed directories.
    pub(super) fn new(worker: &Config) -> Self {
        let (mut properties, mut unconfined) = (worker.clone(), Vec::new());
        properties.retain(|key, value| key.starts_with(PREFIX) && !value.is_empty());
        for name in worker.get(PREFIX).into_iter().flat_map(|names| names.split(',')).map(str::trim) {
            let class = worker.get(&format!("{PREFIX}.{name}.class"));
            let key = format!("{PREFIX}.{name}.param.allowed.paths");
            if class.is_some_and(|class| !class.ends_with("EnvVarConfigProvider"))
                && !properties.contains_key(&key)
            {
                match worker.get(DIRECTORIES).filter(|directories| !directories.is_empty()) {
                    Some(directories) => _ = properties.insert(key, directories.clone()),
                    None => unconfined.push(name.to_owned()),
                }
            }
        }
        Self { properties, unconfined }
    }

    /// Reads files, so it may block.
    pub(super) fn resolve(&self, Resolve(variables): &Resolve) -> Result<Resolved, String> {
        let asked = variables.iter().map(|variable| (KEY, variable));
        let pairs = asked.chain(self.properties.iter().map(|(key, value)| (key.as_str(), value)));
        let entries =
            pairs.map(|(key, value)| Property { key: key.into(), value: value.clone(), line: 0 }).collect();
        let resolved = Properties::resolved(String::new(), entries);
        let resolved =
            resolved.map_err(|error| error.why.trim_start_matches(&format!("{KEY}: ")).to_owned())?;
        Ok(Resolved(variables.iter().cloned().zip(resolved.pairs().map(|(_, value)| value.into())).collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_provider_reads_only_the_allowed_directories() {
        let directory = tempfile::tempdir().unwrap();
        let allowed = directory.path().join("allowed");
        std::fs::create_dir(&allowed).unwrap();
        std::fs::write(allowed.join("secrets"), "password=inside\n").unwrap();
        std::fs::write(directory.path().join("other"), "password=outside\n").unwrap();
        let allowed = allowed.to_str().unwrap();
        let class = "org.apache.kafka.common.config.provider.FileConfigProvider";
        let worker = [(PREFIX, "file"), ("config.providers.file.class", class), (DIRECTORIES, allowed)];
        let providers = Providers::new(&worker.map(|(key, value)| (key.into(), value.into())).into());
        let resolve =
            |file: &str| providers.resolve(&Resolve(vec![format!("${{file:{allowed}/{file}:password}}")]));
        assert_eq!(Vec::from_iter(resolve("secrets").unwrap().0.into_values()), ["inside".into()]);
        assert!(resolve("../other").unwrap_err().contains("is outside allowed.paths"));
    }
}
