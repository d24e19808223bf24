//! `klamm storage certificates`: an authority for development, and certificates for nodes and clients.

use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf, absolute};

use clap::Args;
use p12_keystore::{Certificate, KeyStore, KeyStoreEntry, PrivateKey, PrivateKeyChain};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use serde_json::json;
use time::{Duration, OffsetDateTime};

use crate::context::Context;
use crate::exit::{Exit, Failure, Outcome};
use crate::render::{print_json, print_line};

/// Names of files that no client can have.
const TAKEN: [&str; 3] = ["ca", "server", "truststore"];
/// Every machine is called so by itself.
const LOOPBACK: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// Makes an authority for development and certificates for nodes and clients, and prints what to write into their files.
///
/// Run again in the same directory, it keeps the authority and makes the certificates anew.
#[derive(Debug, Args)]
pub struct Certificates {
    /// Output directory, created if missing
    #[arg(short, long, value_name = "DIR", default_value = "certificates")]
    directory: PathBuf,
    /// Host names and IP addresses of the nodes, in addition to localhost [default: this machine's name]
    #[arg(long, value_name = "HOST,...", value_delimiter = ',')]
    host: Vec<String>,
    /// Create a client certificate for the principal `User:NAME`
    #[arg(long, value_name = "NAME,...", value_delimiter = ',', default_value = "client")]
    client: Vec<String>,
    /// Validity period in days
    #[arg(long, value_name = "DAYS", default_value_t = 825, value_parser = clap::value_parser!(u16).range(1..))]
    days: u16,
    /// Password of the PKCS12 stores, for programs that do not read PEM
    #[arg(long, value_name = "PASSWORD", default_value = "changeit")]
    password: String,
}

/// Who signs.
struct Authority {
    issuer: Issuer<'static, KeyPair>,
    pem: String,
    der: Vec<u8>,
}

impl Certificates {
    pub fn run(&self, context: &Context) -> Outcome {
        let clients: Vec<&str> = self.client.iter().map(|name| name.trim()).collect();
        for name in &clients {
            check_name(name)?;
        }
        let directory = absolute(&self.directory).unwrap_or_else(|_| self.directory.clone());
        fs::create_dir_all(&directory).map_err(|error| unwritable(&directory, error))?;
        let authority = self.authority(&directory)?;
        let hosts = self.hosts();
        let node = self.certify(&directory, &authority, "server", &hosts)?;
        write(&directory.join("truststore.p12"), &self.truststore(&authority)?, false)?;
        let mut files = vec![("server".to_owned(), node_lines(&directory, &hosts[0]))];
        for name in &clients {
            self.certify(&directory, &authority, name, &[])?;
            files.push(((*name).to_owned(), client_lines(&directory, name)));
        }
        for (name, lines) in &files {
            write(&directory.join(format!("{name}.properties")), lines.as_bytes(), false)?;
        }
        tell(context, &directory, &files, node);
        Ok(())
    }

    /// Writes a new `server.pem` for these hosts, and a CA unless the directory has one.
    pub(crate) fn renew_server(directory: &Path, host: Vec<String>) -> Outcome {
        let options = Self {
            directory: directory.into(),
            host,
            client: Vec::new(),
            days: 825,
            password: "changeit".into(),
        };
        options.certify(directory, &options.authority(directory)?, "server", &options.hosts()).map(drop)
    }

    /// The one whose files are there, or a new one.
    fn authority(&self, directory: &Path) -> Result<Authority, Failure> {
        let (certificate, key) = (directory.join("ca.pem"), directory.join("ca.key"));
        if certificate.exists() && key.exists() {
            let read = |file: &Path| crate::text::read(file);
            let (pem, key) = (read(&certificate)?, read(&key)?);
            let key = KeyPair::from_pem(&key).map_err(|error| wrong(&directory.join("ca.key"), error))?;
            let issuer = Issuer::from_ca_cert_pem(&pem, key).map_err(|error| wrong(&certificate, error))?;
            let der = der_of(&pem).ok_or_else(|| wrong(&certificate, "it holds no certificate"))?;
            return Ok(Authority { issuer, pem, der });
        }
        let mut params = self.params("Klamm development authority", &[])?;
        params.not_after = OffsetDateTime::now_utc() + Duration::days(3650);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let pair = KeyPair::generate().map_err(unmade)?;
        let made = params.self_signed(&pair).map_err(unmade)?;
        write(&key, pair.serialize_pem().as_bytes(), true)?;
        write(&certificate, made.pem().as_bytes(), false)?;
        let (pem, der) = (made.pem(), made.der().to_vec());
        Ok(Authority { issuer: Issuer::new(params, pair), pem, der })
    }

