//! How fast replicas that are being moved may be copied: at the leader what it sends, at the follower what it fetches.
//!
//! Only replicas that a topic lists are counted, and only those of them that are not in sync wait: one that is in sync
//! and waited would leave the ISR. What the others need counts nevertheless, so that the sum stays below the bound.
//!
//! Source: KIP-73. Kafka: `ReplicationQuotaManager`, `SimpleRate`, `ReplicaManager.shouldLeaderThrottle`,
//! `RemoteLeaderEndPoint.shouldFollowerThrottle`.

use alloc::collections::VecDeque;
use core::time::Duration;

use klamm_wire::Str;

use crate::image::{MetadataImage, Resource};
use crate::time::Timestamp;
use crate::types::BrokerId;

/// How long bytes are counted together. Ten whole windows and the present one are remembered.
const WINDOW: Duration = Duration::from_secs(1);
const WINDOWS: usize = 11;

/// Bytes of the last seconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Rate {
    /// Where each window begins and what was counted in it; oldest first.
    windows: VecDeque<(Timestamp, u64)>,
}

impl Rate {
    /// Counts bytes, whatever the bound.
    pub(crate) fn record(&mut self, now: Timestamp, bytes: u64) {
        self.forget_old(now);
        match self.windows.back_mut() {
            Some((start, count)) if age(*start, now) < WINDOW => *count += bytes,
            _ => self.windows.push_back((now, bytes)),
        }
        if self.windows.len() > WINDOWS {
            self.windows.pop_front();
        }
        assert!(self.windows.len() <= WINDOWS, "more windows are kept than the throttle looks at");
    }

    /// Whether more than `bytes_per_second` were counted, over the time since the oldest window that is remembered.
    ///
    /// It changes nothing, because it is also asked for fetches that are then rejected.
    pub(crate) fn exceeds(&self, now: Timestamp, bytes_per_second: u64) -> bool {
        let recent = || self.windows.iter().skip_while(|(start, _)| is_old(*start, now));
        let Some((oldest, _)) = recent().next() else { return false };
        let elapsed = age(*oldest, now).max(WINDOW);
        let bytes: u64 = recent().map(|(_, count)| count).sum();
        u128::from(bytes) * WINDOW.as_nanos() > u128::from(bytes_per_second) * elapsed.as_nanos()
    }

    /// For how long nothing may come until no more than `bytes_per_second` were counted. Other than [`exceeds`](Self::exceeds),
    /// this takes the mean over ten windows at least: whoever has been silent may take at once what it has left.
    ///
    /// Kafka: `Rate.windowSize`, `QuotaUtils.throttleTime`.
    pub(crate) fn excess(&mut self, now: Timestamp, bytes_per_second: u64) -> Duration {
        self.excess_with(now, 0, bytes_per_second)
    }

    /// The same if so many more came now.
    pub(crate) fn excess_with(&mut self, now: Timestamp, more: u64, bytes_per_second: u64) -> Duration {
        self.forget_old(now);
        let oldest = self.windows.front().map_or(now, |(oldest, _)| *oldest);
        let elapsed = age(oldest, now);
        let whole = u32::try_from(elapsed.as_nanos() / WINDOW.as_nanos()).unwrap_or(u32::MAX);
        let least = u32::try_from(WINDOWS - 1).expect("few");
        let elapsed = elapsed + WINDOW * least.saturating_sub(whole);
        let bytes: u64 = self.windows.iter().map(|(_, count)| count).sum::<u64>() + more;
        let needed = u128::from(bytes) * WINDOW.as_nanos() / u128::from(bytes_per_second.max(1));
        Duration::from_nanos(u64::try_from(needed).unwrap_or(u64::MAX)).saturating_sub(elapsed)
    }

    /// Whether nothing of what was counted matters any more.
    pub(crate) fn has_passed(&mut self, now: Timestamp) -> bool {
        self.forget_old(now);
        self.is_idle()
    }

    /// Whether nothing is remembered.
    pub(crate) fn is_idle(&self) -> bool {
        self.windows.is_empty()
    }

    fn forget_old(&mut self, now: Timestamp) {
        while self.windows.front().is_some_and(|(start, _)| is_old(*start, now)) {
            self.windows.pop_front();
        }
    }
}

fn is_old(start: Timestamp, now: Timestamp) -> bool {
    age(start, now) >= WINDOW * u32::try_from(WINDOWS).expect("few")
}

fn age(start: Timestamp, now: Timestamp) -> Duration {
    Duration::from_nanos(now.0.saturating_sub(start.0))
}

/// What this broker has copied of throttled replicas.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Throttles {
    /// Sent by leaders here.
    pub(crate) leader: Rate,
    /// Fetched by followers here.
    pub(crate) follower: Rate,
    /// Copied from one log directory to another.
    pub(crate) directories: Rate,
}

