//! The calls of connectors on PostgreSQL, MySQL and MariaDB.

#![forbid(unsafe_code)]
