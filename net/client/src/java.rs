//! Java system properties, from the environment variables through which they reach Kafka's JVM.
//!
//! Some of Kafka's security settings exist only as `-Dname=value` options: the JAAS file, proxies, allowed URLs. [`property`] looks
//! one up with the quoting and the precedence that Kafka's start scripts and the `java` launcher apply.

use std::collections::BTreeMap;
use std::sync::OnceLock;

/// How the value of a variable is split into options.
#[derive(Clone, Copy)]
enum Syntax {
    /// Expanded by a shell script without quotes around it: split at white space, and quotation marks are ordinary characters.
    Script,
    /// Read by the `java` launcher, which removes quotation marks and expands `@FILE`.
    Launcher,
    /// Read by the JVM, which removes quotation marks.
    Jvm,
}

/// Passed by `kafka-server-start.sh` only.
const SERVER_ONLY: &str = "EXTRA_ARGS";
/// Passed only if `KAFKA_DEBUG` is set.
const DEBUG_ONLY: &str = "JAVA_DEBUG_OPTS";

/// The variables, from the lowest precedence to the highest.
///
/// Source: Kafka's `kafka-run-class.sh` and `kafka-server-start.sh`; the manual page of `java`.
const VARIABLES: [(&str, Syntax); 11] = [
    ("JAVA_TOOL_OPTIONS", Syntax::Jvm),
    ("JDK_JAVA_OPTIONS", Syntax::Launcher),
    ("KAFKA_HEAP_OPTS", Syntax::Script),
    ("KAFKA_JVM_PERFORMANCE_OPTS", Syntax::Script),
    ("KAFKA_GC_LOG_OPTS", Syntax::Script),
    ("KAFKA_JMX_OPTS", Syntax::Script),
    ("KAFKA_LOG4J_OPTS", Syntax::Script),
    (DEBUG_ONLY, Syntax::Script),
    ("KAFKA_OPTS", Syntax::Script),
    (SERVER_ONLY, Syntax::Script),
    ("_JAVA_OPTIONS", Syntax::Jvm),
];

/// Options whose value is the next word.
const WITH_VALUE: [&str; 11] = [
    "--add-exports",
    "--add-modules",
    "--add-opens",
    "--add-reads",
    "--class-path",
    "--enable-native-access",
    "--module-path",
    "-classpath",
    "-cp",
    "-name",
    "-p",
];

static CURRENT: OnceLock<Options> = OnceLock::new();

/// The value of a Java system property in this process's environment, such as `https.proxyHost`.
#[must_use]
pub fn property(name: &str) -> Option<&'static str> {
    options().property(name)
}

/// The Java options in this process's environment. They are read once.
pub fn options() -> &'static Options {
    CURRENT.get_or_init(|| Options::read(false, variable))
}

/// Like [`options`], including `EXTRA_ARGS`, which only reaches a server. A server calls this before any other lookup.
pub fn server_options() -> &'static Options {
    CURRENT.get_or_init(|| Options::read(true, variable))
}

fn variable(name: &str) -> Option<String> {
    std::env::var_os(name).map(|value| value.to_string_lossy().into_owned())
}

