//! A source connector in Rust. It counts to ten, and continues from its stored offset after a restart.

use std::sync::Arc;

use klamm_connect_api::{
    Catalog, Config, ConfigDef, ConfigKey, ConfigType, Connector, ConnectorClass, ConnectorType, Cx, Data,
    Error, Kind, Machine, Position, Record, Schema, SourceRecord, SourceTask, Task, TaskContext, Value,
};
use klamm_connect_builtin::Fixed;

#[derive(Debug)]
struct Counter;

impl ConnectorClass for Counter {
    fn name(&self) -> &str {
        "com.example.CounterConnector"
    }

    fn task_class(&self) -> &str {
        "com.example.CounterTask"
    }

    fn connector_type(&self) -> ConnectorType {
        ConnectorType::Source
    }

    fn definition(&self) -> ConfigDef {
        ConfigDef::default().key(ConfigKey::new("topic", ConfigType::String, "The topic.").required())
    }

    fn supports_exactly_once(&self, _: &Config) -> bool {
        true
    }

    fn connector(
        &self,
        _: &mut Cx<'_>,
        config: &Config,
        _tasks_max: u32,
    ) -> Result<Box<dyn Connector>, Error> {
        Ok(Fixed::copies(config, 1))
    }

    fn task(&self, _: &mut Cx<'_>, context: TaskContext) -> Result<Task, Error> {
        let topic = self.definition().parse(&context.config)?.text("topic").unwrap_or_default().to_owned();
        let partition = Arc::new(vec![("counter".into(), "main".into())]);
        let last = context.offsets.get(&partition).and_then(|offset| offset.first()?.1.as_i64());
        Ok(Task::Source(Box::new(CounterTask { topic, partition, last: last.unwrap_or(0) })))
    }
}

#[derive(Clone, Debug)]
struct CounterTask {
    topic: String,
    partition: Arc<Position>,
    last: i64,
}

impl Machine for CounterTask {}

impl SourceTask for CounterTask {
    fn poll(&mut self, _: &mut Cx<'_>, into: &mut Vec<SourceRecord>) -> Result<(), Error> {
        while self.last < 10 {
            self.last += 1;
            let value = Data::new(Schema::new(Kind::Int64), Value::Int64(self.last));
            let record = Record::new(self.topic.as_str().into(), Data::default(), value);
            into.push(SourceRecord::new(
                record,
                self.partition.clone(),
                vec![("last".into(), self.last.into())],
            ));
        }
        Ok(())
    }
}

/// A worker finds its connectors in a catalog.
fn main() -> Result<(), Error> {
    let mut catalog = Catalog::default();
    klamm_connect_builtin::classes(&Config::new())?.into_iter().for_each(|class| catalog.add(class));
    catalog.add(Arc::new(Counter));
    catalog.classes().iter().for_each(|class| println!("{}", class.name()));
    Ok(())
}
