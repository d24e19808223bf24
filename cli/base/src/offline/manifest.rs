//! `manifest.json`: which node a part of a backup holds, and the checksum of each file. It is read as untrusted input.

use std::collections::BTreeSet;
use std::path::PathBuf;

use klamm_core::edge::Address;
use klamm_core::recovery::files::{self, RESTORE_MARKER};
use klamm_core::recovery::{NodeState, Replica};
use klamm_wire::Uuid;
use serde_json::{Value, json};

use super::printable;
use super::target::LOCK;

const FORMAT: &str = "klamm-backup";
/// Grows when an older Klamm could no longer restore a backup correctly.
const VERSION: u64 = 1;
/// The name of the copied configuration.
pub(crate) const CONFIG: &str = "server.properties";

/// What a part holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Contents {
    /// Every file of the node.
    Backup,
    /// Its metadata log, and the log end offsets of its replicas.
    Export,
}

impl Contents {
    fn name(self) -> &'static str {
        match self {
            Self::Backup => "backup",
            Self::Export => "export",
        }
    }
}

/// One file of a part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    /// The index of its data directory; `None` for the configuration.
    pub(crate) directory: Option<usize>,
    /// `FILE` or `LOG/FILE`, below that directory.
    pub(crate) name: String,
    pub(crate) size: u64,
    pub(crate) sha256: String,
    pub(crate) modified_ms: u64,
}

/// The name of a data directory in a part.
pub(crate) fn directory_name(index: usize) -> String {
    format!("dir-{index}")
}

impl Entry {
    /// Its path below the part.
    pub(crate) fn path(&self) -> PathBuf {
        PathBuf::from(self.directory.map(directory_name).unwrap_or_default()).join(&self.name)
    }

    /// The file or log directory at the top of its data directory.
    pub(crate) fn top_name(&self) -> &str {
        self.name.split('/').next().unwrap_or_default()
    }
}

/// Whether this is the name of a file or directory in a directory, and no way out of it.
pub(crate) fn is_plain_name(name: &str) -> bool {
    !matches!(name, "" | "." | "..")
        && name.len() <= 255
        && !name.contains(|it: char| it == '/' || it.is_control())
}

/// Whether a backup may hold a file of this name below a data directory.
pub(crate) fn is_valid_name(name: &str) -> bool {
    match name.split_once('/') {
        Some((log, file)) => is_plain_name(log) && files::partition_of(log).is_some() && is_plain_name(file),
        None => is_plain_name(name) && ![LOCK, RESTORE_MARKER].contains(&name),
    }
}

/// The description of one node's part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Manifest {
    pub(crate) contents: Contents,
    pub(crate) created_ms: i64,
    /// The number of nodes, if the node is one of `serve --nodes`.
    pub(crate) layout_nodes: Option<u16>,
    /// Without its metadata, which is among the files.
    pub(crate) node: NodeState,
    pub(crate) files: Vec<Entry>,
}

impl Manifest {
    /// The size of all files.
    pub(crate) fn size(&self) -> u64 {
        self.files.iter().fold(0, |sum, entry| sum.saturating_add(entry.size))
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let node = &self.node;
        let listener = |(name, address): &(klamm_wire::Str, Address)| json!({ "name": &**name, "host": &*address.host, "port": address.port });
        let replica = |it: &Replica| {
            json!({
                "partition": it.name.to_string(), "topic_id": it.topic_id.to_base64(), "directory": it.directory,
                "last_epoch": it.last_epoch, "end_offset": it.end, "damage": it.damage,
            })
        };
        let file = |it: &Entry| json!({ "directory": it.directory, "name": it.name, "size": it.size, "sha256": it.sha256, "modified_ms": it.modified_ms });
        let manifest = json!({
            "format": FORMAT,
            "version": VERSION,
            "klamm_version": env!("CARGO_PKG_VERSION"),
            "contents": self.contents.name(),
            "created_ms": self.created_ms,
            "cluster_id": node.cluster_id.as_ref().map(ToString::to_string),
            "node_id": node.id,
            "layout_nodes": self.layout_nodes,
            "controller": node.is_controller,
            "controller_listeners": node.controller_listeners.iter().map(listener).collect::<Value>(),
            "static_voters": node.static_voters,
            "broker_epoch": node.broker_epoch,
            "directory_ids": node.directory_ids.iter().map(|id| id.to_base64()).collect::<Value>(),
            "replicas": node.replicas.iter().map(replica).collect::<Value>(),
            "files": self.files.iter().map(file).collect::<Value>(),
        });
        format!("{manifest:#}\n").into_bytes()
    }

