//! The commands, one file each.
//!
//! To add one: a file with a `clap::Args` struct that has `run(self, &Context) -> Outcome`, its `mod` line,
//! and its line in the list below. The variant's name is the command's name in kebab case, so `KafkaTopics`
//! is `kafka-topics` and is also found when the binary is called by that name. This crate is not optimised: the file of a command
//! that works on each record lies in [`klamm_cli_base::commands`].

mod acl;
#[cfg(feature = "laboratory")]
mod bugs;
mod certificates;
#[cfg(feature = "laboratory")]
mod check;
mod cluster;
mod completion;
mod config;
mod group;
#[cfg(feature = "laboratory")]
mod jepsen;
mod kafka;
#[cfg(feature = "laboratory")]
mod lab;
mod manual;
mod profile;
mod quota;
#[cfg(feature = "laboratory")]
mod scenario;
#[cfg(feature = "laboratory")]
mod sim;
mod storage;
mod top;
mod topic;
mod user;

pub use kafka::missing;

use clap::Subcommand;
use klamm_cli_base::commands::{backup, consume, log, perf, produce, serve};

use crate::context::Context;
use crate::exit::Outcome;

macro_rules! commands {
    ($($(#[doc = $doc:literal])+ $(#[cfg($cfg:meta)])? $name:ident($arguments:ty),)*) => {
        /// Everything `klamm` can do.
        #[derive(Debug, Subcommand)]
        pub enum Command {
            $($(#[doc = $doc])+ $(#[cfg($cfg)])? $name($arguments),)*
        }

        impl Command {
            /// Does it.
            ///
            /// # Errors
            /// The sentence for stderr and the exit code.
            pub fn run(self, context: &Context) -> Outcome {
                match self {
                    $($(#[cfg($cfg)])? Self::$name(command) => command.run(context),)*
                }
            }
        }
    };
}

commands! {
    /// Starts a broker, or a cluster
    Serve(serve::Serve),
    /// Creates, shows, changes and deletes topics
    Topic(topic::Topic),
    /// Writes the lines of stdin as records
    Produce(produce::Produce),
    /// Prints the records of topics
    Consume(consume::Consume),
    /// Shows consumer groups with their lag, moves their offsets, deletes them
    Group(group::Group),
    /// Shows and changes settings of topics, brokers and groups
    Config(config::Config),
    /// Shows and changes who may do what, and says why
    Acl(acl::AclCommand),
    /// Shows, adds and removes users that log in by SCRAM
    User(user::User),
    /// Shows and changes how much users, clients and addresses may take
    Quota(quota::Quota),
    /// Shows brokers, topics and groups live
    Top(top::Top),
    /// Shows the cluster, moves and elects, kills nodes of `serve --nodes`
    Cluster(cluster::Cluster),
    /// Saves connection settings under a name
    Profile(profile::Profile),
    /// Looks into data directories
    Log(log::Log),
    /// Formats data directories, shows their ids, and recovers a lost quorum
    Storage(storage::Storage),
    /// Backs up stopped nodes, verifies backups and restores them
    Backup(backup::Backup),
    /// Measures throughput and latency of a broker
    Perf(perf::Perf),
    /// Kafka's own flags: creates, lists, describes, alters and deletes topics
    KafkaTopics(kafka::KafkaTopics),
    /// Kafka's own flags: writes the lines of stdin as records
    KafkaConsoleProducer(kafka::KafkaConsoleProducer),
    /// Kafka's own flags: prints the records of topics
    KafkaConsoleConsumer(kafka::KafkaConsoleConsumer),
    /// Kafka's own flags: prints the records of a topic as a member of a share group
    KafkaConsoleShareConsumer(kafka::KafkaConsoleShareConsumer),
    /// Kafka's own flags: lists, describes, resets and deletes consumer groups
    KafkaConsumerGroups(kafka::KafkaConsumerGroups),
    /// Kafka's own flags: lists, describes, resets and deletes share groups
    KafkaShareGroups(kafka::KafkaShareGroups),
    /// Kafka's own flags: lists groups of all types
    KafkaGroups(kafka::KafkaGroups),
    /// Kafka's own flags: describes and alters settings
    KafkaConfigs(kafka::KafkaConfigs),
    /// Kafka's own flags: lists, adds and removes access rules
    KafkaAcls(kafka::KafkaAcls),
    /// Kafka's own flags: prints offsets of topics
    KafkaGetOffsets(kafka::KafkaGetOffsets),
    /// Kafka's own flags: deletes records below offsets
    KafkaDeleteRecords(kafka::KafkaDeleteRecords),
    /// Kafka's own flags: elects leaders
    KafkaLeaderElection(kafka::KafkaLeaderElection),
    /// Kafka's own flags: moves partitions to other brokers
    KafkaReassignPartitions(kafka::KafkaReassignPartitions),
    /// Kafka's own flags: describes the metadata quorum and changes its voters
    KafkaMetadataQuorum(kafka::KafkaMetadataQuorum),
    /// Kafka's own flags: lists and describes transactions, finds those that nobody ends, and aborts them
    KafkaTransactions(kafka::KafkaTransactions),
    /// Kafka's own flags: prepares data directories
    KafkaStorage(kafka::KafkaStorage),
    /// Kafka's own flags: shows the cluster's id and brokers, forgets brokers
    KafkaCluster(kafka::KafkaCluster),
    /// Kafka's own flags: shows and changes levels of features
    KafkaFeatures(kafka::KafkaFeatures),
    /// Kafka's own flags: lists, describes, resets and deletes groups of Kafka Streams
    KafkaStreamsGroups(kafka::KafkaStreamsGroups),
    /// Kafka's own flags: lets an application of Kafka Streams begin anew
    KafkaStreamsApplicationReset(kafka::KafkaStreamsApplicationReset),
    /// Kafka's own flags: starts the node that a file describes
    KafkaServerStart(kafka::KafkaServerStart),
    /// Kafka's own flags: tells the brokers of this machine to stop
    KafkaServerStop(kafka::KafkaServerStop),
    /// Kafka's own flags: shows which requests brokers understand
    KafkaBrokerApiVersions(kafka::KafkaBrokerApiVersions),
    /// Kafka's own flags: shows how much partitions take on disks
    KafkaLogDirs(kafka::KafkaLogDirs),
    /// Kafka's own flags: shows what is in data directories
    KafkaDumpLog(kafka::KafkaDumpLog),
    /// Kafka's own flags: measures how fast records are written
    KafkaProducerPerfTest(kafka::KafkaProducerPerfTest),
    /// Kafka's own flags: measures how fast records are read
    KafkaConsumerPerfTest(kafka::KafkaConsumerPerfTest),
    /// Kafka's own flags: measures how fast a share group reads
    KafkaShareConsumerPerfTest(kafka::KafkaShareConsumerPerfTest),
    /// Kafka's own flags: measures how long a record takes from a producer to a consumer
    KafkaE2eLatency(kafka::KafkaE2eLatency),
    /// Kafka's own flags: writes numbers and says what became of each, in JSON
    KafkaVerifiableProducer(kafka::KafkaVerifiableProducer),
    /// Kafka's own flags: reads as a member of a group and says what happens, in JSON
    KafkaVerifiableConsumer(kafka::KafkaVerifiableConsumer),
    /// Kafka's own flags: reads as a member of a share group and says what happens, in JSON
    KafkaVerifiableShareConsumer(kafka::KafkaVerifiableShareConsumer),
    /// Kafka's own flags: makes, renews, ends and shows delegation tokens
    KafkaDelegationTokens(kafka::KafkaDelegationTokens),
    /// Kafka's own flags: says which figures clients are asked for
    KafkaClientMetrics(kafka::KafkaClientMetrics),
    /// Runs simulated brokers under every fault and checks what they promise
    #[cfg(feature = "laboratory")]
    Sim(sim::Sim),
    /// Lists historic bugs that can be put back
    #[cfg(feature = "laboratory")]
    Bugs(bugs::Bugs),
    /// Plays stories in the simulator: lessons, and historic bugs
    #[cfg(feature = "laboratory")]
    Scenario(scenario::ScenarioCommand),
    /// Tries every order of events in tiny worlds of real nodes
    #[cfg(feature = "laboratory")]
    Check(check::Check),
    /// Judges histories of clients: what was lost, doubled, out of order or seen too early
    #[cfg(feature = "laboratory")]
    Jepsen(jepsen::Jepsen),
    /// Opens a simulated cluster in a browser; tests and grades students' programs
    #[cfg(feature = "laboratory")]
    Lab(lab::Lab),
    /// Prints a completion script for a shell
    Completion(completion::Completion),
    /// Writes manual pages
    Manual(manual::Manual),
}
