//! The names of topics.

use klamm_wire::Str;

const TOPIC_LENGTH_MAX: usize = 249;

pub(super) fn is_topic_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || matches!(character, '.' | '_' | '-')
}

/// Replaces what Kafka does not allow in a topic name. Java counts UTF-16 units.
pub(super) fn topic(name: &str) -> Str {
    let replace = |unit: u16| char::from_u32(unit.into()).filter(|it| is_topic_character(*it)).unwrap_or('_');
    name.encode_utf16().take(TOPIC_LENGTH_MAX).map(replace).collect::<String>().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_become_valid() {
        assert_eq!(&*topic("p.s.a\"; ../ü😀\0"), "p.s.a___.._____");
        assert_eq!(topic(&"x".repeat(300)).len(), TOPIC_LENGTH_MAX);
    }
}
