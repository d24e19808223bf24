import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Takes jobs from a share group until it is stopped. Usage: Worker BOOTSTRAP NAME [JOB-AT-WHICH-IT-CRASHES]. */
public final class Worker {
    public static void main(String[] arguments) throws Exception {
        String bootstrap = arguments[0];
        String name = arguments[1];
        String fatalJob = arguments.length > 2 ? arguments[2] : null;
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", bootstrap,
            "group.id", "workers",
            "share.acknowledgement.mode", "explicit",
            // One job at a time, so that a slow worker does not hold jobs that another could do.
            "share.acquire.mode", "record_limit",
            "max.poll.records", 1);

        try (var jobs = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
             var results = new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap), new StringSerializer(), new StringSerializer())) {
            jobs.subscribe(List.of("jobs"));
            while (true) {
                for (ConsumerRecord<String, String> job : jobs.poll(Duration.ofSeconds(1))) {
                    System.out.printf("%s: job %s, delivery %d%n", name, job.value(), job.deliveryCount().orElseThrow());
                    if (job.value().equals(fatalJob)) {
                        Runtime.getRuntime().halt(1);
                    }
                    if (!job.value().matches("[0-9]+")) {
                        // Another attempt would not help. RELEASE would ask for one.
                        jobs.acknowledge(job, AcknowledgeType.REJECT);
                        continue;
                    }
                    Thread.sleep(100); // The work.
                    // The job is accepted only after its result is stored.
                    results.send(new ProducerRecord<>("finished", job.value())).get();
                    jobs.acknowledge(job, AcknowledgeType.ACCEPT);
                }
                jobs.commitSync();
            }
        }
    }
}
