//! A URL with `${topic}`, `${key}` and `${FIELD}`.

use klamm_connect_api::{ConfigError, Error, Record};
use klamm_service::http::Uri;

use crate::{values, web};

/// The longest that `Uri` takes.
const URL_BYTES_MAX: usize = 65_534;

#[derive(Clone, Debug)]
pub(super) struct Template {
    /// With `x` for each variable.
    pub(super) sample: Uri,
    start: String,
    /// Each variable, with the text after it.
    variables: Vec<(String, String)>,
}

impl Template {
    pub(super) fn new(key: &str, text: &str) -> Result<Self, ConfigError> {
        let invalid = |reason: &str| ConfigError::new(key, format!("The value of {key} {reason}"));
        let mut pieces = text.split("${");
        let start = pieces.next().unwrap_or_default().to_owned();
        let variable =
            |piece: &str| piece.split_once('}').map(|(name, rest)| (name.to_owned(), rest.to_owned()));
        let variables: Vec<_> =
            pieces.map(variable).collect::<Option<_>>().ok_or_else(|| invalid("lacks a }"))?;
        let has_host = start.split_once("://").is_some_and(|(_, rest)| rest.contains(['/', '?']));
        if !variables.is_empty() && !has_host {
            return Err(invalid("may have variables only in its path and query"));
        }
        let sample = variables.iter().fold(start.clone(), |url, (_, rest)| url + "x" + rest);
        Ok(Self { sample: web::url(key, &sample)?, start, variables })
    }

    /// The memory of a result of [`Template::fill`]. Without variables, all records share one URL.
    pub(super) fn own_bytes(&self, url: &Uri) -> usize {
        url.path_and_query().filter(|_| !self.variables.is_empty()).map_or(0, |path| path.as_str().len())
    }

    pub(super) fn fill(&self, record: &Record) -> Result<Uri, Error> {
        if self.variables.is_empty() {
            return Ok(self.sample.clone());
        }
        let mut url = self.start.clone();
        for (name, rest) in &self.variables {
            let value = value(name, record)?;
            // Servers resolve these segments even if they are encoded.
            if matches!(&*value, "" | "." | "..") && !url.contains('?') {
                return Err(Error::data(format!(
                    "The value {value:?} of ${{{name}}} cannot be part of a path"
                )));
            }
            url.extend([&*value, rest]);
            if url.len() > URL_BYTES_MAX {
                return Err(Error::data(format!("The record's URL has more than {URL_BYTES_MAX} bytes")));
            }
        }
        url.parse().map_err(|error| Error::data(format!("The record's URL is invalid: {error}")))
    }
}

fn value(name: &str, record: &Record) -> Result<String, Error> {
    let data = match name {
        "topic" => return Ok(web::encoded(record.topic.as_bytes())),
        "key" => Some(record.key.clone()),
        path => path.split('.').try_fold(record.value.clone(), |data, step| {
            values::fields(&data).ok()?.into_iter().find(|(field, _)| field == step).map(|(_, data)| data)
        }),
    };
    match data.filter(|data| !data.value.is_null()) {
        Some(data) => Ok(web::encoded(&values::text(&data)?)),
        None => Err(Error::data(format!("The record has no value for ${{{name}}} in the URL"))),
    }
}

#[cfg(test)]
mod tests {
    use klamm_connect_api::Value;
    use percent_encoding::percent_decode_str;
    use proptest::prelude::*;
    use proptest::test_runner::{Config, RngSeed};

    use super::*;
    use crate::testing::record;

    proptest! {
        #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

        #[test]
        fn a_key_stays_one_segment(key in "[./?#@%\\\\\\x00 aä]{0,5}") {
            let template = Template::new("url", "http://127.0.0.1/${topic}/${key}/end").unwrap();
            match template.fill(&record(0, Value::from(&*key), Value::Null).record) {
                Ok(url) => {
                    let segments: Vec<_> = url.path().split('/').map(|it| percent_decode_str(it).decode_utf8_lossy()).collect();
                    prop_assert_eq!(segments, ["", "T", &key, "end"]);
                }
                Err(_) => prop_assert!(["", ".", ".."].contains(&&*key)),
            }
        }
    }

    #[test]
    fn a_record_cannot_choose_the_host() {
        for url in ["http://${key}/", "http://127.0.0.1${key}", "${key}"] {
            assert!(Template::new("url", url).is_err(), "{url}");
        }
    }
}
