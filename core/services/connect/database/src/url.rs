//! `jdbc:` URLs.

use klamm_connect_api::Access;
use percent_encoding::percent_decode_str;

use crate::dialect::Dialect;
use crate::target::Target;

const FORMS: &str = "The URL must have the form jdbc:postgresql://HOST:PORT/DATABASE, jdbc:mysql://HOST:PORT/DATABASE \
     or jdbc:mariadb://HOST:PORT/DATABASE";

impl Target {
    /// Parses a URL of the JDBC driver of PostgreSQL, MySQL or MariaDB. The URL's own properties override `properties`.
    ///
    /// # Errors
    /// The URL or a property is invalid or not supported. The message shows no password.
    pub fn from_url(url: &str, properties: &[(&str, &str)], access: &Access) -> Result<Self, String> {
        let (url, query) = url.trim().split_once('?').unwrap_or((url.trim(), ""));
        let (driver, rest) = url.strip_prefix("jdbc:").and_then(|rest| rest.split_once(':')).ok_or(FORMS)?;
        let dialect = match driver {
            "postgresql" => Dialect::Postgres,
            "mysql" | "mariadb" => Dialect::MySql,
            _ => return Err(format!("{FORMS}. Other databases are not supported")),
        };
        let (authority, database) = match rest.strip_prefix("//") {
            Some(rest) => rest.split_once('/').unwrap_or((rest, "")),
            None if dialect == Dialect::Postgres && !rest.contains(':') => ("", rest.trim_start_matches('/')),
            None => return Err(FORMS.into()),
        };
        // MariaDB's driver takes values as they are, and the others decode them as a form.
        let decode = |text: &str| if driver == "mariadb" { Ok(text.to_owned()) } else { decode(text) };
        let mut own = Vec::new();
        let (account, address) = authority.rsplit_once('@').unwrap_or(("", authority));
        for (name, value) in ["user", "password"].into_iter().zip(account.splitn(2, ':')) {
            if !value.is_empty() {
                own.push((name, decode(value)?));
            }
        }
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            own.push((name, decode(value)?));
        }
        let hosts: Vec<_> = address.split(',').map(host_and_port).collect::<Result<_, _>>()?;
        let (host, port) = hosts[0];
        let mut target = Self::new(dialect, host, access);
        target.other_hosts =
            hosts[1..].iter().map(|(host, port)| ((*host).into(), port.unwrap_or(target.port))).collect();
        target.port = port.unwrap_or(target.port);
        target.database = decode(database)?;
        let own = own.iter().map(|(name, value)| (*name, value.as_str()));
        target.set_properties(properties.iter().copied().chain(own))?;
        Ok(target)
    }

    /// If `hosts` is a list such as `a,b:5433`, connects to the one that accepts writes. The present port is their default.
    #[doc(hidden)]
    pub fn follow_primary(&mut self, hosts: &str) -> Result<(), &'static str> {
        if hosts.contains(',') {
            let complete = |address: &str| {
                host_and_port(address.trim()).map(|(host, port)| (host.to_owned(), port.unwrap_or(self.port)))
            };
            self.other_hosts = hosts.split(',').map(complete).collect::<Result<_, _>>()?;
            ((self.host, self.port), self.role) = (self.other_hosts.remove(0), crate::Role::Only(true));
        }
        Ok(())
    }
}

fn host_and_port(address: &str) -> Result<(&str, Option<u16>), &'static str> {
    let (host, port) = match address.strip_prefix('[') {
        Some(rest) => rest.split_once(']').ok_or(FORMS)?,
        None => address.split_at(address.find(':').unwrap_or(address.len())),
    };
    if !host.chars().all(|character| character.is_ascii_alphanumeric() || "-._:%".contains(character)) {
        return Err("The host in the URL is neither a host name nor an IP address");
    }
    let number = port.strip_prefix(':').and_then(|port| port.parse().ok()).filter(|port| *port != 0);
    if number.is_none() && !port.is_empty() {
        return Err("The port in the URL must be a number from 1 to 65535");
    }
    Ok((if host.is_empty() { "localhost" } else { host }, number))
}

fn decode(text: &str) -> Result<String, &'static str> {
    match percent_decode_str(&text.replace('+', " ")).decode_utf8() {
        Ok(text) if !text.contains('\0') => Ok(text.into_owned()),
        _ => Err("The URL contains a percent-encoded NUL, or bytes that are not UTF-8"),
    }
}

