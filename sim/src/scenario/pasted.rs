//! Text as editors save it and as browsers put it on the clipboard.

/// The same text with LF line endings and ordinary spaces, and without invisible characters.
///
/// Scenarios, exercises, their texts and answer files all pass through here. Joiners stay, because some scripts need them.
pub(crate) fn normalized(text: &str) -> String {
    let plain = |character: char| match character {
        '\r' | '\u{85}' | '\u{2028}' | '\u{2029}' => Some('\n'),
        '\n' | '\t' => Some(character),
        // Byte order mark, zero-width space, word joiner, soft hyphen, and the end-of-file mark of DOS.
        '\u{feff}' | '\u{200b}' | '\u{2060}' | '\u{ad}' | '\u{1a}' => None,
        _ if character.is_whitespace() => Some(' '),
        _ => Some(character),
    };
    text.replace("\r\n", "\n").chars().filter_map(plain).collect()
}

#[cfg(test)]
mod tests {
    use super::super::{find, parse, play};

    #[test]
    fn a_pasted_scenario_is_the_same_scenario() {
        let original = find("acks-one").expect("it is built in");
        let text = &original.text;
        for pasted in [
            text.replace('\n', "\r"),
            format!("\u{feff}{}", text.replace('\n', "\r\n")),
            text.replace(' ', "\u{a0}"),
            text.replace("sends", "sends\u{200b}"),
        ] {
            assert_eq!(parse("x", "", &pasted).map(|scenario| scenario.text).as_ref(), Ok(text));
        }
        let with_tabs = parse("x", "", &text.replace("\n  ", "\n\t")).expect("tabs indent");
        assert_eq!(play(&with_tabs, 1, None, None).digest, play(&original, 1, None, None).digest);
    }
}
