//! The log directories that files of `kafka-reassign-partitions` name.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use klamm_client::admin::LogDir;
use klamm_core::types::TopicPartition;
use klamm_wire::ErrorCode;

use crate::connection::AdminSession;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::print_line;

/// The pause between two questions for replicas that are not there yet.
const LOOK: Duration = Duration::from_millis(100);

/// Where replicas are wanted: a directory for a broker and a partition.
pub(super) type Places = BTreeMap<(i32, TopicPartition), String>;

/// What lies where.
pub(super) struct Directories(BTreeMap<i32, Vec<LogDir>>);

impl Directories {
    pub(super) fn ask(admin: &mut AdminSession) -> Result<Self, Failure> {
        admin.describe_log_dirs().map(Self)
    }

    /// The directory of a replica; `any` where nobody can say it.
    pub(super) fn of(&self, broker: i32, partition: &TopicPartition) -> &str {
        self.holder(broker, partition).unwrap_or("any")
    }

    fn holder(&self, broker: i32, partition: &TopicPartition) -> Option<&str> {
        self.find(broker, partition, false)
    }

    /// The directory that holds a replica, or the one that it is on its way to.
    fn find(&self, broker: i32, partition: &TopicPartition, is_future: bool) -> Option<&str> {
        let is_here =
            |dir: &&LogDir| dir.replicas.get(partition).is_some_and(|replica| replica.is_future == is_future);
        self.0.get(&broker)?.iter().find(is_here).map(|dir| &*dir.path)
    }

    /// Refuses directories that their brokers do not have, before anything moves.
    pub(super) fn check(&self, places: &Places) -> Outcome {
        for ((broker, partition), wanted) in places {
            let known = self.0.get(broker).map_or(&[][..], Vec::as_slice);
            if !known.iter().any(|dir| is_same(&dir.path, wanted)) {
                let why = format!("{partition}: broker {broker} has no log directory {wanted}");
                let next =
                    "`klamm cluster log-dirs` lists the directories; with \"any\", the broker chooses one";
                return Err(Failure::new(Exit::Failure, "Error reassigning partition(s)", why).next(next));
            }
        }
        Ok(())
    }

    /// Says of each replica whether it is where it should be, as `--verify` of Kafka's tool does. Returns whether something is still to
    /// come.
    pub(super) fn verify(&self, places: &Places) -> bool {
        let mut is_moving = false;
        for ((broker, partition), wanted) in places {
            let future = self.find(*broker, partition, true);
            let holder = self.holder(*broker, partition);
            is_moving |= future.is_some() || holder.is_none();
            print_line(&match (holder, future) {
                (None, _) => format!(
                    "Partition {partition} cannot be found in any live log directory on broker {broker}."
                ),
                (Some(holder), _) if is_same(holder, wanted) => {
                    format!("Reassignment of replica {partition}-{broker} completed successfully.")
                }
                (_, Some(future)) if is_same(future, wanted) => {
                    format!("Reassignment of replica {partition}-{broker} is still in progress.")
                }
                (_, Some(future)) => format!(
                    "Partition {partition} on broker {broker} is being moved to log dir {future} instead of {wanted}."
                ),
                (Some(holder), None) => format!(
                    "Partition {partition} on broker {broker} is not being moved from log dir {holder} to {wanted}."
                ),
            });
        }
        is_moving
    }
}

