//! Topics with serdes, for tests.

use bytes::Bytes;

use super::{BytesRecord, TopologyTestDriver};
use crate::error::{Error, Result};
use crate::record::{Data, Record};
use crate::serdes::{Serde, SerdeContext};

/// An input or output topic of a [`TopologyTestDriver`], with its serdes.
#[derive(Clone, Debug)]
pub struct TestTopic<K, V> {
    name: String,
    key: Serde<K>,
    value: Serde<V>,
}

impl<K: Data, V: Data> TestTopic<K, V> {
    /// A topic. An internal one has the application id as a prefix.
    pub fn new(name: &str, key: Serde<K>, value: Serde<V>) -> Self {
        Self { name: name.to_owned(), key, value }
    }

    /// Processes a record with a key and a value.
    pub fn pipe(
        &self,
        driver: &mut TopologyTestDriver,
        key: impl Into<K>,
        value: impl Into<V>,
        timestamp: i64,
    ) -> Result<()> {
        self.pipe_record(driver, Record::new(Some(key.into()), Some(value.into()), timestamp))
    }

    /// Processes any record.
    pub fn pipe_record(&self, driver: &mut TopologyTestDriver, record: Record<K, V>) -> Result<()> {
        let cx = SerdeContext::key(&self.name, &*driver.host.config.resources);
        let key = record.key.as_ref().map(|key| self.key.to_bytes(&cx, key)).transpose()?;
        let cx = SerdeContext { is_key: false, ..cx };
        let value = record.value.as_ref().map(|value| self.value.to_bytes(&cx, value)).transpose()?;
        driver
            .pipe_bytes(&self.name, record.with_key(key.map(Bytes::from)).with_value(value.map(Bytes::from)))
    }

    /// Removes and returns the records that the topology has written.
    pub fn read(&self, driver: &mut TopologyTestDriver) -> Result<Vec<Record<K, V>>> {
        let records = driver.read_bytes(&self.name);
        records.into_iter().map(|record| self.decode(driver, record)).collect()
    }

    /// Like [`Self::read`], with only the keys and values. Records that lack either are an error.
    pub fn read_key_values(&self, driver: &mut TopologyTestDriver) -> Result<Vec<(K, V)>> {
        let null = || Error::new(format_args!("a record of {} has a null key or value; use read", self.name));
        self.read(driver)?.into_iter().map(|record| record.key.zip(record.value).ok_or_else(null)).collect()
    }

    fn decode(&self, driver: &TopologyTestDriver, record: BytesRecord) -> Result<Record<K, V>> {
        let cx = SerdeContext {
            headers: &record.headers,
            ..SerdeContext::key(&self.name, &*driver.host.config.resources)
        };
        let key = record.key.as_ref().map(|key| self.key.deserialize(&cx, key)).transpose()?;
        let cx = SerdeContext { is_key: false, ..cx };
        let value = record.value.as_ref().map(|value| self.value.deserialize(&cx, value)).transpose()?;
        Ok(record.with_key(key).with_value(value))
    }
}
