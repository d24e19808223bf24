//! Pinned seeds: the core keeps its promises in them, and loses them with each flaw.

use std::sync::LazyLock;

use klamm_core::flaw::Flaw;
use klamm_sim::campaign::{CampaignOptions, Shard, Summary, campaign};
use klamm_sim::run::{Options, run};
use klamm_sim::swarm::Size;

fn options(flaw: Option<Flaw>, seeds: u64) -> CampaignOptions {
    CampaignOptions {
        first_seed: 1,
        seeds,
        jobs: std::thread::available_parallelism().map_or(1, usize::from),
        failures_max: 1,
        shard: Shard::default(),
        run: Options { flaw, ..Options::default() },
    }
}

/// The first forty seeds, run once for all who look at them. `.ci/run` has a thousand in a release build.
static FORTY: LazyLock<Summary> = LazyLock::new(|| campaign(&options(None, 40), &|_| true));

#[test]
fn forty_seeds_keep_every_promise() {
    let summary = &*FORTY;
    assert!(summary.failures.is_empty(), "{:#?}", summary.failures);
    assert_eq!(summary.runs.len(), 40);
    assert!(summary.records.0 > 10_000, "{} records were acknowledged", summary.records.0);
}

/// Seeds that have failed, and what was wrong. A seed stands for another run once plans or timing change: what has to stay
/// mended in the broker has a test or a scenario, too.
const MENDED: &[(u64, &str)] = &[
    (26, "a record was taken in one epoch of its leader, sent in the next, and counted as held in that"),
    (52, "a fetch from an older segment waited for bytes that the next segment had"),
    (1224, "a checker forgot what a machine had lost with its power when that went again"),
    (1469, "a replica that had to begin anew above its own start was held to the marks before"),
    (
        1697,
        "the marks beside the records a log began anew with were forgotten, and a deletion waited for them without end",
    ),
    (1876, "a replica had moved out of a directory that failed, and was taken for a new one"),
    (2469, "figures of one leader were held against what was read from the one before"),
    (2959, "an answer of a group that had expired was taken for one of the next group of its name"),
    (
        3174,
        "a leader that could not say yet where a share group begins asked itself again at once, without end",
    ),
    (
        5271,
        "a metadata log from before the first registration was taken for Kafka's, and a gap in it for compaction",
    ),
    (6137, "a leader took more for committed after its disk had failed"),
    (10_066, "a member was believed that its coordinator had kept it, and that one had a successor"),
    (
        12_852,
        "offsets had expired while their group was empty, and one member was back before another one looked",
    ),
    (13_003, "a deposed leader committed what its successor had lost to damage that looks like a torn end"),
    (13_459, "a paused leader took for committed what had been lost with the power of the others"),
    (17_508, "the marker of a transaction was legally lost with its offset"),
    (21_299, "a leader counted a replica that had just been taken from the partition"),
    (25_346, "a leader promised what it had written when it led, and had cut off since"),
    (
        26_213,
        "what a power loss had left ended below what had been deleted, and nobody knew its producers any more",
    ),
    (26_423, "requests that waited for a controller were given up twice, and the node panicked"),
    (27_563, "a replica was read from its disk while compaction replaced its files"),
    (29_582, "a producer was refused by a leader that was deposed while its disk wrote the record"),
    (33_701, "what a machine had lost with its power was taken for compacted"),
    (35_647, "a replica had begun anew just where it ended, and led without knowing a producer"),
    (
        40_374,
        "a record that was on its way to a member when its leader began another epoch was taken for one of that",
    ),
    (
        48_032,
        "a classic group changed its protocol in a cooperative rebalance, and what was nobody's then stayed so",
    ),
    (
        56_913,
        "what a member of a cooperative group had not given up yet was given to others when the group changed",
    ),
    (64_757, "a batch was acknowledged late, and those behind it had legally been lost"),
    (67_382, "a leader of an unclean election ended below what was committed, and all of that was deleted"),
    (
        73_627,
        "a generation of a group came again after it had legally been lost, and a member of the first one was in both",
    ),
    (76_794, "a static member that stops gives up what it was told to, and no more"),
    (79_374, "replicas were compacted, and part of what others had was legally lost"),
    (89_503, "compaction read a file that had been cut again and again"),
    (91_150, "a core had to serve a partition, one of whose replicas was elsewhere and had never had a log"),
    (1_005_775, "a segment of a compacted log was emptied, and the gap taken for compaction"),
    (1_015_799, "an operator wanted a leader for a topic that was deleted meanwhile"),
    (1_017_021, "an older offset was back after a legal loss, and taken for as young as the lost one"),
    (1_028_667, "an answer showed a ghost commit, and came when a newer generation had made it forgotten"),
    (1_037_121, "followers that were cut to their start left the ISR, and the leader lost its disk"),
    (
        1_043_240,
        "a leader heard of its election after a later unclean one, and promised from its own short log",
    ),
    (1_043_334, "a replica was moved away and back, and held to the log start of the one before"),
    (2_001_243, "a copy that had just been begun was held to what compaction must keep"),
    (3_001_908, "after a legal loss the only replica that counted was damaged, and no operator decided"),
    (3_002_027, "files of deleted segments hid that the segments behind them were lost"),
    (
        3_003_791,
        "a follower ignored its leader's marks while it moved, and a deletion waited for it without end",
    ),
    (3_042_312, "a leader between two directories committed by its old ISR and a new min.insync.replicas"),
    (3_044_455, "an answer that an offset had expired arrived after the next commit"),
    (3_054_587, "a coordinator that was loading was believed that a member still had its partitions"),
    (3_061_327, "a record was taken for a duplicate of itself in another history"),
    (3_074_579, "a deposed coordinator's epoch was held against its successor's"),
    (
        3_099_162,
        "a leader that began behind an unclean election promised offsets that the next one had deleted",
    ),
    (4_012_719, "a worker had copied the beginning of a record that a disk had written astray"),
    (4_014_242, "a member was told that a deleted record is done, and the next leader still had it"),
    (4_017_467, "a group had lost the record of its epoch, and counted anew below its assignment"),
    (4_019_177, "a reassignment was waited for whose only replica that stays was cut off"),
    (
        453,
        "a verification waited behind a request to a broker that was no longer the transaction coordinator",
    ),
    (621_000_000_326, "the same with a producer of transaction version 2"),
    (20_003_118, "a checker took a group for empty while the join that had converted it was still waiting"),
];

