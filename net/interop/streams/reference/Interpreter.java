import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.kstream.Branched;
import org.apache.kafka.streams.kstream.BranchedKStream;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.GlobalKTable;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.Joined;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.kstream.Suppressed;
import org.apache.kafka.streams.kstream.ValueTransformerWithKey;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.processor.ProcessorContext;
import org.apache.kafka.streams.processor.TimestampExtractor;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

/** Builds the topology of a case. sim/streams/src/cases/build.rs makes the same calls in the same order. */
final class Interpreter {
    private final StreamsBuilder builder = new StreamsBuilder();
    private final Map<Integer, Object> results = new HashMap<>();

    Topology build(JsonNode steps) {
        for (JsonNode step : steps) {
            int id = step.get("id").asInt();
            results.put(id, apply(step, new Functions(id)));
        }
        return builder.build();
    }

    private Object apply(JsonNode step, Functions f) {
        boolean negated = step.path("negated").asBoolean();
        boolean stored = step.hasNonNull("store");
        return switch (step.get("op").asText()) {
            case "stream" -> source(step, f);
            case "table" -> stored ? builder.table("in-" + f.id(), store(step)) : builder.table("in-" + f.id());
            case "global_table" -> builder.globalTable("in-" + f.id());

            case "filter" -> negated ? stream(step, 0).filterNot(f::test) : stream(step, 0).filter(f::test);
            case "map_values" -> stream(step, 0).mapValues(f::valueOrNull);
            case "map" -> stream(step, 0).map((k, v) -> KeyValue.pair(f.keyOrNull(k, v), f.valueOrNull(k, v)));
            case "select_key" -> stream(step, 0).selectKey(f::keyOrNull);
            case "flat_map" -> stream(step, 0).flatMap((k, v) -> values(f, k, v).stream().map(it -> KeyValue.pair(f.key(k, it), it)).toList());
            case "flat_map_values" -> stream(step, 0).flatMapValues((k, v) -> values(f, k, v));
            case "peek" -> stream(step, 0).peek((k, v) -> {});
            case "split" -> split(step, f);
            case "branch" -> this.<List<?>>input(step, 0).get(step.get("index").asInt());
            case "merge" -> stream(step, 0).merge(stream(step, 1));
            case "repartition" ->
                step.get("named").asBoolean() ? stream(step, 0).repartition(Repartitioned.as("shuffle-" + f.id())) : stream(step, 0).repartition();
            case "process" -> Processors.process(builder, stream(step, 0), step.get("processor").asText(), f);
            case "process_values" -> Processors.processValues(stream(step, 0), f);
            case "to_table" -> stored ? stream(step, 0).toTable(store(step)) : stream(step, 0).toTable();

            case "aggregate" -> new Aggregation(step, f).of(IntStream.range(0, step.get("from").size()).mapToObj(at -> stream(step, at)).toList());
            case "table_aggregate" -> new Aggregation(step, f).of(table(step, 0));

            case "stream_join" -> streamJoin(step, f);
            case "stream_table_join" -> streamTableJoin(step, f);
            case "global_join" -> globalJoin(step, f);
            case "table_join" -> tableJoin(step, f);
            case "foreign_key_join" -> foreignKeyJoin(step, f);

            case "table_filter" ->
                stored ? table(step, 0).filter(f::test, store(step)) : negated ? table(step, 0).filterNot(f::test) : table(step, 0).filter(f::test);
            case "table_map_values" -> stored ? table(step, 0).mapValues(f::valueOrNull, store(step)) : table(step, 0).mapValues(f::valueOrNull);
            case "transform_values" ->
                stored ? table(step, 0).transformValues(() -> new Transformer(f), store(step)) : table(step, 0).transformValues(() -> new Transformer(f));
            case "to_stream" -> table(step, 0).toStream();
            case "suppress_until_time_limit" -> table(step, 0).suppress(Suppressed.untilTimeLimit(duration(step, "limit"), buffer(step)));

            case "suppress_until_window_closes" ->
                windowed(step).with(windowed(step).table().suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded())));
            case "windowed_to_stream" -> windowed(step).table().toStream().selectKey((k, v) -> name(k));
            default -> sink(step, f);
        };
    }

    private Object sink(JsonNode step, Functions f) {
        String topic = "out-" + f.id();
        switch (step.get("op").asText()) {
            case "foreach" -> stream(step, 0).foreach((k, v) -> {});
            case "windowed_to" -> windowed(step).table().toStream().to(topic, Produced.with(windowed(step).keys(), Serdes.String()));
            case "to" -> {
                if (step.get("dynamic").asBoolean()) {
                    stream(step, 0).to((k, v, context) -> f.test(k, v) ? topic : topic + "-other");
                } else {
                    stream(step, 0).to(topic);
                }
            }
            default -> throw new IllegalArgumentException("unknown step " + step);
        }
        return null;
    }

    private KStream<String, String> source(JsonNode step, Functions f) {
        TimestampExtractor shifted = (record, partitionTime) -> record.timestamp() + f.hash((String) record.key(), (String) record.value()) % 7 - 2;
        return step.get("extractor").asBoolean() ? builder.stream("in-" + f.id(), Consumed.with(shifted)) : builder.stream("in-" + f.id());
    }

    private static List<String> values(Functions f, String key, String value) {
        return IntStream.range(0, f.hash(key, value) % 3).mapToObj(number -> f.combine(value, '.', "" + number)).toList();
    }

    private List<KStream<String, String>> split(JsonNode step, Functions f) {
        List<KStream<String, String>> branches = new ArrayList<>();
        BranchedKStream<String, String> split = stream(step, 0).split()
            .branch((k, v) -> f.hash(k, v) % 3 == 0, Branched.withConsumer(branches::add))
            .branch((k, v) -> f.hash(k, v) % 2 == 0, Branched.withConsumer(branches::add));
        if (step.get("default").asBoolean()) {
            split.defaultBranch(Branched.withConsumer(branches::add));
        } else {
            split.noDefaultBranch();
        }
        return branches;
    }

    private KStream<String, String> streamJoin(JsonNode step, Functions f) {
        JoinWindows windows = JoinWindows.ofTimeDifferenceAndGrace(duration(step, "before"), duration(step, "grace")).after(duration(step, "after"));
        return switch (step.get("kind").asText()) {
            case "inner" -> stream(step, 0).join(stream(step, 1), f::join, windows);
            case "left" -> stream(step, 0).leftJoin(stream(step, 1), f::join, windows);
            default -> stream(step, 0).outerJoin(stream(step, 1), f::join, windows);
        };
    }

    private KStream<String, String> streamTableJoin(JsonNode step, Functions f) {
        if (!step.hasNonNull("grace")) {
            return isInner(step) ? stream(step, 0).join(table(step, 1), f::join) : stream(step, 0).leftJoin(table(step, 1), f::join);
        }
        Joined<String, String, String> joined = Joined.with(null, null, null, null, duration(step, "grace"));
        return isInner(step) ? stream(step, 0).join(table(step, 1), f::join, joined) : stream(step, 0).leftJoin(table(step, 1), f::join, joined);
    }

    private KStream<String, String> globalJoin(JsonNode step, Functions f) {
        GlobalKTable<String, String> table = input(step, 1);
        return isInner(step) ? stream(step, 0).join(table, f::keyOrNull, f::join) : stream(step, 0).leftJoin(table, f::keyOrNull, f::join);
    }

    private KTable<String, String> tableJoin(JsonNode step, Functions f) {
        KTable<String, String> left = table(step, 0), right = table(step, 1);
        boolean stored = step.hasNonNull("store");
        return switch (step.get("kind").asText()) {
            case "inner" -> stored ? left.join(right, f::join, store(step)) : left.join(right, f::join);
            case "left" -> stored ? left.leftJoin(right, f::join, store(step)) : left.leftJoin(right, f::join);
            default -> stored ? left.outerJoin(right, f::join, store(step)) : left.outerJoin(right, f::join);
        };
    }

    private KTable<String, String> foreignKeyJoin(JsonNode step, Functions f) {
        KTable<String, String> left = table(step, 0), right = table(step, 1);
        if (step.hasNonNull("store")) {
            return isInner(step) ? left.join(right, f::keyOrNull, f::join, store(step)) : left.leftJoin(right, f::keyOrNull, f::join, store(step));
        }
        return isInner(step) ? left.join(right, f::keyOrNull, f::join) : left.leftJoin(right, f::keyOrNull, f::join);
    }

    private record Transformer(Functions f) implements ValueTransformerWithKey<String, String, String> {
        @Override
        public void init(ProcessorContext context) {}

        @Override
        public String transform(String key, String value) {
            return f.valueOrNull(key, value);
        }

        @Override
        public void close() {}
    }

    private static boolean isInner(JsonNode step) {
        return step.get("kind").asText().equals("inner");
    }

    private static Suppressed.BufferConfig<?> buffer(JsonNode step) {
        return step.hasNonNull("max_records") ? Suppressed.BufferConfig.maxRecords(step.get("max_records").asLong()) : Suppressed.BufferConfig.unbounded();
    }

    private static String name(Windowed<String> key) {
        return key.key() + "@" + key.window().start() + "/" + key.window().end();
    }

    /** The key-value store of a step. */
    static <V> Materialized<String, V, KeyValueStore<Bytes, byte[]>> store(JsonNode step) {
        String name = "store-" + step.get("id");
        if (step.path("store").has("versioned")) {
            return Materialized.as(Stores.persistentVersionedKeyValueStore(name, duration(step.get("store"), "versioned")));
        }
        return step.get("store").asText().equals("named") ? Materialized.as(name) : Materialized.with(null, null);
    }

    static Duration duration(JsonNode node, String field) {
        return Duration.ofMillis(node.get(field).asLong());
    }

    @SuppressWarnings("unchecked")
    private <T> T input(JsonNode step, int index) {
        return (T) results.get(step.get("from").get(index).asInt());
    }

    private KStream<String, String> stream(JsonNode step, int index) {
        return input(step, index);
    }

    private KTable<String, String> table(JsonNode step, int index) {
        return input(step, index);
    }

    private Aggregation.WindowedTable windowed(JsonNode step) {
        return input(step, 0);
    }
}
