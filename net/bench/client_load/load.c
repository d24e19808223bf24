/* The workload of net/bench/clients for librdkafka. rdkafka_performance cannot vary the key.
 *
 *     load produce|consume BOOTSTRAP TOPIC RECORDS SIZE PARTITIONS [KEY=VALUE]...
 */
#include <librdkafka/rdkafka.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { BATCH = 5000, SILENCE_MS = 30000 };
static long delivered;

static void fail(const char *why) {
    fprintf(stderr, "%s\n", why);
    exit(1);
}

static void on_delivery(rd_kafka_t *client, const rd_kafka_message_t *message, void *unused) {
    if (message->err) fail(rd_kafka_err2str(message->err));
    delivered++;
}

static void produce(rd_kafka_t *client, rd_kafka_topic_t *topic, long records, size_t size) {
    char *value = memset(malloc(size), 'e', size);
    for (long number = 0; number < records; number++) {
        uint64_t key = __builtin_bswap64(number);
        while (rd_kafka_produce(topic, RD_KAFKA_PARTITION_UA, RD_KAFKA_MSG_F_COPY, value, size, &key, sizeof key, NULL) != 0) {
            if (rd_kafka_last_error() != RD_KAFKA_RESP_ERR__QUEUE_FULL) fail(rd_kafka_err2str(rd_kafka_last_error()));
            rd_kafka_poll(client, 10);
        }
        if (number % 1000 == 0) rd_kafka_poll(client, 0);
    }
    rd_kafka_flush(client, SILENCE_MS);
    if (delivered != records) fail("not all records were acknowledged");
}

/* With the batch API, which is librdkafka's cheapest. */
static void consume(rd_kafka_t *client, rd_kafka_topic_t *topic, long records, int partitions) {
    static rd_kafka_message_t *messages[BATCH];
    rd_kafka_queue_t *queue = rd_kafka_queue_new(client);
    for (int partition = 0; partition < partitions; partition++)
        if (rd_kafka_consume_start_queue(topic, partition, RD_KAFKA_OFFSET_BEGINNING, queue) != 0) fail("cannot start to consume");
    while (records > 0) {
        ssize_t count = rd_kafka_consume_batch_queue(queue, SILENCE_MS, messages, records < BATCH ? records : BATCH);
        if (count <= 0) fail("not all records arrived");
        for (ssize_t index = 0; index < count; index++) {
            if (messages[index]->err) fail(rd_kafka_message_errstr(messages[index]));
            rd_kafka_message_destroy(messages[index]);
        }
        records -= count;
    }
}

int main(int argc, char **argv) {
    char error[512];
    if (argc < 7) return puts(rd_kafka_version_str()) < 0;
    int produces = strcmp(argv[1], "produce") == 0;
    rd_kafka_conf_t *config = rd_kafka_conf_new();
    rd_kafka_conf_set(config, "bootstrap.servers", argv[2], NULL, 0);
    for (int index = 7; index < argc; index++) {
        char *key = strtok(argv[index], "="), *value = strtok(NULL, "");
        if (rd_kafka_conf_set(config, key, value, error, sizeof error) != RD_KAFKA_CONF_OK) fail(error);
    }
    if (produces) rd_kafka_conf_set_dr_msg_cb(config, on_delivery);
    rd_kafka_t *client = rd_kafka_new(produces ? RD_KAFKA_PRODUCER : RD_KAFKA_CONSUMER, config, error, sizeof error);
    if (!client) fail(error);
    rd_kafka_topic_t *topic = rd_kafka_topic_new(client, argv[3], NULL);
    if (produces) produce(client, topic, atol(argv[4]), atol(argv[5]));
    else consume(client, topic, atol(argv[4]), atoi(argv[6]));
    _Exit(0);
}
