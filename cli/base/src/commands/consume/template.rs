//! `--template`: kcat's placeholders for the parts of a record.

use std::io;

use klamm_client::consumer::ConsumerRecord;

#[derive(Clone, Debug)]
pub(super) struct Template(Vec<Piece>);

#[derive(Clone, Debug)]
enum Piece {
    Text(char),
    Field(char),
}

impl Template {
    pub(super) fn parse(text: &str) -> Result<Self, &'static str> {
        let (mut pieces, mut rest) = (Vec::new(), text.chars());
        while let Some(first) = rest.next() {
            pieces.push(match (first, "%\\".contains(first).then(|| rest.next().unwrap_or_default())) {
                (_, None) | ('%', Some('%')) | ('\\', Some('\\')) => Piece::Text(first),
                ('\\', Some('n')) => Piece::Text('\n'),
                ('\\', Some('r')) => Piece::Text('\r'),
                ('\\', Some('t')) => Piece::Text('\t'),
                ('%', Some(name)) if "tpoTdkvsh".contains(name) => Piece::Field(name),
                _ => return Err(r"use %t (topic), %p (partition), %o (offset), %T (timestamp), %k (key), %v (value), %h (headers), %%, \n, \r, \t and \\"),
            });
        }
        Ok(Self(pieces))
    }

    pub(super) fn write(&self, out: &mut impl io::Write, record: &ConsumerRecord) -> io::Result<()> {
        self.0.iter().try_for_each(|piece| match piece {
            Piece::Text(character) => write!(out, "{character}"),
            Piece::Field('t') => write!(out, "{}", record.partition.topic),
            Piece::Field('p') => write!(out, "{}", record.partition.partition),
            Piece::Field('o') => write!(out, "{}", record.offset),
            Piece::Field('T' | 'd') => write!(out, "{}", record.timestamp_ms),
            Piece::Field('k') => out.write_all(record.key.as_deref().unwrap_or_default()),
            Piece::Field('h') => record.headers.iter().enumerate().try_for_each(|(index, (name, value))| {
                write!(out, "{}{name}=", if index == 0 { "" } else { "," })?;
                out.write_all(value.as_deref().unwrap_or_default())
            }),
            Piece::Field(_) => out.write_all(record.value.as_deref().unwrap_or_default()),
        })
    }
}
