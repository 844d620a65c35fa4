//! Handshakes in memory, with certificates from OpenSSL.

use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio_rustls::rustls::version::{TLS12, TLS13};

use super::*;

const SCRIPT: &str = "
    for it in a b; do openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=pacs -keyout $it.key -out $it.pem; done
    openssl req -new -key a.key -subj /CN=pacs -out request
    openssl x509 -req -in request -signkey a.key -outform DER -out v1.cer
    openssl x509 -req -in request -signkey a.key -days -1 -out expired.pem
    openssl x509 -in a.pem -addtrust serverAuth -out trusted.pem
    openssl x509 -in a.pem -addtrust clientAuth -addreject serverAuth -out rejected.pem
    sed 's/^/  /' a.pem >indented.pem
    echo subjectAltName=DNS:other >names
    openssl x509 -req -in request -CA b.pem -CAkey b.key -extfile names -out other.pem";

fn folder() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let made = std::process::Command::new("sh").args(["-ec", SCRIPT]).current_dir(&folder).output().unwrap();
    assert!(made.status.success(), "{made:?}");
    folder
}

async fn handshake(server: &TlsAcceptor, client: &ClientConfig) -> String {
    let ((near, far), client) = (tokio::io::duplex(1 << 16), TlsConnector::from(Arc::new(client.clone())));
    let (outcome, _) = tokio::join!(client.connect("pacs.example".try_into().unwrap(), near), server.accept(far));
    outcome.map_or_else(|error| failure(&error, "ca_file").to_string(), |_| "connected".into())
}

#[tokio::test]
async fn a_pin_admits_only_that_certificate_with_its_key() {
    let folder = folder();
    for (served, key, trusted, expected) in [
        ("a.pem", "a.key", "a.pem", "connected"),
        ("v1.cer", "a.key", "v1.cer", "connected"),
        ("v1.cer", "b.key", "v1.cer", "BadSignature"),
        ("a.pem", "b.key", "a.pem", "BadSignature"),
        ("b.pem", "b.key", "a.pem", "in ca_file"),
        ("expired.pem", "a.key", "expired.pem", "renewed"),
        ("other.pem", "a.key", "b.pem", "use a host name"),
        ("other.pem", "a.key", "other.pem", "connected"),
    ] {
        let key = ring::sign::any_supported_type(&private_key(&folder.path().join(key)).unwrap()).unwrap();
        let pair = CertifiedKey::new(certificates(&folder.path().join(served)).unwrap(), key);
        let pair = Arc::new(SingleCertAndKey::from(pair));
        let client = client_config(folder.path(), Some(Path::new(trusted)), "ca_file", None).unwrap();
        for version in [&TLS12, &TLS13] {
            let server = ServerConfig::builder_with_provider(provider());
            let server = server.with_protocol_versions(&[version]).unwrap().with_no_client_auth();
            let outcome = handshake(&Arc::new(server.with_cert_resolver(pair.clone())).into(), &client).await;
            assert!(outcome.contains(expected), "{served} {trusted} {version:?}: {outcome}");
        }
    }
}

#[tokio::test]
async fn only_a_whole_and_matching_pair_replaces_the_one_in_use() {
    let folder = folder();
    let at = |name: &str| folder.path().join(name);
    let [old, new, key] = ["a.pem", "b.pem", "b.key"].map(|it| std::fs::read(at(it)).unwrap());
    std::fs::write(at("pin"), old).unwrap();
    let server = acceptor_of("http", &at("a.pem"), &at("a.key")).unwrap();
    let client = client_config(folder.path(), Some(&at("pin")), "ca_file", None).unwrap();
    for (file, content, warns, connects) in [
        ("a.pem", &new[..300], true, true),
        ("a.pem", &new[..], true, true),
        ("a.key", &key[..], false, false),
        ("pin", &new[..], false, true),
        ("pin", &new[..0], true, true),
    ] {
        std::fs::write(at(file), content).unwrap();
        let has_warning = watched::reload_all().iter().any(|it| it.as_str().contains(folder.path().to_str().unwrap()));
        assert_eq!((has_warning, handshake(&server, &client).await == "connected"), (warns, connects), "{file}");
    }
}

#[test]
fn trusted_and_indented_pem_are_read_but_a_rejected_certificate_is_not() {
    let folder = folder();
    let read = |name: &str| certificates(&folder.path().join(name)).ok();
    let plain = read("a.pem").unwrap();
    assert_eq!(["trusted.pem", "indented.pem", "rejected.pem"].map(read), [Some(plain.clone()), Some(plain), None]);
}
