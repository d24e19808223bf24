//! Cruise Control's capacity file.

use std::collections::BTreeMap;

use klamm_common::types::BrokerId;
use serde_json::Value;

use crate::model::Broker;

/// The id of the entry for all other brokers.
const DEFAULT: BrokerId = -1;
const KILOBYTE: f64 = 1024.0;
const MEGABYTE: f64 = 1024.0 * 1024.0;
/// The largest capacity, in bytes.
pub(super) const CAPACITY_MAX: u64 = 1 << 50;

/// The capacities that `capacity.config.file` states. They replace the disk sizes that brokers report.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Capacities(BTreeMap<BrokerId, Capacity>);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Capacity {
    /// Of all disks together.
    disk: Option<u64>,
    directories: BTreeMap<String, u64>,
    inbound: Option<u64>,
    outbound: Option<u64>,
}

impl Capacities {
    /// Reads the JSON of a capacity file: `DISK` in MB, for the broker or for each log directory, and `NW_IN` and `NW_OUT` in KB
    /// per second.
    ///
    /// # Errors
    /// The text does not have that format.
    pub fn parse(text: &str) -> Result<Self, String> {
        let file: Value =
            serde_json::from_str(text.trim_start_matches('\u{feff}')).map_err(|error| error.to_string())?;
        let mut all = BTreeMap::new();
        for entry in file["brokerCapacities"].as_array().ok_or("expected a list named brokerCapacities")? {
            let id = number(&entry["brokerId"])
                .filter(|id| id.fract() == 0.0 && (-1.0..=i32::MAX.into()).contains(id));
            let id =
                id.ok_or("each entry needs a brokerId: a broker's id, or -1 for the default")? as BrokerId;
            let capacity =
                Capacity::parse(&entry["capacity"]).map_err(|why| format!("broker {id}: {why}"))?;
            if all.insert(id, capacity).is_some() {
                return Err(format!("broker {id} has two entries"));
            }
        }
        Ok(Self(all))
    }

    pub(super) fn apply(&self, broker: &mut Broker) {
        let Some(capacity) = self.0.get(&broker.id).or(self.0.get(&DEFAULT)) else { return };
        (broker.inbound_capacity, broker.outbound_capacity) = (capacity.inbound, capacity.outbound);
        let count = broker.disks.len() as u64;
        for disk in &mut broker.disks {
            let own = capacity.directories.get(disk.path.trim_end_matches('/')).copied();
            if let Some(bytes) = own.or(capacity.disk.map(|all| all / count)) {
                (disk.capacity, disk.reserved) = (Some(bytes), 0);
            }
        }
    }
}

impl Capacity {
    fn parse(value: &Value) -> Result<Self, String> {
        let mut capacity = Self::default();
        for (key, value) in value.as_object().ok_or("expected an object named capacity")? {
            match (key.as_str(), value) {
                ("DISK", Value::Object(directories)) => {
                    for (path, value) in directories {
                        capacity
                            .directories
                            .insert(path.trim_end_matches('/').into(), bytes(path, value, MEGABYTE)?);
                    }
                }
                ("DISK", _) => capacity.disk = Some(bytes(key, value, MEGABYTE)?),
                ("NW_IN", _) => capacity.inbound = Some(bytes(key, value, KILOBYTE)?),
                ("NW_OUT", _) => capacity.outbound = Some(bytes(key, value, KILOBYTE)?),
                ("CPU", _) => {}
                _ => return Err(format!("{key:?} is not one of DISK, NW_IN, NW_OUT and CPU")),
            }
        }
        Ok(capacity)
    }
}

fn number(value: &Value) -> Option<f64> {
    value.as_f64().or_else(|| value.as_str()?.trim().parse().ok())
}

fn bytes(name: &str, value: &Value, unit: f64) -> Result<u64, String> {
    let bytes = number(value).map(|number| number * unit).filter(|bytes| *bytes >= 1.0);
    bytes
        .map(|bytes| (bytes as u64).min(CAPACITY_MAX))
        .ok_or_else(|| format!("{name} must be a positive number"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::Disk;

    #[test]
    fn an_entry_of_a_broker_replaces_the_default() {
        let text = "\u{feff}{\"brokerCapacities\": [\r\n\
            {\"brokerId\": \"-1\", \"capacity\": {\"DISK\": \"100\", \"CPU\": {\"num.cores\": \"2\"}, \"NW_IN\": \"10\"}},\r\n\
            {\"brokerId\": 1, \"capacity\": {\"DISK\": {\"/b/\": 7}}, \"doc\": \"two disks\"}]}";
        let capacities = |id| {
            let disks = ["/a", "/b"].map(|path| Disk { path: path.into(), ..Disk::default() });
            let mut broker = Broker { id, disks: disks.into(), ..Broker::default() };
            Capacities::parse(text).unwrap().apply(&mut broker);
            (broker.disks[0].capacity, broker.disks[1].capacity, broker.inbound_capacity)
        };
        assert_eq!(capacities(0), (Some(50 << 20), Some(50 << 20), Some(10 << 10)));
        assert_eq!(capacities(1), (None, Some(7 << 20), None));
        let invalid = Capacities::parse(&text.replace("100", "NaN"));
        assert_eq!(invalid.unwrap_err(), "broker -1: DISK must be a positive number");
    }
}
