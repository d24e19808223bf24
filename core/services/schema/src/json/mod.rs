//! The scanner and the writers of JSON that all formats share. The rules that turn tokens into values stay with each format.

mod coerce;
mod compact;
mod scan;
#[cfg(test)]
mod tests;
mod write;

pub use coerce::coerced;
pub use compact::compact;
pub use scan::{Number, Raw, Scanner, deeper, is_valid};
pub use write::{Escapes, write_list, write_string};
