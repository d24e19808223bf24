//! Keeps or removes fields by their dotted paths. `*` matches one name, and `**` any number of them.

use bson::{Bson, Document};

#[derive(Clone, Debug)]
pub(crate) struct Projection {
    paths: Vec<Vec<String>>,
    keeps: bool,
}

impl Projection {
    pub(crate) fn new(paths: impl IntoIterator<Item = impl AsRef<str>>, keeps: bool) -> Self {
        Self {
            paths: paths
                .into_iter()
                .map(|path| path.as_ref().split('.').map(str::to_owned).collect())
                .collect(),
            keeps,
        }
    }

    pub(crate) fn apply(&self, document: &mut Document) {
        self.fields(document, &self.paths.iter().map(Vec::as_slice).collect::<Vec<_>>());
    }

    fn fields(&self, document: &mut Document, paths: &[&[String]]) {
        for (name, mut value) in std::mem::take(document) {
            // The names in the description of an update are paths, with the indexes of arrays.
            let rest = name
                .split('.')
                .enumerate()
                .fold(paths.to_vec(), |paths, (at, part)| below(&paths, part, at > 0));
            let is_matched = rest.iter().any(|path| path.is_empty());
            if !is_matched && !rest.is_empty() {
                self.value(&mut value, &rest);
            }
            if if self.keeps { !rest.is_empty() } else { !is_matched } {
                document.insert(name, value);
            }
        }
    }

    fn value(&self, value: &mut Bson, paths: &[&[String]]) {
        match value {
            Bson::Document(inner) => self.fields(inner, paths),
            Bson::Array(elements) => elements.iter_mut().for_each(|element| self.value(element, paths)),
            _ => {}
        }
    }
}

fn below<'a>(paths: &[&'a [String]], name: &str, may_be_index: bool) -> Vec<&'a [String]> {
    let mut rest = Vec::new();
    for path in paths {
        let first = path.first().map(String::as_str);
        rest.extend(
            (matches!(first, None | Some("**")) || (may_be_index && name.parse::<u32>().is_ok()))
                .then_some(*path),
        );
        rest.extend(first.filter(|first| [name, "*", "**"].contains(first)).map(|_| &path[1..]));
    }
    rest.sort();
    rest.dedup();
    rest
}

#[cfg(test)]
mod tests {
    use bson::doc;

    use super::*;

    #[test]
    fn a_removed_field_is_also_gone_from_arrays_and_from_the_paths_of_an_update() {
        let mut document = doc! {"a": [{"b": 1, "c": 2}], "a.0.b": 1, "a.b.d": 1, "a.1": {"b": 1}, "b": 3};
        Projection::new(["a.b"], false).apply(&mut document);
        assert_eq!(document, doc! {"a": [{"c": 2}], "a.1": {}, "b": 3});
    }
}
