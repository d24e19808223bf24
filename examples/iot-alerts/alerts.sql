SET 'auto.offset.reset' = 'earliest';

CREATE STREAM readings (sensor STRING KEY, celsius DOUBLE, measured_at BIGINT)
  WITH (KAFKA_TOPIC = 'readings', PARTITIONS = 1, VALUE_FORMAT = 'JSON', TIMESTAMP = 'measured_at');

-- A minute is final 20 seconds after its end, by the time of the readings.
CREATE TABLE per_minute WITH (KAFKA_TOPIC = 'per-minute') AS
  SELECT sensor, COUNT(*) AS samples, AVG(celsius) AS average, MAX(celsius) AS peak
  FROM readings
  WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 20 SECONDS)
  GROUP BY sensor
  EMIT FINAL;

-- Each final row is an event, so the same topic can be read as a stream.
CREATE STREAM finished_minutes (sensor STRING KEY, samples BIGINT, average DOUBLE, peak DOUBLE)
  WITH (KAFKA_TOPIC = 'per-minute', VALUE_FORMAT = 'JSON', WINDOW_TYPE = 'TUMBLING', WINDOW_SIZE = '1 MINUTE');

-- A single spike raises no alert.
CREATE STREAM alerts WITH (KAFKA_TOPIC = 'alerts') AS
  SELECT sensor, AS_VALUE(sensor) AS source, FORMAT_TIMESTAMP(FROM_UNIXTIME(WINDOWSTART), 'HH:mm') AS started, samples, average
  FROM finished_minutes
  WHERE average > 80;