/// The bound of a broker in bytes per second, as its own settings or those of all brokers say; without one nothing is
/// too fast.
pub(crate) fn bound(image: &MetadataImage, broker: BrokerId, name: &str) -> u64 {
    let parse = |text: &Str| text.trim().parse::<i64>().ok()?.try_into().ok();
    let set = |resource| image.overrides(&resource).get(name).and_then(parse);
    set(Resource::broker(broker)).or_else(|| set(Resource::all_brokers())).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use klamm_wire::Uuid;
    use klamm_wire::metadata_records::ConfigRecord;

    use super::*;
    use crate::config::{FOLLOWER_RATE, LEADER_RATE};
    use crate::image::BROKER_RESOURCE;

    fn at_ms(ms: u64) -> Timestamp {
        Timestamp(5_000_000_000 + ms * 1_000_000)
    }

    /// Goal: the mean over the windows that are remembered, and never over less than one. Source: Kafka's
    /// `SimpleRate`.
    #[test]
    fn a_rate_is_the_mean_of_the_last_seconds() {
        let mut rate = Rate::default();
        assert!(!rate.exceeds(at_ms(0), 0), "nothing was counted");
        rate.record(at_ms(0), 1000);
        assert!(rate.exceeds(at_ms(0), 999) && !rate.exceeds(at_ms(0), 1000), "one window at least");
        assert!(rate.exceeds(at_ms(2000), 499) && !rate.exceeds(at_ms(2000), 500));
        rate.record(at_ms(3000), 1000);
        assert!(rate.exceeds(at_ms(4000), 499) && !rate.exceeds(at_ms(4000), 500));
        assert!(rate.exceeds(at_ms(10_999), 180), "the first window is still there");
        assert!(rate.exceeds(at_ms(11_000), 124) && !rate.exceeds(at_ms(11_000), 125), "and now it is not");
        assert!(!rate.is_idle());
        assert!(!rate.exceeds(at_ms(14_000), 0), "nothing is remembered");
        assert!(!rate.is_idle(), "asking does not change the rate");
        assert!(rate.has_passed(at_ms(14_000)));
    }

    /// Goal: all bytes of the last eleven seconds count, in however many pieces they come.
    #[test]
    fn a_second_is_one_window() {
        let mut rate = Rate::default();
        for second in 0..11 {
            for piece in 0..20 {
                rate.record(at_ms(second * 1000 + piece * 7), 5);
            }
        }
        // 1100 bytes in ten seconds; then 1000 in as many.
        assert!(rate.exceeds(at_ms(10_000), 109) && !rate.exceeds(at_ms(10_000), 110));
        assert!(rate.exceeds(at_ms(11_000), 99) && !rate.exceeds(at_ms(11_000), 100));
        let mut rate = Rate::default();
        rate.record(at_ms(0), 1000);
        rate.record(at_ms(1000), 500);
        assert!(
            rate.exceeds(at_ms(11_000), 49) && !rate.exceeds(at_ms(11_000), 50),
            "the next second is another one"
        );
    }

    /// Goal: a burst is allowed, and what was too much is waited for. Source: Kafka's `Rate` with eleven samples of a second.
    #[test]
    fn who_has_taken_too_much_waits_until_it_is_the_mean() {
        let mut rate = Rate::default();
        assert_eq!(rate.excess(at_ms(0), 100), Duration::ZERO);
        rate.record(at_ms(0), 1000);
        assert_eq!(rate.excess(at_ms(0), 100), Duration::ZERO, "what ten seconds allow");
        rate.record(at_ms(500), 500);
        assert_eq!(rate.excess(at_ms(500), 100), Duration::from_millis(4500));
        assert_eq!(
            rate.excess(at_ms(1500), 100),
            Duration::from_millis(4500),
            "a whole window takes the place of one that is not"
        );
        assert!(!rate.has_passed(at_ms(10_900)) && rate.has_passed(at_ms(11_000)));
    }

    /// Goal: whoever sends only while the bound is kept stays below it over time. Method: simulate a sender.
    #[test]
    fn a_sender_that_asks_first_keeps_the_bound() {
        let (mut rate, mut sent, bound) = (Rate::default(), 0, 10_000);
        for ms in (0..60_000).step_by(7) {
            if !rate.exceeds(at_ms(ms), bound) {
                rate.record(at_ms(ms), 3_000);
                sent += 3_000;
            }
        }
        let most = bound * 60 + bound;
        assert!(sent <= most && sent >= bound * 50, "{sent} bytes in a minute at {bound} per second");
    }

    /// Goal: the broker's own bound goes before that of all, and without either there is none.
    #[test]
    fn the_nearest_bound_holds() {
        let mut image = MetadataImage::new(Uuid([1; 16]));
        let mut set = |broker: &str, value: Option<&str>| {
            let record = ConfigRecord {
                resource_type: BROKER_RESOURCE,
                resource_name: broker.into(),
                name: LEADER_RATE.into(),
                value: value.map(Into::into),
            };
            image.apply(0, &record.into());
            (bound(&image, 1, LEADER_RATE), bound(&image, 2, LEADER_RATE), bound(&image, 1, FOLLOWER_RATE))
        };
        assert_eq!(set("", Some("70")), (70, 70, u64::MAX));
        assert_eq!(set("1", Some("5")), (5, 70, u64::MAX));
        assert_eq!(set("", None), (5, u64::MAX, u64::MAX));
        assert_eq!(set("1", Some("fast")), (u64::MAX, u64::MAX, u64::MAX), "as another program may have it");
    }
}