#[cfg(test)]
mod tests {
    use klamm_connect_api::remote::TlsMode;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn parse(url: &str) -> Result<Target, String> {
        Target::from_url(url, &[("user", "given")], &Access::default())
    }

    #[test]
    fn a_url_gives_address_database_and_account() {
        for (url, expected) in [
            ("jdbc:postgresql://db/shop", "db:5432 shop given"),
            ("jdbc:postgresql:shop", "localhost:5432 shop given"),
            ("jdbc:postgresql://[::1]:1/a%20b?user=u%40x", "[::1]:1 a b u@x"),
            ("jdbc:mysql://u:p@db:7?useUnicode=true&serverTimezone=UTC", "db:7  u"),
            ("jdbc:mariadb://db/shop?user=a+b%20", "db:3306 shop a+b%20"),
        ] {
            let target = parse(url).unwrap();
            assert_eq!(format!("{target} {} {}", target.database, target.user), expected);
        }
    }

    #[test]
    fn the_properties_of_each_driver_choose_the_tls_mode() {
        for (query, mode) in [
            ("", TlsMode::Preferred),
            ("ssl=true", TlsMode::VerifyFull),
            ("sslmode=require&ssl=true", TlsMode::Required),
            ("sslmode=require&sslrootcert=/ca.pem", TlsMode::VerifyCa),
            ("ssl&sslfactory=org.postgresql.ssl.NonValidatingFactory", TlsMode::Required),
            ("trustStore=/ca.jks", TlsMode::VerifyCa),
            ("useSSL=false", TlsMode::Disabled),
            ("useSSL=true&verifyServerCertificate=false", TlsMode::Required),
            ("verifyServerCertificate=true", TlsMode::VerifyCa),
            ("sslMode=VERIFY_IDENTITY", TlsMode::VerifyFull),
        ] {
            assert_eq!(parse(&format!("jdbc:mysql://db/d?{query}")).unwrap().tls.mode, mode, "{query}");
        }
    }

    #[test]
    fn what_is_not_supported_is_refused_without_showing_the_password() {
        for url in [
            "postgresql://u:secret@db/d",
            "jdbc:oracle:thin:u/secret@db",
            "jdbc:mysql:replication://a/d?password=secret",
            "jdbc:mysql://u:secret/x@db/d",
            "jdbc:postgresql://a,b:c/d?password=secret",
            "jdbc:postgresql://a:0/d",
            "jdbc:postgresql://a/d?password=secret%00",
            "jdbc:postgresql://a/d?sslmode=secret",
            "jdbc:postgresql://a/d?sslhostnameverifier=secret",
            "jdbc:postgresql://a/d?channelBinding=require",
            "jdbc:mysql://a/d?socksProxyHost=secret",
            "jdbc:mysql://a/d?defaultAuthenticationPlugin=secret",
        ] {
            assert!(!parse(url).unwrap_err().contains("secret"), "{url}");
        }
        let target = parse("jdbc:mysql://a/d?password=secret&trustStorePassword=secret").unwrap();
        assert!(!format!("{target:?}").contains("secret"));
    }

    #[test]
    fn further_hosts_are_kept_and_harmless_properties_cause_a_warning() {
        let target = parse(
            "jdbc:mysql://a:1,[::1],c:3/d?serverTimezone=Asia/Shanghai&ds.pool.size=5&characterEncoding=gbk",
        )
        .unwrap();
        assert_eq!((target.port, target.other_hosts), (1, vec![("::1".into(), 3306), ("c".into(), 3)]));
        assert!(
            matches!(&target.warnings[..], [zone, pool] if zone.contains("serverTimezone") && pool.contains("ds.pool.size"))
        );
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 200, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn an_encoded_password_is_read_back(password in "[^\0]{1,12}", rest in "[\\[\\]:/@?&=%a1é]{0,12}") {
            let encoded = percent_encoding::utf8_percent_encode(&password, percent_encoding::NON_ALPHANUMERIC);
            let target = parse(&format!("jdbc:postgresql://db/d?password={encoded}")).unwrap();
            prop_assert_eq!(target.password.unwrap().reveal().to_owned(), password);
            let arbitrary = parse(&format!("jdbc:mysql://{rest}"));
            prop_assert!(arbitrary.is_err() || !arbitrary.unwrap().host.is_empty());
        }
    }
}
