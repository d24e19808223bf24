//! The commands, one file each.
//!
//! To add one: a file with a `clap::Args` struct that has `run(self, &Context) -> Outcome`, its `mod` line,
//! and its line in the list below. The variant's name is the command's name in kebab case, so `KafkaTopics`
//! is `kafka-topics` and is also found when the binary is called by that name. This crate is not optimised: the file of a command
//! that works on each record lies in [`klamm_cli_base::commands`].

mod acl;
#[cfg(feature = "laboratory")]
mod bugs;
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
            /// `klamm console`.
            #[command(flatten)]
            Console(klamm_console::Command),
            /// The commands of the services.
            #[cfg(feature = "schema")]
            #[command(flatten)]
            Services(klamm_cli_services::Command),
        }

        impl Command {
            /// Does it.
            ///
            /// # Errors
            /// The sentence for stderr and the exit code.
            pub fn run(self, context: &Context) -> Outcome {
                match self {
                    $($(#[cfg($cfg)])? Self::$name(command) => command.run(context),)*
                    Self::Console(command) => command.run(context),
                    #[cfg(feature = "schema")]
                    Self::Services(command) => command.run(context),
                }
            }
        }
    };
}

commands! {
    /// Starts a broker or a local cluster
    Serve(serve::Serve),
    /// Creates, shows, changes and deletes topics
    Topic(topic::Topic),
    /// Produces the lines of stdin as records
    Produce(produce::Produce),
    /// Consumes topics and prints their records
    Consume(consume::Consume),
    /// Shows consumer groups and their lag, resets offsets, deletes groups
    Group(group::Group),
    /// Shows and changes settings of topics, brokers and groups
    Config(config::Config),
    /// Lists, adds and removes ACLs, and explains authorization decisions
    Acl(acl::AclCommand),
    /// Lists, adds and removes SCRAM users
    User(user::User),
    /// Shows and changes quotas of users, client ids and IP addresses
    Quota(quota::Quota),
    /// Shows a live view of brokers, topics and consumer lag
    Top(top::Top),
    /// Shows cluster health, reassigns partitions, elects leaders, manages nodes
    Cluster(cluster::Cluster),
    /// Saves connection settings under a name
    Profile(profile::Profile),
    /// Dumps the log files of a data directory
    Log(log::Log),
    /// Formats data directories, shows their ids, and recovers a lost quorum
    Storage(storage::Storage),
    /// Backs up stopped nodes, verifies backups and restores them
    Backup(backup::Backup),
    /// Measures throughput and latency of a broker
    Perf(perf::Perf),
    /// Kafka's tool: creates, lists, describes, alters and deletes topics
    KafkaTopics(kafka::KafkaTopics),
    /// Kafka's tool: produces the lines of stdin as records
    KafkaConsoleProducer(kafka::KafkaConsoleProducer),
    /// Kafka's tool: prints the records of topics
    KafkaConsoleConsumer(kafka::KafkaConsoleConsumer),
    /// Kafka's tool: prints the records of a topic as a member of a share group
    KafkaConsoleShareConsumer(kafka::KafkaConsoleShareConsumer),
    /// Kafka's tool: lists, describes, resets and deletes consumer groups
    KafkaConsumerGroups(kafka::KafkaConsumerGroups),
    /// Kafka's tool: lists, describes, resets and deletes share groups
    KafkaShareGroups(kafka::KafkaShareGroups),
    /// Kafka's tool: lists groups of all types
    KafkaGroups(kafka::KafkaGroups),
    /// Kafka's tool: describes and alters settings
    KafkaConfigs(kafka::KafkaConfigs),
    /// Kafka's tool: lists, adds and removes ACLs
    KafkaAcls(kafka::KafkaAcls),
    /// Kafka's tool: prints offsets of topics
    KafkaGetOffsets(kafka::KafkaGetOffsets),
    /// Kafka's tool: deletes records below offsets
    KafkaDeleteRecords(kafka::KafkaDeleteRecords),
    /// Kafka's tool: elects leaders
    KafkaLeaderElection(kafka::KafkaLeaderElection),
    /// Kafka's tool: reassigns partitions to other brokers
    KafkaReassignPartitions(kafka::KafkaReassignPartitions),
    /// Kafka's tool: describes the metadata quorum and changes its voters
    KafkaMetadataQuorum(kafka::KafkaMetadataQuorum),
    /// Kafka's tool: lists and describes transactions, and finds and aborts hanging ones
    KafkaTransactions(kafka::KafkaTransactions),
    /// Kafka's tool: formats data directories
    KafkaStorage(kafka::KafkaStorage),
    /// Kafka's tool: shows the cluster's id and brokers, and unregisters brokers
    KafkaCluster(kafka::KafkaCluster),
    /// Kafka's tool: shows and changes feature levels
    KafkaFeatures(kafka::KafkaFeatures),
    /// Kafka's tool: lists, describes, resets and deletes streams groups
    KafkaStreamsGroups(kafka::KafkaStreamsGroups),
    /// Kafka's tool: resets a Kafka Streams application
    KafkaStreamsApplicationReset(kafka::KafkaStreamsApplicationReset),
    /// Kafka's tool: starts a node from a server.properties file
    KafkaServerStart(kafka::KafkaServerStart),
    /// Kafka's tool: stops the brokers on this machine
    KafkaServerStop(kafka::KafkaServerStop),
    /// Kafka's tool: shows the API versions that brokers support
    KafkaBrokerApiVersions(kafka::KafkaBrokerApiVersions),
    /// Kafka's tool: shows the disk usage of log directories
    KafkaLogDirs(kafka::KafkaLogDirs),
    /// Kafka's tool: dumps log segments and indexes
    KafkaDumpLog(kafka::KafkaDumpLog),
    /// Kafka's tool: measures producer throughput and latency
    KafkaProducerPerfTest(kafka::KafkaProducerPerfTest),
    /// Kafka's tool: measures consumer throughput
    KafkaConsumerPerfTest(kafka::KafkaConsumerPerfTest),
    /// Kafka's tool: measures share consumer throughput
    KafkaShareConsumerPerfTest(kafka::KafkaShareConsumerPerfTest),
    /// Kafka's tool: measures end-to-end latency
    KafkaE2eLatency(kafka::KafkaE2eLatency),
    /// Kafka's tool: produces increasing integers and prints each result as JSON
    KafkaVerifiableProducer(kafka::KafkaVerifiableProducer),
    /// Kafka's tool: consumes in a consumer group and prints each event as JSON
    KafkaVerifiableConsumer(kafka::KafkaVerifiableConsumer),
    /// Kafka's tool: consumes in a share group and prints each event as JSON
    KafkaVerifiableShareConsumer(kafka::KafkaVerifiableShareConsumer),
    /// Kafka's tool: creates, renews, expires and describes delegation tokens
    KafkaDelegationTokens(kafka::KafkaDelegationTokens),
    /// Kafka's tool: manages client metrics subscriptions
    KafkaClientMetrics(kafka::KafkaClientMetrics),
    /// Simulates clusters with injected faults and checks their guarantees
    #[cfg(feature = "laboratory")]
    Sim(sim::Sim),
    /// Lists historic bugs that can be injected
    #[cfg(feature = "laboratory")]
    Bugs(bugs::Bugs),
    /// Runs scripted scenarios in the simulator: lessons and historic bugs
    #[cfg(feature = "laboratory")]
    Scenario(scenario::ScenarioCommand),
    /// Model-checks very small clusters by exploring every order of events
    #[cfg(feature = "laboratory")]
    Check(check::Check),
    /// Checks client histories for lost, duplicated, reordered and uncommitted records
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
