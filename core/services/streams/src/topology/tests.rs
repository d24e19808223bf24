//! Tests of plans, descriptions and the validation.

use crate::dsl::tests::{stream, table};
use crate::{
    Grouped, KStream, Materialized, ProcessorContext, Repartitioned, StreamsBuilder, Topology, processor_fn,
};

fn shop() -> Topology {
    let builder = StreamsBuilder::new();
    let (customers, countries) =
        (table(&builder, "customers"), builder.global_table::<String, String>("countries"));
    let orders =
        stream(&builder, "orders").merge(&stream(&builder, "returns").filter(|_, value| value.is_some()));
    let by_customer = orders.select_key(|_, order| order.cloned());
    let joined = by_customer.with_name("enrich").join_table(&customers, |_, customer| customer.clone());
    joined
        .join_global(&countries, |_, customer| Some(customer.clone()), |_, country| country.clone())
        .to("places");
    joined
        .group_by_key()
        .count_with(Materialized::named("counts").with_changelog_config("segment.ms", "5"))
        .to_stream()
        .to("totals");
    builder.build().unwrap()
}

#[test]
fn the_description_has_the_names_and_the_layout_of_java() {
    let builder = StreamsBuilder::new();
    stream(&builder, "lines").group_by(|_, line| line.cloned()).count().to_stream().to("counts");
    let topic = "KSTREAM-AGGREGATE-STATE-STORE-0000000002-repartition";
    let expected = format!(
        "Topologies:
   Sub-topology: 0
    Source: KSTREAM-SOURCE-0000000000 (topics: [lines])
      --> KSTREAM-KEY-SELECT-0000000001
    Processor: KSTREAM-KEY-SELECT-0000000001 (stores: [])
      --> KSTREAM-FILTER-0000000005
      <-- KSTREAM-SOURCE-0000000000
    Processor: KSTREAM-FILTER-0000000005 (stores: [])
      --> KSTREAM-SINK-0000000004
      <-- KSTREAM-KEY-SELECT-0000000001
    Sink: KSTREAM-SINK-0000000004 (topic: {topic})
      <-- KSTREAM-FILTER-0000000005

  Sub-topology: 1
    Source: KSTREAM-SOURCE-0000000006 (topics: [{topic}])
      --> KSTREAM-AGGREGATE-0000000003
    Processor: KSTREAM-AGGREGATE-0000000003 (stores: [KSTREAM-AGGREGATE-STATE-STORE-0000000002])
      --> KTABLE-TOSTREAM-0000000007
      <-- KSTREAM-SOURCE-0000000006
    Processor: KTABLE-TOSTREAM-0000000007 (stores: [])
      --> KSTREAM-SINK-0000000008
      <-- KSTREAM-AGGREGATE-0000000003
    Sink: KSTREAM-SINK-0000000008 (topic: counts)
      <-- KTABLE-TOSTREAM-0000000007

"
    );
    assert_eq!(builder.build().unwrap().describe(), expected);
}

#[test]
fn a_plan_has_what_the_broker_needs() {
    let plan = shop().plan("app");
    let [joining, reading] = &plan.subtopologies[..] else { panic!("{plan:?}") };
    assert_eq!((joining.id, reading.id), (0, 2));
    assert_eq!(
        format!("{:?} {:?}", joining.inputs, reading.inputs),
        "[customers, app-enrich-repartition] [orders, returns]"
    );
    assert_eq!((&joining.copartition_groups, &reading.copartition_groups), (&vec![vec![0, 1]], &vec![]));
    assert_eq!(reading.repartition_sinks, [joining.inputs[1].repartition.clone().unwrap().name]);
    assert_eq!(joining.sinks, ["places".into(), "totals".into()]);
    let changelogs: Vec<_> = joining.stores.iter().map(|store| store.changelog.clone().unwrap()).collect();
    assert_eq!(
        [&*changelogs[0].name, &*changelogs[1].name],
        ["app-customers-STATE-STORE-0000000000-changelog", "app-counts-changelog"]
    );
    assert!(changelogs[1].configs.contains(&("segment.ms".into(), "5".into())));
    let global = plan.global.unwrap();
    assert_eq!((&*global.inputs[0].topic, &global.stores[0].changelog), ("countries", &None));
}

#[test]
fn the_picture_has_every_name_as_text() {
    let svg = shop().to_svg();
    for name in
        ["customers", "enrich", "enrich-repartition", "store: counts", "Sub-topology 1 (global store)"]
    {
        assert!(svg.contains(&format!(">{name}</text>")), "{name} is missing in {svg}");
    }
    assert!(StreamsBuilder::new().build().unwrap().to_svg().ends_with("</svg>\n"));
}

#[test]
fn each_mistake_is_reported() {
    fn problem(mistake: impl FnOnce(KStream<String, String>)) -> String {
        let builder = StreamsBuilder::new();
        mistake(stream(&builder, "in"));
        let error = builder.build().unwrap_err();
        assert_eq!(error.problems().len(), 1, "{error}");
        error.problems()[0].clone()
    }
    let starts = |problem: String, start: &str| assert!(problem.starts_with(start), "{problem}");
    starts(
        problem(|input| input.map_values(|_| 'c').to("out")),
        "the values of topic out have no serde for char",
    );
    starts(problem(|input| input.to("no spaces")), "\"no spaces\" is not a valid topic name");
    starts(
        problem(|input| input.with_name("<script>").to("out")),
        "\"<script>\" is not a valid processor name",
    );
    starts(
        problem(|input| input.with_name("x").peek(|_, _| {}).with_name("x").to("out")),
        "the processor name x is used twice",
    );
    let count = |input: &KStream<String, String>| {
        input.group_by_key_with(Grouped::new()).count_with(Materialized::named("s"))
    };
    starts(problem(|input| drop([count(&input), count(&input)])), "the store name s is used twice");
    let idle = || processor_fn(|_: &mut ProcessorContext<'_, (), ()>, _| Ok(()));
    starts(
        problem(|input| drop(input.with_name("p").process(idle(), &["s"]))),
        "processor p names the unknown store s",
    );
    let spread = |input: &KStream<String, String>, name, count| {
        input.repartition_with(Repartitioned::named(name).with_number_of_partitions(count))
    };
    starts(
        problem(|input| drop(spread(&input, "a", 0))),
        "topic a-repartition must have at least 1 partition",
    );
    starts(
        problem(|input| {
            drop(spread(&input, "a", 2).join_table(&spread(&input, "b", 3).to_table(), |_, _| 0))
        }),
        "topics a-repartition and b-repartition are joined, but have 2 and 3 partitions",
    );
}

#[test]
fn a_table_needs_serdes_only_once_it_needs_a_store() {
    let builder = StreamsBuilder::new();
    let letters = stream(&builder, "in").map_values(|_| 'c').to_table();
    assert!(builder.build().is_ok());
    stream(&builder, "other").join_table(&letters, |_, letter| letter.to_string()).to("out");
    assert!(
        builder
            .build()
            .unwrap_err()
            .to_string()
            .contains("the values of store KSTREAM-TOTABLE-STATE-STORE-0000000003")
    );
}
