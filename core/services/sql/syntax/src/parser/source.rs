//! The statements that create, change and drop streams, tables, types and connectors.

use std::collections::BTreeSet;

use super::cursor::{Parsed, Parser};
use crate::ast::{
    AlterSource, ColumnDef, ColumnRole, ConnectorKind, CreateAs, CreateConnector, CreateSource, DropSource,
    InsertInto, InsertValues, Name, Properties, Property, SourceKind, Statement,
};
use crate::error::SqlError;
use crate::lexer::Kind;

impl Parser<'_> {
    pub(super) fn create(&mut self) -> Parsed<Statement> {
        if self.eat("TYPE") {
            let if_not_exists = self.eat("IF NOT EXISTS");
            let name = self.name()?;
            self.expect("AS")?;
            return Ok(Statement::CreateType { name, ty: self.sql_type()?, if_not_exists });
        }
        if self.phrase("SINK CONNECTOR")? {
            return self.create_connector(ConnectorKind::Sink);
        }
        if self.eat("SOURCE CONNECTOR") {
            return self.create_connector(ConnectorKind::Source);
        }
        self.create_source()
    }

    fn create_connector(&mut self, kind: ConnectorKind) -> Parsed<Statement> {
        let if_not_exists = self.eat("IF NOT EXISTS");
        let name = self.name()?;
        self.expect("WITH")?;
        Ok(Statement::CreateConnector(CreateConnector {
            kind,
            name,
            if_not_exists,
            properties: self.properties()?,
        }))
    }

    fn create_source(&mut self) -> Parsed<Statement> {
        let or_replace = self.phrase("OR REPLACE")?;
        let is_source = self.eat("SOURCE");
        let kind = self.source_kind()?;
        let if_not_exists = self.eat("IF NOT EXISTS");
        let name = self.source_name()?;
        let columns = if self.at("(") { self.parenthesized(Self::column_def)? } else { Vec::new() };
        let properties = self.with_properties()?;
        if !is_source && columns.is_empty() && self.eat("AS") {
            let query = self.query()?;
            return Ok(Statement::CreateAs(CreateAs {
                kind,
                name,
                or_replace,
                if_not_exists,
                properties,
                query,
            }));
        }
        if self.at("AS") {
            return Err(self
                .missing(";")
                .with_hint("A statement with AS SELECT takes neither SOURCE nor a list of columns."));
        }
        Ok(Statement::CreateSource(CreateSource {
            kind,
            name,
            or_replace,
            is_source,
            if_not_exists,
            columns,
            properties,
        }))
    }

    fn source_kind(&mut self) -> Parsed<SourceKind> {
        if self.eat("STREAM") {
            Ok(SourceKind::Stream)
        } else {
            self.expect("TABLE").map(|()| SourceKind::Table)
        }
    }

    fn column_def(&mut self) -> Parsed<ColumnDef> {
        Ok(ColumnDef { name: self.name()?, ty: self.sql_type()?, role: self.column_role()? })
    }

    fn column_role(&mut self) -> Parsed<ColumnRole> {
        Ok(if self.eat("KEY") {
            ColumnRole::Key
        } else if self.phrase("PRIMARY KEY")? {
            ColumnRole::PrimaryKey
        } else if self.eat("HEADERS") {
            ColumnRole::Headers
        } else if self.eat("HEADER") {
            self.expect("(")?;
            let key = self.string()?;
            self.expect(")")?;
            ColumnRole::Header(key)
        } else {
            ColumnRole::Value
        })
    }

    pub(super) fn with_properties(&mut self) -> Parsed<Properties> {
        self.clause("WITH", Self::properties).map(Option::unwrap_or_default)
    }

    fn properties(&mut self) -> Parsed<Properties> {
        let properties = self.parenthesized(Self::property)?;
        let mut seen = BTreeSet::new();
        if let Some(Property { name, .. }) =
            properties.iter().find(|it| !seen.insert(it.name.text.to_uppercase()))
        {
            return Err(SqlError::at(name.span, format!("Duplicate property: {name}")));
        }
        Ok(Properties(properties))
    }

    fn property(&mut self) -> Parsed<Property> {
        let first = self.peek();
        let name = if first.kind == Kind::String {
            Name { text: self.string()?, span: first.span() }
        } else {
            self.name()?
        };
        self.expect("=")?;
        let start = self.peek().span();
        let Some(value) = self.literal()? else {
            return Err(self.missing("a literal").with_hint("Strings are written in single quotes."));
        };
        Ok(Property { name, value, span: self.since(start) })
    }

    pub(super) fn insert(&mut self) -> Parsed<Statement> {
        self.expect("INTO")?;
        let target = self.source_name()?;
        let columns = if self.at("(") { self.parenthesized(Self::name)? } else { Vec::new() };
        if columns.is_empty() && !self.at("VALUES") {
            let properties = self.with_properties()?;
            if !self.at("SELECT") && properties.0.is_empty() {
                return Err(self.missing("VALUES or SELECT"));
            }
            return Ok(Statement::InsertInto(InsertInto { target, properties, query: self.query()? }));
        }
        self.expect("VALUES")?;
        let start = self.peek().span();
        let values = self.parenthesized(Self::value_expression)?;
        if !columns.is_empty() && columns.len() != values.len() {
            let message =
                format!("Expected {} values, one for each column, but found {}", columns.len(), values.len());
            return Err(SqlError::at(self.since(start), message));
        }
        if self.at(",") {
            return Err(self.missing(";").with_hint("Use one INSERT statement for each row."));
        }
        Ok(Statement::InsertValues(InsertValues { target, columns, values }))
    }

    pub(super) fn drop(&mut self) -> Parsed<Statement> {
        if self.eat("TYPE") {
            return Ok(Statement::DropType { if_exists: self.eat("IF EXISTS"), name: self.name()? });
        }
        if self.eat("CONNECTOR") {
            return Ok(Statement::DropConnector { if_exists: self.eat("IF EXISTS"), name: self.name()? });
        }
        Ok(Statement::DropSource(DropSource {
            kind: self.source_kind()?,
            if_exists: self.eat("IF EXISTS"),
            name: self.source_name()?,
            delete_topic: self.phrase("DELETE TOPIC")?,
        }))
    }

    pub(super) fn alter(&mut self) -> Parsed<Statement> {
        if self.eat("SYSTEM") {
            return self.setting().map(|(name, value)| Statement::AlterSystem { name, value });
        }
        let (kind, name) = (self.source_kind()?, self.source_name()?);
        let columns = self.list(|parser| {
            parser.expect("ADD")?;
            parser.eat("COLUMN");
            Ok((parser.name()?, parser.sql_type()?))
        })?;
        Ok(Statement::AlterSource(AlterSource { kind, name, columns }))
    }
}