/// Asks brokers to have replicas in these directories, again and again until all replicas are there: some may have to be made first.
pub(super) fn start(admin: &mut AdminSession, places: &Places, patience: Duration) -> Outcome {
    let began = Instant::now();
    let mut left = places.clone();
    loop {
        let mut started = Vec::new();
        let brokers: BTreeSet<i32> = left.keys().map(|(broker, _)| *broker).collect();
        for broker in brokers {
            let of_broker = left.iter().filter(|((id, _), _)| *id == broker);
            let wanted = of_broker.map(|((_, name), dir)| (name.clone(), dir.as_str().into())).collect();
            for (name, result) in admin.alter_replica_log_dirs(broker, wanted)? {
                match result {
                    Ok(()) => {
                        let replica = (broker, name);
                        let (name, dir) = (&replica.1, &left[&replica]);
                        print_line(&format!(
                            "Successfully started moving log directory to {dir} for replica {name} with broker {broker}"
                        ));
                        started.push(replica);
                    }
                    Err(error) if error.code == ErrorCode::REPLICA_NOT_AVAILABLE => {}
                    Err(error) => {
                        let what = format!("Failed to alter dir for {name}-{broker}");
                        return Err(Failure::new(Exit::Failure, what, error));
                    }
                }
            }
        }
        left.retain(|replica, _| !started.contains(replica));
        if left.is_empty() {
            return Ok(());
        }
        if began.elapsed() >= patience {
            let plural = if left.len() == 1 { "" } else { "s" };
            let what = format!("Timed out before log directory move{plural} could be started");
            return Err(Failure::new(Exit::Failure, what, names(left.keys())));
        }
        std::thread::sleep(LOOK);
    }
}

/// Replicas as Kafka's tool calls them.
fn names<'a>(replicas: impl Iterator<Item = &'a (i32, TopicPartition)>) -> String {
    let mut names: Vec<String> = replicas.map(|(broker, name)| format!("{name}-{broker}")).collect();
    names.sort();
    names.join(",")
}

/// Whether two texts name one directory of a broker.
fn is_same(one: &str, other: &str) -> bool {
    one.trim_end_matches('/') == other.trim_end_matches('/')
}

#[cfg(test)]
mod tests {
    use klamm_client::admin::LogDirReplica;

    use super::*;

    fn partition(index: i32) -> TopicPartition {
        TopicPartition { topic: "t".into(), partition: index }
    }

    fn dir(path: &str, partitions: &[i32]) -> LogDir {
        let replica = LogDirReplica {
            size: 1,
            offset_lag: 0,
            is_future: false,
            log_end_offset: None,
            lost_end_offset: None,
        };
        LogDir {
            path: path.into(),
            error: ErrorCode::NONE,
            total_bytes: -1,
            usable_bytes: -1,
            replicas: partitions.iter().map(|index| (partition(*index), replica)).collect(),
        }
    }

    /// Goal: a file for the way back can be used as it was printed; a directory that is not there is refused before anything moves.
    #[test]
    fn a_directory_is_taken_if_its_broker_has_it() {
        let known = Directories(BTreeMap::from([
            (1, vec![dir("/data", &[0])]),
            (2, vec![dir("/a", &[0]), dir("/b", &[])]),
        ]));
        let check = |broker, index, path: &str| {
            known.check(&Places::from([((broker, partition(index)), path.to_owned())])).is_ok()
        };
        assert!(check(1, 0, "/data") && check(1, 7, "/data/"));
        assert!(check(2, 0, "/b") && check(2, 7, "/b"));
        assert!(!check(1, 0, "/elsewhere"));
        assert!(!check(3, 0, "/data"), "there is no such broker");
        assert_eq!((known.of(2, &partition(0)), known.of(2, &partition(7))), ("/a", "any"));
    }

    /// Goal: throttles stay as long as something is on its way, and no longer.
    #[test]
    fn a_replica_on_its_way_is_not_there_yet() {
        let mut future = dir("/b", &[0]);
        future.replicas.values_mut().for_each(|replica| replica.is_future = true);
        let moving = Directories(BTreeMap::from([(1, vec![dir("/a", &[0, 1]), future])]));
        let verify =
            |index, path: &str| moving.verify(&Places::from([((1, partition(index)), path.to_owned())]));
        assert!(verify(0, "/b") && verify(0, "/c") && verify(7, "/a"));
        assert!(!verify(1, "/a") && !verify(1, "/b"));
    }
}
