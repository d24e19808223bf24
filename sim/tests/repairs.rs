//! Pinned seeds with corruption on several replicas.

use klamm_sim::campaign::{CampaignOptions, Shard, Summary, campaign};
use klamm_sim::checkers::Check;
use klamm_sim::coverage::Point;
use klamm_sim::faults::Wanted;
use klamm_sim::run::{LOSSLESS_REPAIR, Options};

fn first_seeds(without: Vec<String>) -> Summary {
    let wanted = vec![Wanted::parse("corrupt-batches every 500ms").expect("the fault exists")];
    let options = CampaignOptions {
        first_seed: 1,
        seeds: 30,
        jobs: std::thread::available_parallelism().map_or(1, usize::from),
        failures_max: 30,
        shard: Shard::default(),
        run: Options { wanted, without, ..Options::default() },
    };
    campaign(&options, &|_| true)
}

#[test]
fn no_record_is_lost_while_each_batch_has_an_intact_copy() {
    let summary = first_seeds(Vec::new());
    assert!(summary.failures.is_empty(), "{:#?}", summary.failures);
    assert!(summary.coverage.count(Point::SyncedRecordsLost) > 30, "few replicas were repaired");
}

#[test]
fn a_repair_that_deletes_the_last_intact_copy_is_found() {
    let summary = first_seeds(vec![LOSSLESS_REPAIR.to_owned()]);
    let mut violations = summary.failures.values().map(|failure| &failure.violation);
    assert!(
        violations
            .any(|it| it.check == Check::Ack && it.to_string().contains("deleted the last intact copy")),
        "{:#?}",
        summary.failures
    );
}
