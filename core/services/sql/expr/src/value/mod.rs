//! Operations on values: order, text, conversion and arithmetic.

pub(crate) mod arithmetic;
mod convert;
mod decimal;
mod hash;
mod like;
mod order;
mod text;
mod time;

pub(crate) use convert::{Conversion, Rules};
pub use convert::{cast, literal_value};
pub use decimal::fit_decimal;
pub use hash::hash_map_order;
pub(crate) use like::Pattern;
pub(crate) use order::test;
pub use order::{compare, distinct_keys, equals};
pub use text::{double_text, to_text};
pub use time::{date_text, parse_date, parse_time, parse_timestamp, time_text, timestamp_text};
