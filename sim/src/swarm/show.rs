//! A plan in words, so that a seed can be looked at without running it.

use core::fmt;

use super::{MachinePlan, Plan};
use crate::describe::plain;
use crate::faults::TABLE;

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, mix, chaos_ms, network, .. } = self;
        let count = self.machines.len();
        let world = if count == 1 { "one machine".to_owned() } else { format!("{count} machines") };
        writeln!(f, "seed {seed}: {world}, {mix}, {chaos_ms} ms of chaos", mix = plain(&mix))?;
        writeln!(f, "  focus: {}", self.focus.name)?;
        for (index, machine) in self.machines.iter().enumerate() {
            writeln!(f, "  n{index}  {}", machine_line(machine))?;
        }
        if let Some(victim) = self.victim {
            writeln!(f, "  the copies on n{victim} are damaged; everything lies on three machines")?;
        }
        if self.has_dynamic_quorum() {
            let voters: Vec<String> = self.first_voters.iter().map(|node| format!("n{node}")).collect();
            let are_configured = !self.machines[0].config.quorum_voters.is_empty();
            let place = if are_configured { "are configured, and may come to stand" } else { "stand" };
            writeln!(f, "  voters {place} in the log: at first {}", voters.join(" "))?;
        }
        self.show_bounds(f)?;
        if let Some(journal) = self.journal() {
            writeln!(f, "  journal: {} bytes", journal.bytes())?;
        }
        let (low, high) = network.latency;
        let frames = if network.encode { "frames" } else { "values" };
        writeln!(f, "  network: {} to {} µs, {frames}", low / 1000, high / 1000)?;
        self.show_workload(f)?;
        let fault = |(index, gap): &(usize, u64)| format!("{} (≤{gap} ms)", TABLE[*index].name);
        let wanted = self.wanted.iter().map(ToString::to_string);
        let faults: Vec<String> = self.faults.iter().map(fault).chain(wanted).collect();
        writeln!(f, "  faults: {}", if faults.is_empty() { "none".to_owned() } else { faults.join(", ") })
    }
}

impl Plan {
    /// What the nodes of a cluster have in common.
    fn show_bounds(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let config = &self.machines[0].config;
        writeln!(
            f,
            "  log: {}, segments of {} bytes, {} bytes in memory",
            plain(&config.flush_policy),
            config.topic.segment_bytes,
            config.tail_memory_bytes
        )?;
        if self.machines.len() == 1 {
            return Ok(());
        }
        writeln!(
            f,
            "  quorum: election {} ms, fetch {} ms; sessions {} ms, lag {} ms, fetch wait {} ms",
            config.quorum_election_timeout_ms,
            config.quorum_fetch_timeout_ms,
            config.broker_session_timeout_ms,
            config.replica_lag_time_max_ms,
            config.replica_fetch_wait_max_ms
        )
    }

