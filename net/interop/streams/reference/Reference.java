import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.Properties;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.TopologyTestDriver;
import org.apache.kafka.streams.state.BuiltInDslStoreSuppliers;
import org.apache.kafka.streams.test.TestRecord;

/**
 * Runs generated cases on TopologyTestDriver: one case for each line of its input, one result for each line of its output.
 * The formats are those of sim/streams/src/cases.
 *
 * <p>Arguments: the state directory, and "memory" or "rocksdb" for the stores of the DSL.
 */
public final class Reference {
    private static final ObjectMapper JSON = new ObjectMapper();

    private Reference() {}

    public static void main(String[] arguments) throws IOException {
        Properties config = new Properties();
        config.put(StreamsConfig.APPLICATION_ID_CONFIG, "app");
        config.put(StreamsConfig.STATE_DIR_CONFIG, arguments[0]);
        config.put(StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0L);
        config.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        config.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        if (arguments[1].equals("memory")) {
            config.put(StreamsConfig.DSL_STORE_SUPPLIERS_CLASS_CONFIG, BuiltInDslStoreSuppliers.InMemoryDslStoreSuppliers.class);
        }
        BufferedReader cases = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = cases.readLine(); line != null; line = cases.readLine()) {
            ObjectNode result = JSON.createObjectNode().put("description", "");
            result.putObject("topics");
            try {
                run(JSON.readTree(line), config, result);
            } catch (RuntimeException error) {
                Throwable cause = error;
                while (cause.getCause() != null) {
                    cause = cause.getCause();
                }
                result.put("error", cause + (cause.getStackTrace().length > 0 ? " at " + cause.getStackTrace()[0] : ""));
            }
            System.out.println(result);
        }
    }

    private static void run(JsonNode testCase, Properties config, ObjectNode result) {
        Topology topology = new Interpreter().build(testCase.get("steps"));
        result.put("description", topology.describe().toString());
        try (TopologyTestDriver driver = new TopologyTestDriver(topology, config, Instant.EPOCH)) {
            int index = 0;
            for (JsonNode input : testCase.get("inputs")) {
                if (input.has("wait")) {
                    driver.advanceWallClockTime(Duration.ofMillis(input.get("wait").asLong()));
                }
                TestRecord<String, String> record =
                    new TestRecord<>(input.get("key").textValue(), input.get("value").textValue(), null, input.get("timestamp").asLong());
                if (input.has("header")) {
                    record.headers().add("h", input.get("header").asText().getBytes(StandardCharsets.UTF_8));
                }
                driver.createInputTopic("in-" + input.get("to"), new StringSerializer(), new StringSerializer()).pipeInput(record);
                drain(driver, index++, result.withObjectProperty("topics"));
            }
        }
    }

    /** Adds the records that the input with this index has caused. */
    private static void drain(TopologyTestDriver driver, int index, ObjectNode topics) {
        ByteArrayDeserializer bytes = new ByteArrayDeserializer();
        for (String topic : driver.producedTopicNames()) {
            for (TestRecord<byte[], byte[]> record : driver.createOutputTopic(topic, bytes, bytes).readRecordsToList()) {
                StringBuilder line = new StringBuilder().append(index).append(": ");
                escape(record.key(), line).append(" = ");
                escape(record.value(), line).append(" @").append(record.timestamp());
                for (Header header : record.headers()) {
                    escape(header.value(), line.append(' ').append(header.key()).append(':'));
                }
                topics.withArrayProperty(topic).add(line.toString());
            }
        }
    }

    private static StringBuilder escape(byte[] bytes, StringBuilder line) {
        if (bytes == null) {
            return line.append("null");
        }
        line.append('\'');
        for (byte b : bytes) {
            if (b > ' ' && b < 0x7f && b != '%') {
                line.append((char) b);
            } else {
                line.append('%').append(Character.forDigit((b >> 4) & 15, 16)).append(Character.forDigit(b & 15, 16));
            }
        }
        return line.append('\'');
    }
}
