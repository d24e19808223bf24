import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.kstream.CogroupedKStream;
import org.apache.kafka.streams.kstream.EmitStrategy;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.KGroupedStream;
import org.apache.kafka.streams.kstream.KGroupedTable;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.SessionWindowedKStream;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.SlidingWindows;
import org.apache.kafka.streams.kstream.TimeWindowedCogroupedKStream;
import org.apache.kafka.streams.kstream.TimeWindowedKStream;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.kstream.WindowedSerdes;
import org.apache.kafka.streams.processor.StateStore;

/** The aggregation of one step. sim/streams/src/cases/aggregation.rs has the same. */
record Aggregation(JsonNode step, Functions f) {
    /** Longer than any input. With the default, Kafka Streams can expire a window before it has emitted its final result. */
    private static final Duration LONG_RETENTION = Duration.ofHours(1);

    record WindowedTable(KTable<Windowed<String>, String> table, Serde<Windowed<String>> keys) {
        WindowedTable with(KTable<Windowed<String>, String> other) {
            return new WindowedTable(other, keys);
        }
    }

    KTable<String, String> of(KTable<String, String> table) {
        KGroupedTable<String, String> grouped = table.groupBy((k, v) -> KeyValue.pair(f.key(k, v), v));
        return switch (function()) {
            case "count" -> stored() ? text(grouped.count(Interpreter.store(step))) : text(grouped.count());
            case "reduce" ->
                stored() ? grouped.reduce(this::reduce, (sum, v) -> subtract(null, v, sum), Interpreter.store(step)) : grouped.reduce(this::reduce, (sum, v) -> subtract(null, v, sum));
            default ->
                stored() ? grouped.aggregate(() -> "0", this::add, this::subtract, Interpreter.store(step)) : grouped.aggregate(() -> "0", this::add, this::subtract);
        };
    }

    Object of(List<KStream<String, String>> streams) {
        List<KGroupedStream<String, String>> grouped = IntStream.range(0, streams.size()).mapToObj(at -> group(streams.get(at), at)).toList();
        if (!step.hasNonNull("window")) {
            return unwindowed(grouped);
        }
        if (window().equals("session")) {
            return new WindowedTable(sessions(grouped), WindowedSerdes.sessionWindowedSerdeFrom(String.class));
        }
        return new WindowedTable(timeWindows(grouped), WindowedSerdes.timeWindowedSerdeFrom(String.class, duration("size").toMillis()));
    }

    /** The repartition topics of a cogroup need names, and `suppress` needs a key serde that is not the default. */
    private KGroupedStream<String, String> group(KStream<String, String> stream, int index) {
        Grouped<String, String> options = Grouped.with(function().equals("cogroup") ? "group-" + f.id() + "-" + index : null, Serdes.String(), null);
        return step.get("regroup").asBoolean() ? stream.groupBy(f::keyOrNull, options) : stream.groupByKey(options);
    }

    private KTable<String, String> unwindowed(List<KGroupedStream<String, String>> grouped) {
        return switch (function()) {
            case "count" -> stored() ? text(grouped.get(0).count(Interpreter.store(step))) : text(grouped.get(0).count());
            case "reduce" -> stored() ? grouped.get(0).reduce(this::reduce, Interpreter.store(step)) : grouped.get(0).reduce(this::reduce);
            case "cogroup" -> stored() ? cogroup(grouped).aggregate(() -> "0", Interpreter.store(step)) : cogroup(grouped).aggregate(() -> "0");
            default ->
                stored() ? grouped.get(0).aggregate(() -> "0", this::addOrDelete, Interpreter.store(step)) : grouped.get(0).aggregate(() -> "0", this::addOrDelete);
        };
    }

    private KTable<Windowed<String>, String> timeWindows(List<KGroupedStream<String, String>> grouped) {
        boolean isSliding = window().equals("sliding");
        SlidingWindows sliding = SlidingWindows.ofTimeDifferenceAndGrace(duration("size"), duration("grace"));
        TimeWindows fixed = TimeWindows.ofSizeAndGrace(duration("size"), duration("grace")).advanceBy(duration(window().equals("hopping") ? "advance" : "size"));
        if (function().equals("cogroup")) {
            TimeWindowedCogroupedKStream<String, String> all = isSliding ? cogroup(grouped).windowedBy(sliding) : cogroup(grouped).windowedBy(fixed);
            return all.aggregate(() -> "0", store());
        }
        TimeWindowedKStream<String, String> windowed = (isSliding ? grouped.get(0).windowedBy(sliding) : grouped.get(0).windowedBy(fixed)).emitStrategy(emit());
        return switch (function()) {
            case "count" -> stored() ? text(windowed.count(store())) : text(windowed.count());
            case "reduce" -> stored() ? windowed.reduce(this::reduce, store()) : windowed.reduce(this::reduce);
            default -> stored() ? windowed.aggregate(() -> "0", this::add, store()) : windowed.aggregate(() -> "0", this::add);
        };
    }

    private KTable<Windowed<String>, String> sessions(List<KGroupedStream<String, String>> grouped) {
        SessionWindows windows = SessionWindows.ofInactivityGapAndGrace(duration("size"), duration("grace"));
        if (function().equals("cogroup")) {
            return cogroup(grouped).windowedBy(windows).aggregate(() -> "0", this::merge, store());
        }
        SessionWindowedKStream<String, String> windowed = grouped.get(0).windowedBy(windows).emitStrategy(emit());
        return switch (function()) {
            case "count" -> stored() ? text(windowed.count(store())) : text(windowed.count());
            case "reduce" -> stored() ? windowed.reduce(this::reduce, store()) : windowed.reduce(this::reduce);
            default -> stored() ? windowed.aggregate(() -> "0", this::add, this::merge, store()) : windowed.aggregate(() -> "0", this::add, this::merge);
        };
    }

    private CogroupedKStream<String, String> cogroup(List<KGroupedStream<String, String>> grouped) {
        return grouped.get(0).<String>cogroup(this::add).cogroup(grouped.get(1), this::subtract);
    }

    private <V, S extends StateStore> Materialized<String, V, S> store() {
        Materialized<String, V, S> store = step.get("store").asText().equals("named") ? Materialized.as("store-" + f.id()) : Materialized.with(null, null);
        store.withKeySerde(Serdes.String());
        return step.get("emit_final").asBoolean() ? store.withRetention(LONG_RETENTION) : store;
    }

    private EmitStrategy emit() {
        return step.get("emit_final").asBoolean() ? EmitStrategy.onWindowClose() : EmitStrategy.onWindowUpdate();
    }

    private static <K> KTable<K, String> text(KTable<K, Long> counts) {
        return counts.mapValues(count -> count.toString());
    }

    /** Windowed aggregations pass null values to their functions. In Klamm such a record leaves the aggregate as it is. */
    private String combine(String sum, char sign, String value) {
        return value == null ? sum : f.combine(sum, sign, value);
    }

    private String reduce(String sum, String value) {
        return combine(sum, '+', value);
    }

    private String add(String key, String value, String sum) {
        return combine(sum, '+', value);
    }

    private String addOrDelete(String key, String value, String sum) {
        return f.combineOrNull(sum, '+', value);
    }

    private String subtract(String key, String value, String sum) {
        return combine(sum, '-', value);
    }

    private boolean stored() {
        return step.hasNonNull("store");
    }

    private String merge(String key, String left, String right) {
        return f.combine(left, '&', right);
    }

    private String function() {
        return step.get("function").asText();
    }

    private String window() {
        return step.get("window").get("type").asText();
    }

    private Duration duration(String field) {
        return Interpreter.duration(step.get("window"), field);
    }
}
