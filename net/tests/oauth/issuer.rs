//! A scripted HTTP server, which may also act as a proxy.

use std::io::{self, BufRead as _, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use klamm_core::config::TlsSettings;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

type Script = dyn Fn(&str, usize) -> String + Send + Sync;

pub(crate) struct Issuer {
    pub(crate) url: String,
    requests: Arc<Mutex<Vec<String>>>,
}

impl Issuer {
    /// The script gets each request and its index. It returns the response, or nothing to stay silent.
    pub(crate) fn start(script: impl Fn(&str, usize) -> String + Send + Sync + 'static) -> Self {
        Self::listen(None, Arc::new(script))
    }

    /// The same over HTTPS. Also returns settings that trust its certificate, which is `ca.pem` in the directory.
    pub(crate) fn start_tls(
        directory: &Path,
        script: impl Fn(&str, usize) -> String + Send + Sync + 'static,
    ) -> (Self, TlsSettings) {
        let key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
        openssl(directory, &format!("req -x509 {key} -keyout ca.key -out ca.pem -subj /CN=ca"));
        let leaf =
            "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE -CA ca.pem -CAkey ca.key";
        openssl(directory, &format!("req -x509 {key} -keyout tls.key -out tls.pem -subj /CN=issuer {leaf}"));
        let chain = vec![CertificateDer::from_pem_file(directory.join("tls.pem")).expect("a certificate")];
        let key = PrivateKeyDer::from_pem_file(directory.join("tls.key")).expect("a key");
        #[expect(deprecated, reason = "ring is the only provider in this build")]
        let config = rustls::ServerConfig::builder().with_no_client_auth().with_single_cert(chain, key);
        let ca = directory.join("ca.pem").display().to_string();
        let trust = TlsSettings::read(|key| (key == "ssl.truststore.location").then(|| (key.into(), &*ca)));
        (Self::listen(Some(Arc::new(config.expect("a pair"))), Arc::new(script)), trust.expect("valid"))
    }

    fn listen(tls: Option<Arc<rustls::ServerConfig>>, script: Arc<Script>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let scheme = if tls.is_some() { "https" } else { "http" };
        let url = format!("{scheme}://{}", listener.local_addr().expect("an address"));
        let requests: Arc<Mutex<Vec<String>>> = Arc::default();
        let seen = Arc::clone(&requests);
        std::thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                let (tls, script, seen) = (tls.clone(), Arc::clone(&script), Arc::clone(&seen));
                std::thread::spawn(move || {
                    let raw = socket.try_clone()?;
                    let Some(tls) = tls else { return serve(socket, raw, &*script, &seen) };
                    let session = rustls::ServerConnection::new(tls).map_err(io::Error::other)?;
                    serve(rustls::StreamOwned::new(session, socket), raw, &*script, &seen)
                });
            }
        });
        Self { url, requests }
    }

    pub(crate) fn requests(&self) -> Vec<String> {
        self.requests.lock().expect("no panic").clone()
    }

    pub(crate) async fn has_seen(&self, count: usize) {
        for _ in 0..6000 {
            if self.requests().len() >= count {
                return;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        panic!("only {:?}", self.requests());
    }
}

fn serve(
    stream: impl Read + Write,
    mut raw: TcpStream,
    script: &Script,
    seen: &Mutex<Vec<String>>,
) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    loop {
        let mut request = String::new();
        while !request.ends_with("\r\n\r\n") {
            if stream.read_line(&mut request)? == 0 {
                return Ok(());
            }
        }
        let length = request.lines().find_map(|line| line.strip_prefix("Content-Length: ")?.parse().ok());
        stream.by_ref().take(length.unwrap_or(0)).read_to_string(&mut request)?;
        let index = {
            let mut seen = seen.lock().expect("no panic");
            seen.push(request.clone());
            seen.len() - 1
        };
        let response = script(&request, index);
        stream.get_mut().write_all(response.as_bytes())?;
        if let Some(target) =
            request.strip_prefix("CONNECT 127.0.0.1:").filter(|_| response.contains(" 200 "))
        {
            let mut server =
                TcpStream::connect(format!("127.0.0.1:{}", target.split(' ').next().expect("a port")))?;
            let (mut from, mut to) = (raw.try_clone()?, server.try_clone()?);
            std::thread::spawn(move || io::copy(&mut from, &mut to));
            return io::copy(&mut server, &mut raw).map(drop);
        }
    }
}

/// `head` is a status, optionally followed by header lines.
pub(crate) fn response(head: &str, body: &str) -> String {
    format!("HTTP/1.1 {head}\r\nContent-Length: {}\r\n\r\n{body}", body.len())
}

pub(crate) fn openssl(directory: &Path, arguments: &str) {
    let done = Command::new("openssl").args(arguments.split(' ')).current_dir(directory).output();
    let done = done.expect("openssl is installed");
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
}