    fn show_workload(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let workload = &self.workload;
        for topic in &workload.topics {
            let new = &topic.new;
            let settings = new.configs.iter().map(|(name, value)| format!(" {name}={value}"));
            writeln!(
                f,
                "  topic {}: {} partitions, factor {}, {}{}",
                new.name,
                new.partitions,
                new.replication_factor,
                plain(&topic.policy),
                settings.collect::<String>()
            )?;
        }
        for topic in &self.hosted_topics {
            let settings: String =
                topic.configs.iter().map(|(name, value)| format!(" {name}={value}")).collect();
            let (name, partitions, factor) = (&topic.name, topic.partitions, topic.replication_factor);
            writeln!(
                f,
                "  topic {name} of the workload: {partitions} partitions, factor {factor},{settings}"
            )?;
        }
        for (_, config) in &workload.producers {
            writeln!(
                f,
                "  producer-{}: acks {}, {}, {} records to {}",
                config.producer,
                config.acks,
                if config.idempotent { "idempotent" } else { "plain" },
                config.records,
                plain(&config.partitions)
            )?;
        }
        let (readers, committers) = (workload.readers.len(), workload.committers.len());
        writeln!(f, "  {readers} readers, {committers} committers")?;
        for (_, config) in &workload.members {
            let kind = if config.is_static { "static" } else { "dynamic" };
            let (group, session_ms) = (config.group, config.session_ms);
            let number = config.number;
            writeln!(f, "  member-{number}: of members-{group}, {kind}, session {session_ms} ms")?;
        }
        for (_, config) in &workload.consumers {
            let kind = if config.is_static { "static" } else { "dynamic" };
            let (group, session_ms, number) = (config.group, config.session_ms, config.number);
            let topics = if config.topics.is_empty() { "t\\d".into() } else { config.topics.join(", ") };
            writeln!(
                f,
                "  consumer-{number}: of consumers-{group}, {kind}, session {session_ms} ms, to {topics}"
            )?;
        }
        for (_, config) in &workload.sharers {
            let (group, number, topics) = (config.group, config.number, config.topics.join(", "));
            writeln!(
                f,
                "  sharer-{number}: of sharers-{group}, {} records at once, to {topics}",
                config.records_max
            )?;
        }
        if let Some((_, config)) = &workload.operator {
            writeln!(f, "  an operator, every {} ms at most", config.pause_ms_max)?;
        }
        if let Some((_, config)) = &workload.voters {
            let (target, pause_ms) = (&config.target, config.pause_ms_max);
            let hurry = if config.hurry > 0 { ", in a hurry" } else { "" };
            writeln!(
                f,
                "  voters change every {pause_ms} ms at most{hurry}; in the end {target} vote",
                target = plain(&target)
            )?;
        }
        if let Some((_, config)) = &workload.juggler {
            writeln!(f, "  coordinators move there and back every {} ms at most", config.pause_ms_max)?;
        }
        if let Some(mover) = &workload.mover {
            let throttle =
                mover.throttle.map_or("not throttled".to_owned(), |rate| format!("{rate} bytes/s"));
            writeln!(f, "  partitions move every {} ms at most, {throttle}", mover.pause_ms_max)?;
        }
        if let Some((_, config)) = &workload.carrier {
            writeln!(f, "  replicas move between directories every {} ms at most", config.pause_ms_max)?;
        }
        for (_, config) in &workload.transactors {
            writeln!(
                f,
                "  transactor-{}: {} protocol, {} transactions, timeout {} ms",
                config.number,
                if config.is_old { "old" } else { "new" },
                config.transactions,
                config.timeout_ms
            )?;
        }
        for twin in self.twins() {
            let protocol = if twin.is_classic { "classic" } else { "consumer" };
            writeln!(f, "  twin-{}: static instance {}, {protocol} protocol", twin.number, twin.instance)?;
        }
        if self.has_lister() {
            writeln!(f, "  a client that lists offsets")?;
        }
        for (key, value) in &workload.limits.keys {
            writeln!(f, "  small limit: {key}={value}")?;
        }
        for (topic, chance) in &workload.limits.timestamps {
            writeln!(
                f,
                "  {} % of the timestamps in {topic} lie in the past or the future",
                chance / 10_000
            )?;
        }
        if let Some((_, config)) = &workload.limits.tester {
            let settings = config.topic.configs.iter().map(|(name, value)| format!(" {name}={value}"));
            writeln!(
                f,
                "  a tester of limits, with topic {}:{}",
                config.topic.name,
                settings.collect::<String>()
            )?;
        }
        if let Some((_, config)) = &workload.bookkeeper {
            writeln!(f, "  a bookkeeper, timeout {} ms", config.timeout_ms)?;
        }
        Ok(())
    }
}

fn machine_line(machine: &MachinePlan) -> String {
    let config = &machine.config;
    let roles = match (config.roles.broker, config.roles.controller) {
        (true, true) => "broker and controller",
        (true, false) => "broker",
        (false, _) => "controller",
    };
    let (drift, skew_ms) = machine.clock;
    let sync = machine.latency.sync.1 / 1000;
    let dirs = match config.log_dirs {
        1 => String::new(),
        dirs => format!("  {dirs} log directories"),
    };
    let id = config.node_id;
    format!("id {id}  {roles:<21}  drift {drift} ns/s  skew {skew_ms} ms  sync ≤{sync} µs{dirs}")
}
