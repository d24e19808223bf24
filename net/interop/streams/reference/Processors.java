import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.apache.kafka.common.header.internals.RecordHeaders;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.kstream.internals.SessionWindow;
import org.apache.kafka.streams.processor.PunctuationType;
import org.apache.kafka.streams.processor.api.ContextualFixedKeyProcessor;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.FixedKeyRecord;
import org.apache.kafka.streams.processor.api.ProcessorContext;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueIterator;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.SessionStore;
import org.apache.kafka.streams.state.StoreBuilder;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.VersionedKeyValueStore;
import org.apache.kafka.streams.state.VersionedRecord;
import org.apache.kafka.streams.state.WindowStore;

/** A processor with the store of one step. sim/streams/src/cases/processors.rs has the same. */
final class Processors extends ContextualProcessor<String, String, String, String> {
    private static final Duration RETENTION = Duration.ofMillis(40);
    private static final Duration INTERVAL = Duration.ofMillis(10);

    private final String kind;
    private final Functions f;

    private Processors(String kind, Functions f) {
        this.kind = kind;
        this.f = f;
    }

    static KStream<String, String> process(StreamsBuilder builder, KStream<String, String> stream, String kind, Functions f) {
        builder.addStateStore(store(kind, "store-" + f.id()));
        return stream.process(() -> new Processors(kind, f), "store-" + f.id());
    }

    /** Appends the stream time to each value. */
    static KStream<String, String> processValues(KStream<String, String> stream, Functions f) {
        return stream.processValues(() -> new ContextualFixedKeyProcessor<String, String, String>() {
            @Override
            public void process(FixedKeyRecord<String, String> record) {
                String time = "" + context().currentStreamTimeMs();
                context().forward(record.withValue(f.combine(record.value(), '~', time)));
            }
        });
    }

    private static StoreBuilder<?> store(String kind, String name) {
        Serde<String> text = Serdes.String();
        return switch (kind) {
            case "window_store" -> Stores.windowStoreBuilder(Stores.inMemoryWindowStore(name, RETENTION, INTERVAL, false), text, text);
            case "session_store" -> Stores.sessionStoreBuilder(Stores.inMemorySessionStore(name, RETENTION), text, text);
            case "versioned_store" -> Stores.versionedKeyValueStoreBuilder(Stores.persistentVersionedKeyValueStore(name, RETENTION), text, text);
            default -> Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore(name), text, text);
        };
    }

    @Override
    public void init(ProcessorContext<String, String> context) {
        super.init(context);
        if (kind.endsWith("punctuation")) {
            context.schedule(INTERVAL, kind.startsWith("stream") ? PunctuationType.STREAM_TIME : PunctuationType.WALL_CLOCK_TIME, this::punctuate);
        }
    }

    @Override
    public void process(Record<String, String> record) {
        if (record.key() == null) {
            context().forward(record);
            return;
        }
        String name = "store-" + f.id();
        String value = switch (kind) {
            case "window_store" -> update(context().<WindowStore<String, String>>getStateStore(name), record);
            case "session_store" -> update(context().<SessionStore<String, String>>getStateStore(name), record);
            case "versioned_store" -> update(context().<VersionedKeyValueStore<String, String>>getStateStore(name), record);
            default -> update(context().<KeyValueStore<String, String>>getStateStore(name), record);
        };
        // A copy, because other children of the parent share the headers.
        RecordHeaders headers = new RecordHeaders(record.headers().toArray());
        headers.add("p", ("" + f.id()).getBytes(StandardCharsets.UTF_8));
        context().forward(record.withValue(f.clip(value)).withHeaders(headers));
    }

    private String update(KeyValueStore<String, String> store, Record<String, String> record) {
        if (record.value() == null) {
            return "" + store.delete(record.key());
        }
        store.put(record.key(), f.combine(store.get(record.key()), '+', record.value()));
        return String.join(";", list(store.range("ab", "c"), (key, value) -> key + "=" + value));
    }

    private String update(WindowStore<String, String> store, Record<String, String> record) {
        long time = record.timestamp();
        store.put(record.key(), record.value(), time - time % 10);
        return String.join(";", list(store.fetch(record.key(), Math.max(0, time - 25), time), (start, value) -> start + "=" + value));
    }

    private String update(SessionStore<String, String> store, Record<String, String> record) {
        long time = record.timestamp();
        store.put(new Windowed<>(record.key(), new SessionWindow(time, time + 3)), record.value());
        List<String> sessions = list(store.findSessions(record.key(), Math.max(0, time - 5), time + 5), (key, value) -> key.window().start() + "=" + value);
        return String.join(";", sessions);
    }

    private String update(VersionedKeyValueStore<String, String> store, Record<String, String> record) {
        Function<VersionedRecord<String>, String> text = version -> version == null ? "null" : version.timestamp() + "=" + version.value();
        store.put(record.key(), record.value(), record.timestamp());
        return text.apply(store.get(record.key(), Math.max(0, record.timestamp() - 7))) + ";" + text.apply(store.get(record.key()));
    }

    /** Forwards and deletes every entry. */
    private void punctuate(long time) {
        KeyValueStore<String, String> store = context().getStateStore("store-" + f.id());
        for (KeyValue<String, String> entry : list(store.all(), KeyValue::pair)) {
            store.delete(entry.key);
            context().forward(new Record<>(entry.key, entry.value, time));
        }
    }

    private static <K, T> List<T> list(KeyValueIterator<K, String> entries, BiFunction<K, String, T> convert) {
        List<T> list = new ArrayList<>();
        try (entries) {
            entries.forEachRemaining(entry -> list.add(convert.apply(entry.key, entry.value)));
        }
        return list;
    }
}