    fn params(&self, name: &str, hosts: &[String]) -> Result<CertificateParams, Failure> {
        let mut params = CertificateParams::new(hosts).map_err(|error| {
            let why = format!("{} contains an invalid host name or IP address: {error}", hosts.join(","));
            Failure::new(Exit::Usage, "cannot create a certificate", why).next("correct --host")
        })?;
        params.distinguished_name = rcgen::DistinguishedName::new();
        params.distinguished_name.push(DnType::CommonName, name);
        // Clocks differ a little.
        params.not_before = OffsetDateTime::now_utc() - Duration::hours(1);
        params.not_after = OffsetDateTime::now_utc() + Duration::days(self.days.into());
        Ok(params)
    }

    /// Makes `NAME.pem` and `NAME.p12`: a key, its certificate, and that of the authority. Nodes are each other's clients.
    fn certify(
        &self,
        directory: &Path,
        authority: &Authority,
        name: &str,
        hosts: &[String],
    ) -> Result<OffsetDateTime, Failure> {
        let mut params = self.params(hosts.first().map_or(name, String::as_str), hosts)?;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        if !hosts.is_empty() {
            params.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
        }
        params.use_authority_key_identifier_extension = true;
        let pair = KeyPair::generate().map_err(unmade)?;
        let made = params.signed_by(&pair, &authority.issuer).map_err(unmade)?;
        let pem = format!("{}{}{}", pair.serialize_pem(), made.pem(), authority.pem);
        write(&directory.join(format!("{name}.pem")), pem.as_bytes(), true)?;
        let key = PrivateKey::from_der(pair.serialized_der()).map_err(unmade)?;
        let chain = [made.der().as_ref(), &authority.der].map(Certificate::from_der);
        let chain = chain.into_iter().collect::<Result<Vec<_>, _>>().map_err(unmade)?;
        let mut store = KeyStore::new();
        store.add_entry(name, KeyStoreEntry::PrivateKeyChain(PrivateKeyChain::new(name, key, chain)));
        let store = store.writer(&self.password).write().map_err(unmade)?;
        write(&directory.join(format!("{name}.p12")), &store, true)?;
        Ok(params.not_after)
    }

    fn truststore(&self, authority: &Authority) -> Result<Vec<u8>, Failure> {
        let mut store = KeyStore::new();
        let certificate = Certificate::from_der(&authority.der).map_err(unmade)?;
        store.add_entry("ca", KeyStoreEntry::Certificate(certificate));
        store.writer(&self.password).write().map_err(unmade)
    }

    /// What nodes are called, by others first.
    fn hosts(&self) -> Vec<String> {
        let given = self.host.iter().map(|host| host.trim().trim_matches(['[', ']']).to_owned());
        let mut hosts: Vec<String> = given.filter(|host| !host.is_empty()).collect();
        if hosts.is_empty() {
            let own = rustix::system::uname().nodename().to_string_lossy().into_owned();
            hosts.extend(Some(own).filter(|own| !own.is_empty()));
        }
        for name in LOOPBACK {
            if !hosts.iter().any(|host| host == name) {
                hosts.push(name.to_owned());
            }
        }
        hosts
    }
}

/// A name is a part of a file's, and of a principal's.
fn check_name(name: &str) -> Result<(), Failure> {
    let is_plain = |letter: char| letter.is_alphanumeric() || "-_.@".contains(letter);
    let why = if name.is_empty() || name.starts_with('.') || !name.chars().all(is_plain) {
        "a name may contain only letters, digits and - _ . @"
    } else if TAKEN.contains(&name.to_lowercase().as_str()) {
        "the name is reserved for another file"
    } else {
        return Ok(());
    };
    Err(Failure::new(Exit::Usage, format!("invalid client name `{name}`"), why).next("correct --client"))
}

