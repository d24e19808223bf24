"""What kafka_exporter tells of a cluster, found out as it does: by asking brokers as any client may.

Its definitions are taken from its pages; nothing here knows how Klamm counts.
"""

from confluent_kafka import ConsumerGroupTopicPartitions, TopicPartition
from confluent_kafka.admin import AdminClient, OffsetSpec

SECONDS_MAX = 20


def escaped(text):
    """As the text format has it between quotes."""
    return text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")


def series(bootstrap):
    """{name with labels: value} of brokers, topics and groups."""
    admin = AdminClient({"bootstrap.servers": bootstrap})
    cluster = admin.list_topics(timeout=SECONDS_MAX)
    found = {"kafka_brokers": len(cluster.brokers)}
    for broker in cluster.brokers.values():
        found[f'kafka_broker_info{{id="{broker.id}",address="{broker.host}:{broker.port}"}}'] = 1
    ends, starts = {}, {}
    for topic in cluster.topics.values():
        found[f'kafka_topic_partitions{{topic="{topic.topic}"}}'] = len(topic.partitions)
        for partition in topic.partitions.values():
            labels = f'{{topic="{topic.topic}",partition="{partition.id}"}}'
            is_whole = len(partition.isrs) == len(partition.replicas)
            for name, value in {
                "leader": partition.leader, "replicas": len(partition.replicas), "in_sync_replica": len(partition.isrs),
                "leader_is_preferred": int(partition.leader == partition.replicas[0]), "under_replicated_partition": int(not is_whole),
            }.items():
                found[f"kafka_topic_partition_{name}{labels}"] = value
    every = [TopicPartition(topic.topic, partition) for topic in cluster.topics.values() for partition in topic.partitions]
    for name, spec in (("current_offset", OffsetSpec.latest()), ("oldest_offset", OffsetSpec.earliest())):
        for place, answer in admin.list_offsets({place: spec for place in every}).items():
            offset = answer.result(SECONDS_MAX).offset
            found[f'kafka_topic_partition_{name}{{topic="{place.topic}",partition="{place.partition}"}}'] = offset
            (ends if name == "current_offset" else starts)[place.topic, place.partition] = offset
    groups = [group.group_id for group in admin.list_consumer_groups().result(SECONDS_MAX).valid]
    for group, answer in (admin.describe_consumer_groups(groups) if groups else {}).items():
        found[f'kafka_consumergroup_members{{consumergroup="{escaped(group)}"}}'] = len(answer.result(SECONDS_MAX).members)
    for group in groups:
        request = admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)])
        sums = {}
        committed = {(place.topic, place.partition): place.offset for place in request[group].result(SECONDS_MAX).topic_partitions}
        topics = {topic for topic, _ in committed}
        for (topic, partition), end in ends.items():
            if topic not in topics:
                continue
            # Klamm counts a partition without a committed offset from its log start offset.
            offset = committed.get((topic, partition), -1)
            lag = end - (starts[topic, partition] if offset < 0 else offset)
            labels = f'consumergroup="{escaped(group)}",topic="{topic}"'
            found[f'kafka_consumergroup_current_offset{{{labels},partition="{partition}"}}'] = offset
            found[f'kafka_consumergroup_lag{{{labels},partition="{partition}"}}'] = lag
            before = sums.get(labels, (0, 0))
            sums[labels] = (before[0] + offset, before[1] + lag)
        for labels, (offsets, lags) in sums.items():
            found[f"kafka_consumergroup_current_offset_sum{{{labels}}}"] = offsets
            found[f"kafka_consumergroup_lag_sum{{{labels}}}"] = lags
    return found
