//! The route table of an HTTP API. It decides between an endpoint, 404 and 405; the bodies of errors belong to each API.

/// The `WWW-Authenticate` header of a service that presents its callers' credentials to Kafka.
pub const BASIC_CHALLENGE: &str = "Basic realm=\"klamm\"";

/// A row of a [`RouteTable`].
pub trait RouteEntry: 'static {
    /// The method, in upper case.
    fn method(&self) -> &'static str;

    /// The path. A segment `{name}` matches any one segment, and a last segment `{name...}` matches one or more.
    fn path(&self) -> &'static str;

    /// Whether a GET endpoint also answers HEAD.
    fn answers_head(&self) -> bool {
        true
    }

    /// The names of the parameters in the path, each with the index of its segment.
    fn parameters(&self) -> impl Iterator<Item = (usize, &'static str)> {
        segments(self.path()).enumerate().filter_map(|(index, segment)| Some((index, parameter(segment)?)))
    }
}

/// A method, a path, and whatever the service needs to handle the request.
impl<T: 'static> RouteEntry for (&'static str, &'static str, T) {
    fn method(&self) -> &'static str {
        self.0
    }

    fn path(&self) -> &'static str {
        self.1
    }
}

/// The same, with the permission that the request needs before the rest.
impl<P: 'static, T: 'static> RouteEntry for (&'static str, &'static str, P, T) {
    fn method(&self) -> &'static str {
        self.0
    }

    fn path(&self) -> &'static str {
        self.1
    }
}

/// Why a request has no endpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RouteError {
    /// 404.
    NotFound,
    /// 405, with the methods of the path in the order of the table.
    MethodNotAllowed(Vec<&'static str>),
}

/// The endpoints of an API. The first one that matches a request counts.
#[derive(Debug)]
pub struct RouteTable<E: 'static> {
    entries: &'static [E],
    ignores_case: bool,
}

impl<E: RouteEntry> RouteTable<E> {
    /// A table whose paths are compared exactly.
    pub const fn new(entries: &'static [E]) -> Self {
        Self { entries, ignores_case: false }
    }

    /// The same table, in which the case of ASCII letters in a path does not matter.
    #[must_use]
    pub const fn ignoring_case(self) -> Self {
        Self { ignores_case: true, ..self }
    }

    /// The endpoint for a method and the [segments](crate::RequestHead::segments) of a path.
    ///
    /// # Errors
    /// No endpoint has this path, or none of them has this method.
    pub fn find(&self, method: &str, path: &[impl AsRef<str>]) -> Result<&'static E, RouteError> {
        let accepts = |entry: &E| match method {
            "HEAD" => entry.method() == "GET" && entry.answers_head(),
            method => entry.method() == method,
        };
        if let Some(entry) = self.entries.iter().find(|entry| accepts(entry) && self.matches(entry, path)) {
            return Ok(entry);
        }

        let allowed = self.allowed_methods(path);
        Err(if allowed.is_empty() { RouteError::NotFound } else { RouteError::MethodNotAllowed(allowed) })
    }

    /// The methods of a path, each once, in the order of the table.
    pub fn allowed_methods(&self, path: &[impl AsRef<str>]) -> Vec<&'static str> {
        let mut methods = Vec::new();
        for entry in self.entries.iter().filter(|entry| self.matches(entry, path)) {
            if !methods.contains(&entry.method()) {
                methods.push(entry.method());
            }
        }
        methods
    }

    fn matches(&self, entry: &E, path: &[impl AsRef<str>]) -> bool {
        matches(entry.path(), path, self.ignores_case)
    }
}

/// Whether the segments of a path fit a [template](RouteEntry::path).
#[doc(hidden)]
pub fn matches(template: &'static str, path: &[impl AsRef<str>], ignores_case: bool) -> bool {
    let mut given = path.iter().map(AsRef::as_ref);
    for segment in segments(template) {
        let Some(text) = given.next() else { return false };
        match parameter(segment) {
            Some(name) if name.ends_with("...") => return true,
            Some(_) => {}
            None if segment == text || (ignores_case && segment.eq_ignore_ascii_case(text)) => {}
            None => return false,
        }
    }
    given.next().is_none()
}

fn segments(path: &'static str) -> impl Iterator<Item = &'static str> {
    path.split('/').filter(|segment| !segment.is_empty())
}

fn parameter(segment: &'static str) -> Option<&'static str> {
    segment.strip_prefix('{')?.strip_suffix('}')
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENTRIES: &[(&str, &str, u32)] = &[
        ("GET", "/", 0),
        ("PUT", "/topics/{topic}/configs", 1),
        ("GET", "/topics/-/configs", 2),
        ("GET", "/topics/{topic}/configs", 3),
        ("GET", "/status/{id...}", 4),
    ];

    fn find(table: &RouteTable<(&'static str, &'static str, u32)>, request: &str) -> Result<u32, RouteError> {
        let words: Vec<_> = request.split(' ').collect();
        table.find(words[0], &words[1..]).map(|(_, _, number)| *number)
    }

    #[test]
    fn a_request_gets_the_first_endpoint_or_the_reason_for_none() {
        let table = RouteTable::new(ENTRIES);
        for (request, expected) in [
            ("GET", Ok(0)),
            ("HEAD", Ok(0)),
            ("GET topics - configs", Ok(2)),
            ("GET topics a/b configs", Ok(3)),
            ("PUT topics - configs", Ok(1)),
            ("GET status a b c", Ok(4)),
            ("GET status", Err(RouteError::NotFound)),
            ("GET topics a configs more", Err(RouteError::NotFound)),
            ("GET Topics a configs", Err(RouteError::NotFound)),
            ("POST topics - configs", Err(RouteError::MethodNotAllowed(vec!["PUT", "GET"]))),
        ] {
            assert_eq!(find(&table, request), expected, "{request}");
        }
        assert_eq!(find(&table.ignoring_case(), "GET Topics a configs"), Ok(3));
        assert_eq!(ENTRIES[1].parameters().collect::<Vec<_>>(), [(1, "topic")]);
    }
}
