import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.File;
import java.io.PrintWriter;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.connect.connector.ConnectRecord;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.header.ConnectHeaders;
import org.apache.kafka.connect.header.Header;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.storage.Converter;
import org.apache.kafka.connect.storage.HeaderConverter;
import org.apache.kafka.connect.transforms.Transformation;
import org.apache.kafka.connect.transforms.predicates.Predicate;

/**
 * What `klamm connect dry-run --records --converted -o json` does, with Apache Kafka's classes. For each argument CASE, it reads
 * CASE.json and CASE.input, and writes CASE.java. A case has at most the transform `t` and the predicate `p`.
 */
@SuppressWarnings({"rawtypes", "unchecked"})
public final class Reference {
    private static final ObjectMapper JSON = new ObjectMapper();

    private final JsonNode config;
    private final Converter keys;
    private final Converter values;
    private final HeaderConverter headers;
    private final Transformation transform;
    private final Predicate predicate;
    private String stage;

    private Reference(JsonNode config) throws ReflectiveOperationException {
        this.config = config;
        keys = create("key.converter");
        keys.configure(below("key.converter."), true);
        values = create("value.converter");
        values.configure(below("value.converter."), false);
        headers = create("header.converter");
        Map<String, String> headerConfig = below("header.converter.");
        headerConfig.put("converter.type", "header");
        headers.configure(headerConfig);
        transform = create("transforms.t.type");
        if (transform != null) transform.configure(below("transforms.t."));
        predicate = create("predicates.p.type");
        if (predicate != null) predicate.configure(below("predicates.p."));
    }

    public static void main(String[] cases) throws Exception {
        System.out.println(Runtime.version().feature());
        for (String name : cases) {
            Reference reference = new Reference(JSON.readTree(new File(name + ".json")));
            try (PrintWriter out = new PrintWriter(name + ".java", StandardCharsets.UTF_8)) {
                for (String line : Files.readAllLines(Path.of(name + ".input"))) {
                    out.println(reference.result(JSON.readTree(line)));
                }
            }
        }
    }

    private ObjectNode result(JsonNode input) {
        ObjectNode result = JSON.createObjectNode();
        try {
            ConnectRecord record = decode(input);
            stage = "TRANSFORMATION";
            boolean applies = predicate == null || predicate.test(record) != config.path("transforms.t.negate").asBoolean();
            if (transform != null && applies) record = transform.apply(record);
            result.set("after", record == null ? null : encode(record));
        } catch (RuntimeException error) {
            result.putObject("error").put("stage", stage).put("message", error.toString());
        }
        return result;
    }

    private ConnectRecord decode(JsonNode input) {
        String topic = input.get("topic").asText();
        stage = "KEY_CONVERTER";
        SchemaAndValue key = keys.toConnectData(topic, bytes(input.get("key")));
        stage = "VALUE_CONVERTER";
        SchemaAndValue value = values.toConnectData(topic, bytes(input.get("value")));
        stage = "HEADER_CONVERTER";
        ConnectHeaders all = new ConnectHeaders();
        for (JsonNode header : input.get("headers")) {
            String name = header.get("name").asText();
            all.add(name, headers.toConnectHeader(topic, name, bytes(header.get("value"))));
        }
        Long timestamp = input.get("timestamp").isNull() ? null : input.get("timestamp").asLong();
        // The outbox router leaves the partition open, which a sink record does not allow.
        if (config.path("transforms.t.type").asText().endsWith(".EventRouter")) {
            return new SourceRecord(null, null, topic, input.get("partition").asInt(), key.schema(), key.value(), value.schema(),
                    value.value(), timestamp, all);
        }
        return new SinkRecord(topic, input.get("partition").asInt(), key.schema(), key.value(), value.schema(), value.value(),
                input.get("offset").asLong(), timestamp, TimestampType.CREATE_TIME, all);
    }

    private ObjectNode encode(ConnectRecord<?> record) {
        String topic = record.topic();
        ObjectNode out = JSON.createObjectNode().put("topic", topic).put("partition", record.kafkaPartition());
        out.put("timestamp", record.timestamp());
        stage = "HEADER_CONVERTER";
        ArrayNode all = out.putArray("headers");
        for (Header header : record.headers()) {
            byte[] value = headers.fromConnectHeader(topic, header.key(), header.schema(), header.value());
            all.addObject().put("name", header.key()).put("value", text(value));
        }
        stage = "KEY_CONVERTER";
        out.put("key", text(keys.fromConnectData(topic, record.keySchema(), record.key())));
        stage = "VALUE_CONVERTER";
        return out.put("value", text(values.fromConnectData(topic, record.valueSchema(), record.value())));
    }

    private <T> T create(String key) throws ReflectiveOperationException {
        return config.has(key) ? (T) Class.forName(config.get(key).asText()).getConstructor().newInstance() : null;
    }

    private Map<String, String> below(String prefix) {
        Map<String, String> own = new HashMap<>();
        for (Map.Entry<String, JsonNode> entry : config.properties()) {
            if (entry.getKey().startsWith(prefix)) own.put(entry.getKey().substring(prefix.length()), entry.getValue().asText());
        }
        return own;
    }

    private static byte[] bytes(JsonNode text) {
        return text.isNull() ? null : text.asText().getBytes(StandardCharsets.UTF_8);
    }

    private static String text(byte[] bytes) {
        return bytes == null ? null : new String(bytes, StandardCharsets.UTF_8);
    }
}
