import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Measures the time from sending a record until a waiting consumer has it, one record at a time. The clients have their default settings
 * and linger.ms=0. Kafka's own EndToEndLatency prints its percentiles in whole milliseconds, which is too coarse on loopback.
 *
 * <p>Arguments: bootstrap servers, topic, number of records, record size.
 */
public final class EndToEnd {
    /** The first records wait for connections and metadata, and are not counted. */
    private static final int SKIPPED = 100;

    public static void main(String[] arguments) throws Exception {
        String servers = arguments[0];
        TopicPartition partition = new TopicPartition(arguments[1], 0);
        long[] nanoseconds = new long[Integer.parseInt(arguments[2])];
        byte[] value = new byte[Integer.parseInt(arguments[3])];
        Map<String, Object> producing = Map.of("bootstrap.servers", servers, "linger.ms", "0");
        Map<String, Object> consuming = Map.of("bootstrap.servers", servers);
        try (var producer = new KafkaProducer<>(producing, new ByteArraySerializer(), new ByteArraySerializer());
             var consumer = new KafkaConsumer<>(consuming, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(List.of(partition));
            consumer.seekToEnd(List.of(partition));
            consumer.position(partition); // seeking is lazy
            for (int i = -SKIPPED; i < nanoseconds.length; i++) {
                long started = System.nanoTime();
                Future<RecordMetadata> sent = producer.send(new ProducerRecord<>(partition.topic(), 0, null, value));
                var received = consumer.poll(Duration.ofSeconds(30));
                long elapsed = System.nanoTime() - started;
                long offset = sent.get().offset();
                if (received.count() != 1 || received.iterator().next().offset() != offset) {
                    throw new IllegalStateException("expected the record at offset " + offset + ", received " + received.count() + " records");
                }
                if (i >= 0) {
                    nanoseconds[i] = elapsed;
                }
            }
        }
        Arrays.sort(nanoseconds);
        int count = nanoseconds.length;
        System.out.println("p50 " + nanoseconds[count / 2] + " ns, p99 " + nanoseconds[(int) (count * 0.99)] + " ns, p99.9 "
            + nanoseconds[(int) (count * 0.999)] + " ns");
    }
}
