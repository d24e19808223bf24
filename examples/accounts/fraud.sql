SET 'auto.offset.reset' = 'earliest';
-- This also makes the query skip aborted transactions.
SET 'processing.guarantee' = 'exactly_once_v2';

-- The value's columns come from the registry. The query keeps running when the schema gets another field.
CREATE STREAM account_events (account STRING KEY)
  WITH (KAFKA_TOPIC = 'account-events', VALUE_FORMAT = 'AVRO', TIMESTAMP = 'booked_at');

CREATE TABLE suspicious AS
  SELECT account, COUNT(*) AS withdrawals, SUM(-amount) AS total
  FROM account_events
  WINDOW TUMBLING (SIZE 10 MINUTES)
  WHERE amount < 0
  GROUP BY account
  HAVING COUNT(*) >= 3;
