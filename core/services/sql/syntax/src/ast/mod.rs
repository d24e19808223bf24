//! The syntax tree. `==` compares structure and ignores positions; `Display` prints SQL that parses to the same tree.

mod expr;
mod query;
mod statement;
mod visit;

pub use expr::{ArithmeticOp, CompareOp, Expr, ExprKind, Literal, LogicalOp, Name, Sign, TimeUnit};
pub use query::{
    Duration, Emit, Join, JoinKind, OrderItem, Query, Relation, SelectItem, Window, WindowKind, Within,
};
pub use statement::{
    AlterSource, AssertSchema, AssertTopic, ColumnDef, ColumnRole, ConnectorKind, CreateAs, CreateConnector,
    CreateSource, DropSource, InsertInto, InsertValues, Print, Properties, Property, QueryTarget, Show,
    SourceKind, Statement,
};