    /// # Errors
    /// What is wrong with it, in words.
    pub(crate) fn parse(content: &[u8]) -> Result<Self, String> {
        let json: Value =
            serde_json::from_slice(content).map_err(|error| format!("it is not valid JSON ({error})"))?;
        if json["format"] != FORMAT {
            return Err("it is not the manifest of a Klamm backup".into());
        }
        let version: u64 = number(&json, "version")?;
        if version != VERSION {
            return Err(format!(
                "it has format version {version}, and this Klamm reads only version {VERSION}"
            ));
        }
        let directory_ids = list(&json, "directory_ids", |id| {
            id.as_str().and_then(Uuid::from_base64).ok_or_else(|| invalid("directory_ids"))
        })?;
        let count = directory_ids.len();
        let node = NodeState {
            id: number(&json, "node_id").ok().filter(|id| *id >= 0).ok_or_else(|| invalid("node_id"))?,
            cluster_id: optional(&json, "cluster_id", text)?.map(|id| id.as_str().into()),
            is_controller: json["controller"].as_bool().ok_or_else(|| invalid("controller"))?,
            controller_listeners: list(&json, "controller_listeners", |it| {
                Ok((
                    text(it, "name")?.into(),
                    Address { host: text(it, "host")?.into(), port: number(it, "port")? },
                ))
            })?,
            static_voters: list(&json, "static_voters", |id| {
                id.as_i64().and_then(|id| id.try_into().ok()).ok_or_else(|| invalid("static_voters"))
            })?,
            broker_epoch: number(&json, "broker_epoch")?,
            replicas: list(&json, "replicas", |it| parse_replica(it, count))?,
            directory_ids,
            metadata: None,
        };
        let contents =
            [Contents::Backup, Contents::Export].into_iter().find(|it| json["contents"] == it.name());
        let files = list(&json, "files", |it| parse_entry(it, count))?;
        let mut seen = BTreeSet::new();
        if let Some(twice) = files.iter().find(|entry| !seen.insert((entry.directory, &entry.name))) {
            return Err(format!("it lists the file {} twice", twice.name));
        }
        if count == 0 {
            return Err(invalid("directory_ids"));
        }
        Ok(Self {
            contents: contents.ok_or_else(|| invalid("contents"))?,
            created_ms: number(&json, "created_ms")?,
            layout_nodes: optional(&json, "layout_nodes", number)?,
            node,
            files,
        })
    }
}

fn parse_replica(json: &Value, directories: usize) -> Result<Replica, String> {
    Ok(Replica {
        name: files::partition_of(&text(json, "partition")?).ok_or_else(|| invalid("partition"))?,
        topic_id: Uuid::from_base64(&text(json, "topic_id")?).ok_or_else(|| invalid("topic_id"))?,
        directory: Some(number(json, "directory")?)
            .filter(|index| *index < directories)
            .ok_or_else(|| invalid("directory"))?,
        last_epoch: optional(json, "last_epoch", number)?,
        end: number(json, "end_offset")?,
        damage: optional(json, "damage", text)?,
    })
}

fn parse_entry(json: &Value, directories: usize) -> Result<Entry, String> {
    let directory: Option<usize> = optional(json, "directory", number)?;
    let name = json["name"].as_str().ok_or_else(|| invalid("name"))?.to_owned();
    if !directory.map_or(name == CONFIG, |index| index < directories && is_valid_name(&name)) {
        let shown: String = printable(&name).chars().take(300).collect();
        return Err(format!("it lists the file \"{shown}\", which is not a file of a data directory"));
    }
    Ok(Entry {
        directory,
        name,
        size: number(json, "size")?,
        sha256: text(json, "sha256")?,
        modified_ms: number(json, "modified_ms")?,
    })
}

