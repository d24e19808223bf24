//! JAAS configuration: the value of `sasl.jaas.config`, `MODULE required OPTION="VALUE" ...;`, and whole files.

mod file;
mod tokenizer;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;

use klamm_wire::{Secret, Str};

use super::sasl::Mechanism;
pub use file::{FileError, Sections, expand, parse_file};
use tokenizer::{Token, Tokenizer};

/// Kafka's login module for PLAIN.
pub const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";
/// Kafka's login module for SCRAM.
pub const SCRAM: &str = "org.apache.kafka.common.security.scram.ScramLoginModule";
/// Kafka's login module for OAUTHBEARER.
pub const OAUTHBEARER: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule";
/// Java's login module for Kerberos.
pub const KERBEROS: &str = "com.sun.security.auth.module.Krb5LoginModule";

/// The login module that implements a mechanism. A class of the same name in another package is custom code.
#[must_use]
pub fn class_of(mechanism: Mechanism) -> &'static str {
    match mechanism {
        Mechanism::Plain => PLAIN,
        Mechanism::Scram(_) => SCRAM,
        Mechanism::OAuthBearer => OAUTHBEARER,
        Mechanism::Gssapi => KERBEROS,
    }
}

/// A login module's class as an error may show it. In a malformed text, a password can stand in its place.
pub fn shown_class(class: &str) -> &str {
    let is_name = |part: &str| part.chars().all(|it| it.is_ascii_alphanumeric() || it == '_' || it == '$');
    let is_qualified = class.rsplit_once('.').is_some_and(|(package, name)| {
        package.contains('.') && name.starts_with(|first: char| first.is_ascii_uppercase())
    });
    let is_class = (is_qualified || class.ends_with("LoginModule")) && class.split('.').all(is_name);
    if is_class { class } else { "(hidden)" }
}

/// A login module with its options.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoginModule {
    /// A Java class.
    pub class: Str,
    /// Any of them may be a password.
    pub options: BTreeMap<Str, Secret>,
}

impl LoginModule {
    /// The value of `sasl.jaas.config` that [`parse`] reads back as this module. It contains the passwords.
    #[must_use]
    pub fn to_text(&self) -> String {
        let quoted = |text: &str| {
            let text =
                text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n").replace('\r', "\\r");
            format!("\"{text}\"")
        };
        let mut text = format!("{} required", quoted(&self.class));
        for (name, value) in &self.options {
            text.extend([" ", &quoted(name), "=", &quoted(value.text().unwrap_or_default())]);
        }
        text + ";"
    }
}

/// How the result of a login module affects the modules after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ControlFlag {
    /// It must succeed; later modules run in any case.
    Required,
    /// It must succeed; later modules run only if it does.
    Requisite,
    /// If it succeeds, later modules do not run.
    Sufficient,
    /// It may fail.
    Optional,
}

impl ControlFlag {
    fn parse(text: &str) -> Option<Self> {
        match text.to_uppercase().as_str() {
            "REQUIRED" => Some(Self::Required),
            "REQUISITE" => Some(Self::Requisite),
            "SUFFICIENT" => Some(Self::Sufficient),
            "OPTIONAL" => Some(Self::Optional),
            _ => None,
        }
    }
}

/// Reads a text with one module.
///
/// # Errors
/// Kafka would reject it. The reason quotes nothing of the text.
///
/// Kafka: `JaasConfig`.
pub fn parse(text: &str) -> Result<LoginModule, &'static str> {
    const OPTION: &str = "an option is not of the form NAME=\"VALUE\"; check the quotation marks";
    let text_of = |token| match token {
        Token::Text(text) | Token::SingleQuoted(text) => Some(text),
        Token::Sign(_) | Token::End => None,
    };
    let mut tokens = Tokenizer::new(text, false);
    let class =
        text_of(tokens.next()).filter(|class| !class.is_empty()).ok_or("the login module is missing")?;
    let flag = text_of(tokens.next()).and_then(|flag| ControlFlag::parse(&flag));
    flag.ok_or("`required` is missing after the login module")?;
    let mut options = BTreeMap::new();
    loop {
        let name = match tokens.next() {
            Token::Sign(';') => break,
            Token::End => {
                return Err("the final semicolon is missing, or a quotation mark or a backslash before it");
            }
            token => text_of(token).ok_or(OPTION)?,
        };
        let (Token::Sign('='), Some(value)) = (tokens.next(), text_of(tokens.next())) else {
            return Err(OPTION);
        };
        options.insert(Str::from(name), Secret::from(&*value));
    }
    match tokens.next() {
        Token::End => Ok(LoginModule { class: class.into(), options }),
        _ => Err("it has more than one login module, or text after the semicolon"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::Rng;

    fn options(text: &str) -> BTreeMap<Str, Secret> {
        parse(text).expect("legal").options
    }

    /// Goal: texts of Kafka's documentation read as Java reads them.
    #[test]
    fn modules_have_options() {
        let text = "org.apache.kafka.common.security.plain.PlainLoginModule required \n  username=\"admin\" \
                    password='a \"b\"\\u=;' // mine\n /* and\n*/ user_alice = \"x\\\\y\\\"\\101\" user_b=plain-1;";
        assert_eq!(&*parse(text).expect("legal").class, PLAIN);
        let expected = [
            ("password", "a \"b\"u=;"),
            ("user_alice", "x\\y\"A"),
            ("user_b", "plain-1"),
            ("username", "admin"),
        ];
        let expected = expected.map(|(name, value)| (Str::from(name), Secret::from(value)));
        assert_eq!(options(text), BTreeMap::from(expected));
        assert!(options("A required;").is_empty());
    }

    /// Goal: what is wrong is told in words, and no password with it.
    #[test]
    fn what_is_wrong_is_told_without_values() {
        for (text, word) in [
            ("", "login module is missing"),
            ("A", "required"),
            ("A password=\"x\";", "required"),
            ("A required password=\"secret\"", "semicolon"),
            ("A required password=\"secret;", "quotation mark"),
            ("A required password \"secret\";", "NAME"),
            ("A required password=;", "NAME"),
            ("A required password=1secret;", "NAME"),
            ("A required password=a@secret;", "NAME"),
            ("A required; B required;", "more than one"),
        ] {
            let reason = parse(text).expect_err(word);
            assert!(reason.contains(word) && !reason.contains("secret"), "{text}: {reason}");
        }
    }

    /// Goal: no user name or password changes, or becomes syntax, on its way through a text. Method: seeded random strings.
    #[test]
    fn a_written_module_reads_back() {
        const ALPHABET: [char; 16] =
            ['a', '0', '7', 'n', '"', '\'', '\\', '\n', '\r', ' ', ';', '=', '/', '*', '$', 'ü'];
        let mut rng = Rng::new(1);
        let mut draw =
            || (0..rng.bits() % 8).map(|_| ALPHABET[(rng.bits() % 16) as usize]).collect::<String>();
        for _ in 0..2_000 {
            let options = (0..3).map(|_| (Str::from(draw()), Secret::from(&*draw()))).collect();
            let module = LoginModule { class: PLAIN.into(), options };
            assert_eq!(parse(&module.to_text()), Ok(module));
        }
    }
}
