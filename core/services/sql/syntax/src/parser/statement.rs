//! The choice of the statement, and the statements that inspect and administer.

use super::cursor::{Parsed, Parser};
use crate::ast::{
    AssertSchema, AssertTopic, ConnectorKind, Name, Print, QueryTarget, Show, SourceKind, Statement,
};
use crate::error::SqlError;

impl Parser<'_> {
    pub(super) fn statement(&mut self) -> Parsed<Statement> {
        type Rule<'a> = fn(&mut Parser<'a>) -> Parsed<Statement>;
        let rules: [(&str, Rule<'_>); 18] = [
            ("CREATE", Self::create),
            ("INSERT", Self::insert),
            ("DROP", Self::drop),
            ("ALTER", Self::alter),
            ("SHOW", |parser| parser.show().map(Statement::Show)),
            ("LIST", |parser| parser.show().map(Statement::Show)),
            ("DESCRIBE", Self::describe),
            ("EXPLAIN", Self::explain),
            ("PRINT", Self::print),
            ("TERMINATE", |parser| parser.query_target().map(Statement::Terminate)),
            ("PAUSE", |parser| parser.query_target().map(Statement::Pause)),
            ("RESUME", |parser| parser.query_target().map(Statement::Resume)),
            ("SET", |parser| parser.setting().map(|(name, value)| Statement::Set { name, value })),
            ("UNSET", |parser| parser.string().map(|name| Statement::Unset { name })),
            ("DEFINE", Self::define),
            ("UNDEFINE", |parser| parser.variable_name().map(|name| Statement::Undefine { name })),
            ("ASSERT", Self::assert),
            ("RUN", |parser| {
                parser.expect("SCRIPT").and_then(|()| parser.string()).map(Statement::RunScript)
            }),
        ];
        match rules.into_iter().find(|(word, _)| self.eat(word)) {
            Some((_, rule)) => rule(self),
            None => self.query().map(Statement::Query),
        }
    }

    /// `'name' = 'value'`.
    pub(super) fn setting(&mut self) -> Parsed<(String, String)> {
        let name = self.string()?;
        self.expect("=")?;
        Ok((name, self.string()?))
    }

    fn define(&mut self) -> Parsed<Statement> {
        let name = self.variable_name()?;
        self.expect("=")?;
        Ok(Statement::Define { name, value: self.string()? })
    }

    fn variable_name(&mut self) -> Parsed<String> {
        if !self.peek().text.starts_with(|it: char| it.is_ascii_alphabetic() || it == '_') {
            return Err(self.missing("a variable name"));
        }
        Ok(self.advance().text.to_owned())
    }

    fn show(&mut self) -> Parsed<Show> {
        if let Some(kind) = self.sources() {
            return Ok(Show::Sources { kind, extended: self.eat("EXTENDED") });
        }
        let all = self.phrase("ALL TOPICS")?;
        if all || self.eat("TOPICS") {
            return Ok(Show::Topics { all, extended: self.eat("EXTENDED") });
        }
        if self.eat("QUERIES") {
            return Ok(Show::Queries { extended: self.eat("EXTENDED") });
        }
        let subjects = [
            ("FUNCTIONS", Show::Functions),
            ("TYPES", Show::Types),
            ("PROPERTIES", Show::Properties),
            ("VARIABLES", Show::Variables),
            ("CONNECTORS", Show::Connectors(None)),
            ("SOURCE CONNECTORS", Show::Connectors(Some(ConnectorKind::Source))),
            ("SINK CONNECTORS", Show::Connectors(Some(ConnectorKind::Sink))),
            ("CONNECTOR PLUGINS", Show::ConnectorPlugins),
        ];
        let subject = subjects.into_iter().find(|(words, _)| self.eat(words));
        subject.map(|(_, show)| show).ok_or_else(|| self.unexpected())
    }

    fn sources(&mut self) -> Option<SourceKind> {
        if self.eat("STREAMS") {
            Some(SourceKind::Stream)
        } else {
            self.eat("TABLES").then_some(SourceKind::Table)
        }
    }

    fn describe(&mut self) -> Parsed<Statement> {
        if let Some(kind) = self.sources() {
            return Ok(Statement::DescribeAll { kind, extended: self.eat("EXTENDED") });
        }
        if self.is_name_at(1) && self.eat("FUNCTION") {
            let name = self.name()?;
            return Ok(Statement::DescribeFunction(Name { text: name.text.to_ascii_uppercase(), ..name }));
        }
        if self.eat("CONNECTOR") {
            return self.name().map(Statement::DescribeConnector);
        }
        if self.at("EXTENDED") {
            return Err(self.missing("a name").with_hint("Write EXTENDED after the name."));
        }
        Ok(Statement::Describe { name: self.source_name()?, extended: self.eat("EXTENDED") })
    }

    fn explain(&mut self) -> Parsed<Statement> {
        if self.is_name_at(0) && (self.peek_at(1).is(";") || self.peek_at(1).text.is_empty()) {
            return self.name().map(Statement::ExplainQuery);
        }
        if self.at("EXPLAIN") {
            return Err(SqlError::at(self.peek().span(), "EXPLAIN cannot be explained"));
        }
        Ok(Statement::Explain(Box::new(self.statement()?)))
    }

    fn print(&mut self) -> Parsed<Statement> {
        let topic = self.name_as_written()?;
        let from_beginning = self.phrase("FROM BEGINNING")?;
        let mut interval = self.interval()?;
        let limit = self.clause("LIMIT", Self::count)?;
        if interval.is_none() {
            interval = self.interval()?;
        }
        Ok(Statement::Print(Print { topic, from_beginning, interval, limit }))
    }

    fn interval(&mut self) -> Parsed<Option<u32>> {
        if !(self.eat("INTERVAL") || self.eat("SAMPLE")) {
            return Ok(None);
        }
        let span = self.peek().span();
        match self.count()? {
            0 => Err(SqlError::at(span, "INTERVAL must be at least 1")),
            interval => Ok(Some(interval)),
        }
    }

    fn query_target(&mut self) -> Parsed<QueryTarget> {
        if self.eat("ALL") { Ok(QueryTarget::All) } else { self.name().map(QueryTarget::Id) }
    }

    fn assert(&mut self) -> Parsed<Statement> {
        let exists = !self.phrase("NOT EXISTS")?;
        if self.eat("TOPIC") {
            let (topic, properties) = (self.name_as_written()?, self.with_properties()?);
            let timeout = self.clause("TIMEOUT", Self::duration)?;
            return Ok(Statement::AssertTopic(AssertTopic { exists, topic, properties, timeout }));
        }
        self.expect("SCHEMA")?;
        let subject = self.clause("SUBJECT", Self::name_as_written)?;
        let id = self.clause("ID", Self::count)?;
        if subject.is_none() && id.is_none() {
            return Err(self.unexpected());
        }
        Ok(Statement::AssertSchema(AssertSchema {
            exists,
            subject,
            id,
            timeout: self.clause("TIMEOUT", Self::duration)?,
        }))
    }
}