fn invalid(field: &str) -> String {
    format!("the field \"{field}\" is missing or invalid")
}

fn number<N: TryFrom<i64>>(json: &Value, field: &str) -> Result<N, String> {
    json[field].as_i64().and_then(|number| number.try_into().ok()).ok_or_else(|| invalid(field))
}

/// Text that is safe to print, and short enough for the metadata log.
fn text(json: &Value, field: &str) -> Result<String, String> {
    let text = json[field].as_str().filter(|text| text.len() <= 4096 && !text.contains(char::is_control));
    text.map(str::to_owned).ok_or_else(|| invalid(field))
}

fn optional<T>(
    json: &Value,
    field: &str,
    read: impl Fn(&Value, &str) -> Result<T, String>,
) -> Result<Option<T>, String> {
    if json[field].is_null() { Ok(None) } else { read(json, field).map(Some) }
}

fn list<T>(json: &Value, field: &str, read: impl Fn(&Value) -> Result<T, String>) -> Result<Vec<T>, String> {
    json[field].as_array().ok_or_else(|| invalid(field))?.iter().map(read).collect()
}

#[cfg(test)]
mod tests {
    use std::path::Component;

    use klamm_core::Rng;

    use super::*;

    fn manifest(name: &str) -> Manifest {
        let replica = Replica {
            name: files::partition_of("orders-1").expect("a partition"),
            topic_id: Uuid([2; 16]),
            directory: 0,
            last_epoch: Some(3),
            end: 40,
            damage: Some("it is short".into()),
        };
        let node = NodeState {
            id: 2,
            cluster_id: Some("my-cluster".into()),
            is_controller: true,
            controller_listeners: vec![("CONTROLLER".into(), Address { host: "::1".into(), port: 9093 })],
            static_voters: vec![1, 2, 3],
            directory_ids: vec![Uuid([1; 16])],
            broker_epoch: 17,
            replicas: vec![replica],
            metadata: None,
        };
        let entry =
            Entry { directory: Some(0), name: name.into(), size: 5, sha256: "ab".into(), modified_ms: 9 };
        Manifest {
            contents: Contents::Backup,
            created_ms: 1,
            layout_nodes: Some(3),
            node,
            files: vec![entry],
        }
    }

    /// Goal: a manifest reads back as written, and one of a later format is refused with its version.
    #[test]
    fn a_manifest_reads_back() {
        let written = manifest("orders-1/00000000000000000000.log");
        assert_eq!(Manifest::parse(&written.encode()), Ok(written.clone()));
        let later =
            String::from_utf8(written.encode()).expect("JSON").replace("\"version\": 1", "\"version\": 2");
        assert!(Manifest::parse(later.as_bytes()).unwrap_err().contains("format version 2"));
    }

    /// Goal: no name in a manifest leads out of its directory. Method: names drawn from the parts that paths are made of.
    #[test]
    fn no_name_leaves_its_directory() {
        let pieces = ["..", ".", "/", "/", "a-1", "x", "\0", "\n", "-0", ".lock"];
        let (mut rng, mut accepted) = (Rng::new(1), 0);
        for _ in 0..3000 {
            let name: String = (0..rng.below(6)).map(|_| pieces[rng.below(10) as usize]).collect();
            let Ok(read) = Manifest::parse(&manifest(&name).encode()) else { continue };
            let path = read.files[0].path();
            assert!(path.components().all(|it| matches!(it, Component::Normal(_))), "{name:?}");
            assert!(path.starts_with("dir-0") && (2..=3).contains(&path.components().count()), "{name:?}");
            accepted += 1;
        }
        assert!(accepted > 100, "{accepted}");
    }

    /// Goal: no damage to a manifest makes its reader panic.
    #[test]
    fn a_damaged_manifest_is_an_error_or_a_manifest() {
        let (whole, mut rng) = (manifest("meta.properties").encode(), Rng::new(2));
        let mut refused = 0;
        for _ in 0..2000 {
            let mut bytes = whole.clone();
            bytes[rng.below(whole.len() as u64) as usize] = b"-09\"[{n/"[rng.below(8) as usize];
            refused += usize::from(Manifest::parse(&bytes).is_err());
        }
        assert!(refused > 1000, "{refused}");
    }
}