/// The same of worlds of one machine, and of clusters.
const MENDED_OF_A_SIZE: &[(Size, u64, &str)] = &[
    (
        Size::Small,
        6_318,
        "retention was expected of a replica whose move the controller had not recorded yet",
    ),
    (Size::Small, 310_291_749_210, "a repeated JoinGroup was taken for a renewal of the session"),
    (Size::Any, 310_291_841_292, "a full disk made deleted segments look like lost ones"),
    (Size::Any, 310_291_841_418, "a rejected fetch changed the windows of the replication throttle"),
    (Size::One, 4_487_940_247, "a static member forgot what it had to give up"),
    (
        Size::One,
        31_390_420_957,
        "the end of an old connection took from a member of a share group what it held",
    ),
    (Size::One, 31_390_421_075, "a disk put a batch of one partition to the beginning of another one"),
    (Size::One, 121_076_357_281, "an answer came when its lock was over, and was taken for news"),
    (
        Size::One,
        727_772_322_006,
        "the end of an old connection took from a member of a share group what it held",
    ),
    (Size::One, 796_751_028_159, "a copy that its disk had damaged took the place of a whole log"),
    (
        Size::Many,
        289,
        "a voter with a new disk voted for one that had not heard that voters stand in the log",
    ),
    (
        Size::Many,
        20_043,
        "a producer without an id asked the next leader while the one before had not answered",
    ),
    (
        Size::Many,
        246_903_322_829,
        "a coordinator that did not know of its successor told a member what it has",
    ),
    (
        Size::Many,
        770_120_931_417,
        "a replica that had deleted all its records led before it had its leader's older ones",
    ),
    (Size::Many, 910_207, "a voter went back to a leader that nobody follows, and asked nobody else"),
    (Size::Damaged, 50_052, "an older image of a disk was taken for a copy that had been begun before"),
    (Size::Damaged, 50_066, "voters talked each other out of an election"),
    (Size::Damaged, 7_700_164, "a leader brought back what had legally been lost"),
    (Size::Damaged, 7_700_907, "nobody might lead a partition in which nothing was ever committed"),
    (
        Size::Damaged,
        7_700_930,
        "a crash while directories were told which life they belong to made a whole disk a doubtful one",
    ),
    (Size::Damaged, 7_701_166, "a replica had followed a leader that legally lacked a record, and led later"),
    (Size::Damaged, 7_701_172, "another leader had another record where one was acknowledged with acks=1"),
    (Size::Damaged, 7_701_300, "a compacted log did not miss a segment whose file was gone"),
    (
        Size::Damaged,
        7_701_362,
        "segments that compaction had merged were taken for the deletion of the lost beginning of a log",
    ),
    (
        Size::Damaged,
        7_702_528,
        "a replica that was in sync emptied its log, and was elected before it had a new one",
    ),
    (
        Size::Small,
        456_463_838_488,
        "a replica on its way between directories told the figures of a leader although another one led",
    ),
    (
        Size::Small,
        560_551_737_970,
        "a client had waited as its quota says, and was taken for one that had not, as it asked for much at a time",
    ),
    (
        Size::Small,
        338_342_871_391,
        "a login ended by the clock of its node, a little later than by the client's",
    ),
    (
        Size::One,
        697_786_164_157,
        "a transaction that was lost with its coordinator's power kept somebody else from reading",
    ),
    (
        Size::One,
        812_080_413_897,
        "a producer left a transaction open because another partition had legally lost something",
    ),
    (
        Size::Small,
        153_683_417_599,
        "a release that a member had given up was executed when it held the record again",
    ),
    (Size::Any, 621_000_000_205, "an allowed loss took the share state that had replaced a deleted prefix"),
];