fn unmade(error: impl std::fmt::Display) -> Failure {
    Failure::new(Exit::Failure, "cannot create a certificate", error)
}

fn wrong(file: &Path, why: impl std::fmt::Display) -> Failure {
    let next = "choose another directory with --directory";
    Failure::new(Exit::Failure, format!("cannot sign with {}", file.display()), why).next(next)
}

fn unwritable(file: &Path, error: impl std::fmt::Display) -> Failure {
    Failure::new(Exit::Failure, format!("cannot write {}", file.display()), error)
}

/// The first certificate of a text.
fn der_of(pem: &str) -> Option<Vec<u8>> {
    klamm_net::tls::certificates_in(pem).ok()?.into_iter().next()
}

/// Writes a file; one with a private key is for its owner alone.
fn write(file: &Path, content: &[u8], is_secret: bool) -> Result<(), Failure> {
    let mode = if is_secret { 0o600 } else { 0o644 };
    let written = OpenOptions::new().write(true).create(true).truncate(true).mode(mode).open(file).and_then(
        |mut open| {
            open.set_permissions(fs::Permissions::from_mode(mode))?;
            open.write_all(content)
        },
    );
    written.map_err(|error| unwritable(file, error))
}

/// A path in a properties file, where a backslash would have to be doubled.
fn shown(path: &Path) -> String {
    path.display().to_string().replace('\\', "\\\\")
}

/// A whole file for a node that is a cluster by itself.
fn node_lines(directory: &Path, host: &str) -> String {
    let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
    format!(
        "listeners=SSL://:9093\n\
         advertised.listeners=SSL://{host}:9093\n\
         security.inter.broker.protocol=SSL\n\
         ssl.keystore.type=PEM\n\
         ssl.keystore.location={}\n\
         ssl.truststore.type=PEM\n\
         ssl.truststore.location={}\n\
         ssl.client.auth=required\n\
         ssl.principal.mapping.rules=RULE:^CN=([^,]*)$/$1/,DEFAULT\n",
        shown(&directory.join("server.pem")),
        shown(&directory.join("ca.pem"))
    )
}

fn client_lines(directory: &Path, name: &str) -> String {
    format!(
        "security.protocol=SSL\n\
         ssl.truststore.type=PEM\n\
         ssl.truststore.location={}\n\
         ssl.keystore.type=PEM\n\
         ssl.keystore.location={}\n",
        shown(&directory.join("ca.pem")),
        shown(&directory.join(format!("{name}.pem")))
    )
}

fn tell(context: &Context, directory: &Path, files: &[(String, String)], until: OffsetDateTime) {
    let date = until.date().to_string();
    if context.is_json() {
        let written = files.iter().map(|(name, lines)| {
            let lines: Vec<&str> = lines.lines().collect();
            (name.clone(), json!({ "file": directory.join(format!("{name}.properties")), "lines": lines }))
        });
        print_json(&json!({
            "directory": directory,
            "until": date,
            "properties": written.collect::<serde_json::Map<_, _>>(),
        }));
        return;
    }
    for (name, lines) in files {
        let whom = if name == "server" { "a node" } else { "a client" };
        print_line(&format!("# {}, for {whom}", directory.join(format!("{name}.properties")).display()));
        print_line(lines);
    }
    print_line(&format!(
        "The certificates are valid until {date}. The directory also has PKCS12 stores for other programs."
    ));
    print_line(&format!("Try it:  klamm serve --config {}", directory.join("server.properties").display()));
    if let Some((name, _)) = files.get(1) {
        let file = directory.join(format!("{name}.properties"));
        print_line(&format!(
            "         klamm topic list -b localhost:9093 --command-config {}",
            file.display()
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Goal: no name leads out of the directory, or replaces another file.
    #[test]
    fn names_of_clients_are_names_of_files() {
        for name in ["alice", "team-a.reader", "müller", "a@b"] {
            assert_eq!(check_name(name), Ok(()), "{name}");
        }
        for name in ["", "..", "../x", "a/b", "a,b", "CA", "server"] {
            assert!(check_name(name).is_err(), "{name}");
        }
    }
}
