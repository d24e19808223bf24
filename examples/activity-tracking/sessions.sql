SET 'auto.offset.reset' = 'earliest';
SET 'processing.guarantee' = 'exactly_once_v2';

CREATE STREAM page_views (visitor STRING KEY, page STRING, viewed_at BIGINT)
  WITH (KAFKA_TOPIC = 'page-views', PARTITIONS = 1, FORMAT = 'JSON', TIMESTAMP = 'viewed_at');

-- A session ends after 30 minutes without a page view, and is written once, when it has ended.
CREATE TABLE sessions WITH (KAFKA_TOPIC = 'sessions', VALUE_FORMAT = 'AVRO') AS
  SELECT visitor,
         AS_VALUE(visitor) AS visitor_id,
         FORMAT_TIMESTAMP(FROM_UNIXTIME(WINDOWSTART), 'HH:mm') AS started,
         (WINDOWEND - WINDOWSTART) / 60000 AS duration_minutes,
         COUNT(*) AS page_count,
         LATEST_BY_OFFSET(page) AS exit_page
  FROM page_views
  WINDOW SESSION (30 MINUTES)
  GROUP BY visitor
  EMIT FINAL;
