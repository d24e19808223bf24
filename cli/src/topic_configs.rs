//! Selected configuration values of many topics.

use std::collections::BTreeMap;

use klamm_client::admin::{ConfigEntry, ConfigResource, ConfigResourceType};
use klamm_wire::Str;

use crate::connection::AdminSession;
use crate::exit::Failure;

/// Topics per call. The admin client sends one request for each.
const BATCH: usize = 64;

/// The values of `keys` by topic. Topics that were deleted, or whose configuration the user may not read, are left out.
pub(crate) fn read<'a, const N: usize>(
    admin: &mut AdminSession,
    topics: impl IntoIterator<Item = &'a Str>,
    keys: [&str; N],
) -> Result<BTreeMap<Str, [Option<Str>; N]>, Failure> {
    let resource = |name: &Str| ConfigResource { kind: ConfigResourceType::Topic, name: name.clone() };
    let resources: Vec<_> = topics.into_iter().map(resource).collect();
    let mut values = BTreeMap::new();
    for batch in resources.chunks(BATCH) {
        for (resource, entries) in admin.describe_configs(batch.to_vec())? {
            values.extend(entries.ok().map(|entries| (resource.name, keys.map(|key| value(&entries, key)))));
        }
    }
    Ok(values)
}

/// The value of a key in a description.
pub(crate) fn value(entries: &[ConfigEntry], key: &str) -> Option<Str> {
    entries.iter().find(|entry| &*entry.name == key)?.value.clone()
}
