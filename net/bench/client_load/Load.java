import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.Properties;
import java.util.Scanner;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The workload of net/bench/clients for the Java client. One JVM runs all cases, so that they are measured after JIT compilation.
 *
 * <p>Reads lines with the arguments of load.c, and prints the CPU seconds of the process for each.
 */
public final class Load {
    private Load() {}

    public static void main(String[] arguments) {
        var system = ManagementFactory.getPlatformMXBean(com.sun.management.OperatingSystemMXBean.class);
        for (var lines = new Scanner(System.in); lines.hasNextLine();) {
            String[] words = lines.nextLine().split(" ");
            var config = new Properties();
            config.put("bootstrap.servers", words[1]);
            Arrays.stream(words).skip(6).map(pair -> pair.split("=")).forEach(pair -> config.put(pair[0], pair[1]));
            long before = system.getProcessCpuTime();
            if (words[0].equals("produce")) {
                produce(config, words[2], Long.parseLong(words[3]), Integer.parseInt(words[4]));
            } else {
                consume(config, words[2], Long.parseLong(words[3]), Integer.parseInt(words[5]));
            }
            System.out.println((system.getProcessCpuTime() - before) / 1e9);
        }
    }

    private static void produce(Properties config, String topic, long records, int size) {
        byte[] value = new byte[size];
        var delivered = new AtomicLong();
        try (var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
            for (long number = 0; number < records; number++) {
                var record = new ProducerRecord<>(topic, ByteBuffer.allocate(8).putLong(number).array(), value);
                producer.send(record, (written, error) -> delivered.addAndGet(error == null ? 1 : 0));
            }
        }
        if (delivered.get() != records) {
            throw new IllegalStateException("not all records were acknowledged");
        }
    }

    private static void consume(Properties config, String topic, long records, int partitions) {
        try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            var all = IntStream.range(0, partitions).mapToObj(partition -> new TopicPartition(topic, partition)).toList();
            consumer.assign(all);
            consumer.seekToBeginning(all);
            for (long left = records; left > 0;) {
                int count = consumer.poll(Duration.ofSeconds(30)).count();
                if (count == 0) {
                    throw new IllegalStateException("not all records arrived");
                }
                left -= count;
            }
        }
    }
}
