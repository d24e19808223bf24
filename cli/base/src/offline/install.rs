//! Replaces the metadata log of stopped nodes by the one of a [`Plan`].

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use klamm_core::recovery::files::{self, METADATA_LOG};
use klamm_core::recovery::{NodeState, Plan};

use super::cannot;
use super::copy::{Owner, sync_directory};
use crate::exit::{Failure, Outcome};
use crate::formatting::{META_PROPERTIES, is_formatted};
use crate::when::now_ms;

/// Writes the new metadata log of a node into a directory that does not exist yet.
pub(crate) fn write_log(plan: &Plan<'_>, node: &NodeState, log: &Path, owner: Owner) -> Outcome {
    owner.create_directory(log)?;
    for (name, content) in plan.files(node) {
        owner.write(&log.join(name), &content)?;
    }
    sync_directory(log)
}

/// Installs the plan in the metadata directories of these nodes. Returns, for each, where its previous metadata log is now.
///
/// Every new log is written before any old one is replaced, so a full disk changes nothing.
pub(crate) fn install(
    plan: &Plan<'_>,
    nodes: &[(&NodeState, &Path)],
) -> Result<Vec<Option<PathBuf>>, Failure> {
    // Klamm and Kafka both ignore directories whose names end in `-stray`.
    let stamp = now_ms();
    let beside =
        |directory: &Path, role: &str| directory.join(format!("{METADATA_LOG}.{role}.{stamp}-stray"));
    let stage = |(node, directory): &(&NodeState, &Path)| {
        write_log(plan, node, &beside(directory, "new"), Owner::of(directory))
    };
    nodes.iter().try_for_each(stage).inspect_err(|_| {
        nodes.iter().for_each(|(_, directory)| drop(fs::remove_dir_all(beside(directory, "new"))));
    })?;
    let mut kept = Vec::new();
    for (node, directory) in nodes {
        if !is_formatted(directory) {
            // The controller trusts a broker's replicas only if all its directories record the same epoch.
            if node.broker_epoch >= 0 {
                let (name, content) = files::broker_epoch_file(node.broker_epoch);
                Owner::of(directory).replace(&directory.join(name), &content)?;
            }
            let content =
                files::meta_properties(plan.assessment.cluster_id.clone(), node.id, node.directory_ids[0]);
            Owner::of(directory).replace(&directory.join(META_PROPERTIES), &content)?;
        }
        let (log, new) = (directory.join(METADATA_LOG), beside(directory, "new"));
        let old = log.exists().then(|| beside(directory, "before-recovery"));
        match &old {
            Some(old) => swap(&log, &new, old),
            None => fs::rename(&new, &log),
        }
        .map_err(cannot("replace", &log))?;
        sync_directory(directory)?;
        kept.push(old);
    }
    Ok(kept)
}

/// Moves `log` to `old`, and `new` to `log`. Where the file system can exchange two names, there is always a `log`.
fn swap(log: &Path, new: &Path, old: &Path) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    {
        use rustix::fs::{CWD, RenameFlags, renameat_with};
        if renameat_with(CWD, new, CWD, log, RenameFlags::EXCHANGE).is_ok() {
            return fs::rename(new, old);
        }
    }
    fs::rename(log, old)?;
    fs::rename(new, log)
}