/// Goal: what campaigns have found stays mended.
#[test]
fn seeds_that_have_failed_hold() {
    let of_any = MENDED.iter().map(|(seed, what)| (Size::Any, *seed, *what));
    for (size, seed, what) in of_any.chain(MENDED_OF_A_SIZE.iter().copied()) {
        let options = Options { size, ..Options::default() };
        assert_eq!(run(seed, &options).failure, None, "seed {seed}: {what}");
    }
}

/// Goal: the checks bite. Method: each deliberate mistake is found within a hundred seeds, the failure is the
/// same when the seed is run again, and the seed holds without the mistake.
#[test]
fn every_flaw_of_one_node_is_found_within_a_hundred_seeds() {
    are_found(&[
        Flaw::AckBeforeFsync,
        Flaw::RecoverySkipsCrc,
        Flaw::DirEntryNotSynced,
        Flaw::NoDedupeOnRetry,
    ]);
}

/// Goal: the checks of groups bite, too. Method: as above.
#[test]
fn every_flaw_of_groups_is_found_within_a_hundred_seeds() {
    are_found(&[Flaw::CommitUnfencedGeneration, Flaw::AssignedBeforeRevoked, Flaw::UpgradeForgetsOwners]);
}

/// Goal: a figure that is left behind by an election is found, too, and an outage that goes on on the time line. Method: as above.
#[test]
fn what_is_told_after_an_election_is_checked() {
    are_found(&[Flaw::GaugeOutlivesLeadership, Flaw::OutageOutlivesElection]);
}

fn are_found(flaws: &[Flaw]) {
    for flaw in flaws.iter().copied() {
        let summary = campaign(&options(Some(flaw), 100), &|_| true);
        let failure = summary.failures.values().next();
        let failure = failure.unwrap_or_else(|| panic!("{} was not found", flaw.slug()));
        let again = run(failure.seed, &Options { flaw: Some(flaw), ..Options::default() });
        assert_eq!(again.failure.as_ref(), Some(&failure.violation), "{}", flaw.slug());
        assert_eq!(again.digest, failure.digest, "{}", flaw.slug());
        let without = run(failure.seed, &Options::default());
        assert_eq!(without.failure, None, "{} without {}", failure.seed, flaw.slug());
    }
}

/// Goal: a green campaign has been somewhere. Method: what every few runs must reach was reached.
#[test]
fn forty_seeds_reach_what_they_must() {
    use klamm_sim::coverage::Point;
    let summary = &*FORTY;
    for point in [
        Point::Crash,
        Point::UnsyncedLoss,
        Point::TornFile,
        Point::NameUndone,
        Point::TornTail,
        Point::SegmentRolled,
        Point::DuplicateAnswered,
        Point::ColdRead,
        Point::SessionLost,
        Point::CommitSurvived,
        Point::GhostRequest,
        Point::LogDirFailed,
        Point::PipelineCommitted,
        Point::CleanStart,
    ] {
        assert!(summary.coverage.count(point) > 0, "never reached: {point}");
    }
}

/// Goal: how a campaign is cut and how many threads it has changes nothing.
#[test]
fn shards_add_up_to_the_whole() {
    let whole = campaign(&CampaignOptions { jobs: 3, ..options(None, 12) }, &|_| true);
    let mut runs = std::collections::BTreeMap::new();
    for (first_seed, seeds) in [(1, 5), (6, 7)] {
        let shard = campaign(&CampaignOptions { first_seed, jobs: 1, ..options(None, seeds) }, &|_| true);
        runs.extend(shard.runs);
    }
    assert_eq!(whole.runs, runs);
}