/// The options of a JVM. Values may be passwords, so this type has no `Debug`.
#[derive(Clone, Default)]
pub struct Options {
    /// By name: the variable that sets the property, and its value.
    properties: BTreeMap<String, (&'static str, String)>,
    others: Vec<(&'static str, String)>,
    problems: Vec<(&'static str, String)>,
}

impl Options {
    /// Reads the options of a server or of a tool from the given environment.
    pub fn read(is_server: bool, variable: impl Fn(&str) -> Option<String>) -> Self {
        let is_debugged = variable("KAFKA_DEBUG").is_some_and(|value| !value.is_empty());
        let mut options = Self::default();
        for (name, syntax) in VARIABLES {
            if name == SERVER_ONLY && !is_server || name == DEBUG_ONLY && !is_debugged {
                continue;
            }
            match words(&variable(name).unwrap_or_default(), syntax) {
                Ok(words) => options.add(name, words),
                Err(problem) => options.problems.push((name, problem)),
            }
        }
        options
    }

    /// The value of a system property. `-Dname` alone sets it to the empty string.
    #[must_use]
    pub fn property(&self, name: &str) -> Option<&str> {
        self.properties.get(name).map(|(_, value)| value.as_str())
    }

    /// The variable that sets a system property.
    #[must_use]
    pub fn source(&self, name: &str) -> Option<&'static str> {
        self.properties.get(name).map(|(variable, _)| *variable)
    }

    /// All system properties as variable, name and value, ordered by name.
    pub fn properties(&self) -> impl Iterator<Item = (&'static str, &str, &str)> {
        self.properties.iter().map(|(name, (variable, value))| (*variable, name.as_str(), value.as_str()))
    }

    /// The options that set no system property, each with its variable, and without the part after `=`.
    #[must_use]
    pub fn others(&self) -> &[(&'static str, String)] {
        &self.others
    }

    /// The variables with which Java would not start, each with the reason. The reasons quote no value.
    #[must_use]
    pub fn problems(&self) -> &[(&'static str, String)] {
        &self.problems
    }

    fn add(&mut self, variable: &'static str, words: Vec<String>) {
        let mut words = words.into_iter().enumerate();
        while let Some((index, word)) = words.next() {
            if let Some(setting) = word.strip_prefix("-D") {
                let (name, value) = setting.split_once('=').unwrap_or((setting, ""));
                self.properties.insert(name.to_owned(), (variable, value.to_owned()));
            } else if word.starts_with('-') {
                if WITH_VALUE.contains(&word.as_str()) {
                    words.next();
                }
                self.others.push((variable, word.split('=').next().unwrap_or_default().to_owned()));
            } else {
                let hint = match word.starts_with(['"', '\'']) {
                    true => "the value contains quotation marks, which Kafka's scripts do not remove",
                    false => {
                        "a value with spaces needs quotation marks, which only work in JAVA_TOOL_OPTIONS"
                    }
                };
                self.problems.push((variable, format!("word {} is not a Java option ({hint})", index + 1)));
                return;
            }
        }
    }
}

/// The options in a value, with the contents of the files that it names in their place.
fn words(text: &str, syntax: Syntax) -> Result<Vec<String>, String> {
    let read = |file: &str| match std::fs::read(file) {
        Ok(bytes) => Ok(String::from_utf8_lossy(&bytes).into_owned()),
        Err(error) => Err(format!("cannot read the options file {file}: {error}")),
    };
    let given = match syntax {
        Syntax::Script => text.split_ascii_whitespace().map(str::to_owned).collect(),
        Syntax::Launcher | Syntax::Jvm => unquoted(text)?,
    };
    let mut launched = Vec::new();
    for word in given {
        match word.strip_prefix('@').filter(|_| !matches!(syntax, Syntax::Jvm)) {
            Some(file) => launched.extend(argument_file(&read(file)?)),
            None => launched.push(word),
        }
    }
    let mut all = Vec::new();
    for word in launched {
        match word.strip_prefix("-XX:VMOptionsFile=") {
            Some(file) => all.extend(unquoted(&read(file)?)?),
            None => all.push(word),
        }
    }
    Ok(all)
}

/// Splits at white space outside quotation marks, and removes the marks. There are no escapes.
fn unquoted(text: &str) -> Result<Vec<String>, String> {
    let (mut words, mut word, mut quote) = (Vec::new(), String::new(), None);
    for character in text.chars() {
        match (quote, character) {
            (Some(open), _) if open == character => quote = None,
            (None, '"' | '\'') => quote = Some(character),
            (None, _) if character.is_ascii_whitespace() => words.push(std::mem::take(&mut word)),
            _ => word.push(character),
        }
    }
    words.push(word);
    words.retain(|word| !word.is_empty());
    if quote.is_some() { Err("a quotation mark is not closed".to_owned()) } else { Ok(words) }
}

/// The arguments in an `@FILE`: `#` starts a comment, a line end closes a quotation, and escapes work inside quotations only.
fn argument_file(text: &str) -> Vec<String> {
    let (mut words, mut word, mut quote) = (Vec::new(), String::new(), None);
    let mut characters = text.chars().peekable();
    while let Some(character) = characters.next() {
        match (quote, character) {
            (_, '\n' | '\r') | (None, ' ' | '\t' | '\u{c}') => {
                quote = None;
                words.push(std::mem::take(&mut word));
            }
            (None, '#') => {
                word.clear();
                while characters.next_if(|next| !matches!(next, '\n' | '\r')).is_some() {}
            }
            (None, '"' | '\'') => quote = Some(character),
            (Some(open), _) if open == character => quote = None,
            (Some(_), '\\') => match characters.next() {
                Some('\n' | '\r') => while characters.next_if(char::is_ascii_whitespace).is_some() {},
                Some('n') => word.push('\n'),
                Some('r') => word.push('\r'),
                Some('t') => word.push('\t'),
                Some('f') => word.push('\u{c}'),
                other => word.extend(other),
            },
            _ => word.push(character),
        }
    }
    words.push(word);
    words.retain(|word| !word.is_empty());
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(is_server: bool, variables: &[(&str, &str)]) -> Options {
        let variable =
            |name: &str| variables.iter().find(|(it, _)| *it == name).map(|(_, it)| (*it).to_owned());
        Options::read(is_server, variable)
    }

    /// Goal: of several values the one counts that Java would use.
    #[test]
    fn later_options_override_earlier_ones() {
        let variables = [
            ("JAVA_TOOL_OPTIONS", "-Da=tool -Db=tool -Dquoted='x y'\"z\""),
            (
                "KAFKA_OPTS",
                "-Db=first -Db=opts -Dc=opts -Dd=opts -Dflag -Xmx1G --add-opens a/b=c -Dkept=\"x\"",
            ),
            ("EXTRA_ARGS", "-name kafkaServer -Dc=extra -Dd=extra"),
            ("_JAVA_OPTIONS", "-Dd=last"),
        ];
        let server = of(true, &variables);
        let values = ["a", "b", "c", "d", "flag", "quoted", "kept"].map(|name| server.property(name));
        assert_eq!(values, ["tool", "opts", "extra", "last", "", "x yz", "\"x\""].map(Some));
        assert_eq!(server.source("c"), Some("EXTRA_ARGS"));
        assert!(server.problems().is_empty());
        assert_eq!(of(false, &variables).property("c"), Some("opts"));
    }

    /// Goal: options in files are found, and a value that Java rejects is reported without its text.
    #[test]
    fn files_are_expanded_and_mistakes_reported() {
        let directory = tempfile::tempdir().expect("a directory");
        let file = directory.path().join("arguments");
        std::fs::write(&file, "# -Da=comment\n-Db=\"x \\\n   y\\t\" -Dc=d\\e\r\n").expect("a file");
        let options = of(false, &[("JDK_JAVA_OPTIONS", &format!("@{}", file.display()))]);
        assert_eq!(["a", "b", "c"].map(|name| options.property(name)), [None, Some("x y\t"), Some("d\\e")]);
        for variable in [
            ("KAFKA_OPTS", "-Dpassword=two hush"),
            ("KAFKA_OPTS", "\"-Dpassword=hush\""),
            ("KAFKA_OPTS", "@/no/such/file"),
            ("JAVA_TOOL_OPTIONS", "-Dpassword='hush"),
        ] {
            let options = of(false, &[variable]);
            assert!(matches!(options.problems(), [(_, why)] if !why.contains("hush")), "{variable:?}");
        }
    }
}
