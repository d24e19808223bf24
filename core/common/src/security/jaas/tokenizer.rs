//! Java's `StreamTokenizer`, set up as Kafka's `JaasConfig` and Java's `ConfigFile` set it up.

use alloc::string::String;
use core::iter::Peekable;
use core::str::Chars;

#[derive(PartialEq, Eq)]
pub(super) enum Token {
    /// A word, or a text in double quotes.
    Text(String),
    /// A text in single quotes, which only `sasl.jaas.config` accepts.
    SingleQuoted(String),
    /// Any other character. A whole number is represented by `'0'`: it is valid nowhere.
    Sign(char),
    End,
}

pub(super) struct Tokenizer<'a> {
    characters: Peekable<Chars<'a>>,
    /// In a file, `*` is part of words.
    is_file: bool,
    /// The current line, from 1.
    pub(super) line: usize,
}

impl<'a> Tokenizer<'a> {
    pub(super) fn new(text: &'a str, is_file: bool) -> Self {
        Self { characters: text.chars().peekable(), is_file, line: 1 }
    }

    pub(super) fn next(&mut self) -> Token {
        while let Some(first) = self.take() {
            return match first {
                '\0'..=' ' => continue,
                '/' => {
                    self.skip_comment();
                    continue;
                }
                '"' => Token::Text(self.quoted('"')),
                '\'' => Token::SingleQuoted(self.quoted('\'')),
                '-' | '.' | '0'..='9' => self.number(first),
                _ if is_word(first, self.is_file) => {
                    let (mut word, is_file) = (String::from(first), self.is_file);
                    while let Some(next) = self.characters.next_if(|next| is_word(*next, is_file)) {
                        word.push(next);
                    }
                    Token::Text(word)
                }
                _ => Token::Sign(first),
            };
        }
        Token::End
    }

    fn take(&mut self) -> Option<char> {
        let character = self.characters.next()?;
        if character == '\n' || character == '\r' && self.characters.peek() != Some(&'\n') {
            self.line += 1;
        }
        Some(character)
    }

    fn take_in_line(&mut self) -> Option<char> {
        self.characters.next_if(|next| !matches!(next, '\n' | '\r'))
    }

    fn number(&mut self, first: char) -> Token {
        let mut has_point = first == '.';
        while let Some(next) =
            self.characters.next_if(|next| next.is_ascii_digit() || *next == '.' && !has_point)
        {
            has_point |= next == '.';
        }
        Token::Sign('0')
    }

    /// A single slash starts a line comment too, and a block comment may run to the end of the text.
    fn skip_comment(&mut self) {
        if self.characters.next_if_eq(&'*').is_none() {
            while self.take_in_line().is_some() {}
            return;
        }
        while let Some(character) = self.take() {
            if character == '*' && self.characters.next_if_eq(&'/').is_some() {
                return;
            }
        }
    }

    /// The end of the line closes a quotation.
    fn quoted(&mut self, quote: char) -> String {
        let mut text = String::new();
        while let Some(character) = self.take_in_line().filter(|character| *character != quote) {
            text.extend(if character == '\\' { self.escaped() } else { Some(character) });
        }
        text
    }

    fn escaped(&mut self) -> Option<char> {
        let character = self.take()?;
        Some(match character {
            'a' => '\u{7}',
            'b' => '\u{8}',
            'f' => '\u{c}',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\u{b}',
            '0'..='7' => {
                let mut code = character.to_digit(8)?;
                let more_digits = if character <= '3' { 2 } else { 1 };
                for _ in 0..more_digits {
                    let Some(digit) = self.characters.next_if(|next| next.is_digit(8)) else { break };
                    code = code * 8 + digit.to_digit(8)?;
                }
                char::from_u32(code)?
            }
            other => other,
        })
    }
}

fn is_word(character: char, is_file: bool) -> bool {
    character.is_ascii_alphanumeric()
        || matches!(character, '$' | '_' | '-' | '.' | '\u{a0}'..)
        || is_file && character == '*'
}
