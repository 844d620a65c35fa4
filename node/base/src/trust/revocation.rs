//! Refreshes revocation lists from files and URLs, and keeps them in the node's directory.
//!
//! A list is replaced only by a verified later one of its series, whichever source has it. So neither an old copy nor
//! another authority's list lifts a revocation.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use http_body_util::Empty;
use hyper::header::{CACHE_CONTROL, LOCATION};
use openidconnect::url::Url;
use tessera_site::features::consultation::signatures::RevocationList;
use tessera_site::finding::Finding;
use tessera_site::message;
use tessera_site::text::Message;
use tokio_rustls::rustls::pki_types::CertificateRevocationListDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;

use super::{EndDate, Kind, millis};
use crate::config::{Config, TrustConfig};
use crate::http_client::HttpClient;
use crate::tls::watched::Files;
use crate::{home, locked, say, time};

const FOLDER: &str = "revocation";
const LIST_BYTES_MAX: usize = 32 << 20;
const DOWNLOAD_TIME_MAX: Duration = Duration::from_secs(120);
const FILE_PAUSE: Duration = Duration::from_secs(5);
const URL_PAUSE: Duration = Duration::from_secs(3_600);
const RETRY_PAUSE: Duration = Duration::from_secs(60);
const DAY_MS: u64 = 86_400_000;
/// Of a list that names no next update.
const LIFETIME_MS: u64 = 7 * DAY_MS;

pub struct Revocations {
    config: TrustConfig,
    directory: PathBuf,
    /// By file name: the source's prefix, then the series.
    held: Mutex<BTreeMap<String, Arc<RevocationList>>>,
    /// By source: the hash of what it last gave, or why that was not accepted.
    attempts: Mutex<BTreeMap<String, Result<blake3::Hash, Message>>>,
}

fn prefix(source: &str) -> String {
    hex::encode(&blake3::hash(source.as_bytes()).as_bytes()[..8])
}

/// A query may be a secret.
fn shown(source: &str) -> &str {
    source.split('?').next().unwrap_or(source)
}

fn ends_ms(list: &RevocationList) -> u64 {
    list.next_update.map_or(millis(list.issued) + LIFETIME_MS, millis)
}

/// From DER, PEM or bare Base64.
fn parse(bytes: &[u8]) -> Option<RevocationList> {
    RevocationList::parse(bytes).ok().or_else(|| {
        let text = str::from_utf8(bytes).ok()?.trim_start_matches('\u{feff}');
        let encoded = match &Vec::from_iter(CertificateRevocationListDer::pem_slice_iter(text.as_bytes()))[..] {
            [] => data_encoding::BASE64.decode(String::from_iter(text.split_whitespace()).as_bytes()).ok()?,
            [Ok(only)] => only.to_vec(),
            _ => return None,
        };
        RevocationList::parse(&encoded).ok()
    })
}

impl Revocations {
    /// Reads the kept lists. A damaged one counts as missing.
    pub fn open(config: &Config, directory: &Path) -> Self {
        let files = std::fs::read_dir(directory.join(FOLDER)).into_iter().flatten().flatten();
        let held = files.filter_map(|it| {
            Some((it.file_name().into_string().ok()?, Arc::new(parse(&std::fs::read(it.path()).ok()?)?)))
        });
        let config = config.trust.clone().unwrap_or_default();
        Self { config, directory: directory.to_owned(), held: Mutex::new(held.collect()), attempts: Mutex::default() }
    }

    pub fn sources(&self) -> &[String] {
        &self.config.revocation_lists
    }

    /// The latest of each series.
    pub fn lists(&self) -> Vec<Arc<RevocationList>> {
        let mut all = Vec::from_iter(locked(&self.held).values().cloned());
        all.sort_by(|a, b| (&a.series, b.order()).cmp(&(&b.series, a.order())));
        all.dedup_by(|a, b| a.series == b.series);
        all
    }

    fn latest_from(&self, source: &str) -> Option<Arc<RevocationList>> {
        let (held, prefix) = (locked(&self.held), prefix(source));
        held.iter().filter(|it| it.0.starts_with(&prefix)).map(|it| it.1).max_by_key(|it| it.order()).cloned()
    }

    /// Reads a source once, and returns when to read it again. `roots` are those of `signature-trust`.
    pub async fn refresh(self: &Arc<Self>, source: &str, roots: Vec<Vec<u8>>) -> Duration {
        let (this, name, is_url) = (self.clone(), source.to_owned(), source.contains("://"));
        let downloaded = if is_url { Some(self.download(source).await) } else { None };
        let accepting = tokio::task::spawn_blocking(move || {
            let bytes = downloaded.unwrap_or_else(|| Ok(std::fs::read(this.directory.join(&name))?))?;
            this.accept(&name, &bytes, roots)
        });
        let outcome = accepting.await.unwrap_or_else(|it| Err(it.into())).map_err(|it| say::coded(&it));
        let current = self.latest_from(source).filter(|_| outcome.is_ok());
        locked(&self.attempts).insert(source.to_owned(), outcome);
        let left = Duration::from_millis(current.map_or(0, |it| ends_ms(&it).saturating_sub(time::now_ms())));
        if is_url { (left / 2).clamp(RETRY_PAUSE, URL_PAUSE) } else { FILE_PAUSE }
    }

    async fn download(&self, url: &str) -> anyhow::Result<Vec<u8>> {
        let client =
            HttpClient::new(&self.directory, self.config.revocation_ca_file.as_deref(), "[trust] revocation_ca_file")?;
        let request = hyper::Request::get(Url::parse(url)?.as_str())
            .header(CACHE_CONTROL, "no-cache")
            .body(Empty::<Bytes>::new())?;
        let exchange = client.exchange(request, LIST_BYTES_MAX, DOWNLOAD_TIME_MAX);
        let response =
            tokio::time::timeout(DOWNLOAD_TIME_MAX, exchange).await.context("the server does not answer")??;
        ensure!(!response.headers().contains_key(LOCATION), "the address redirects; configure the final one");
        ensure!(response.status().is_success(), "HTTP {}", response.status().as_u16());
        Ok(response.into_body())
    }

    fn accept(&self, source: &str, bytes: &[u8], mut issuers: Vec<Vec<u8>>) -> anyhow::Result<blake3::Hash> {
        let hash = blake3::hash(bytes);
        if locked(&self.attempts).get(source) == Some(&Ok(hash)) {
            return Ok(hash);
        }
        let list = parse(bytes).context("it is not one complete revocation list")?;
        if let Some(file) = &self.config.revocation_issuers_file {
            let listed = Files::new(&self.directory, file, None).watch().with_context(|| file.display().to_string())?;
            issuers.extend(listed.current().certificates.iter().map(|it| it.to_vec()));
        }
        ensure!(
            issuers.iter().any(|it| list.is_issued_by(it)),
            "no known authority signed it; put its issuer's certificate in [trust] revocation_issuers_file"
        );
        // It would shut out every list until that date.
        ensure!(
            millis(list.issued) <= time::now_ms() + DAY_MS,
            "it is dated in the future; check this machine's clock"
        );
        let (folder, name) = (self.directory.join(FOLDER), format!("{}-{}.crl", prefix(source), list.series));
        ensure!(
            locked(&self.held).get(&name).is_none_or(|it| it.order() <= list.order()),
            "it is older than the list in use"
        );
        // It applies even if the disk is full.
        locked(&self.held).insert(name.clone(), Arc::new(list));
        std::fs::create_dir_all(&folder)?;
        home::sync_entry_of(&folder)?;
        home::replace(&folder.join(name), bytes, 0o600)?;
        Ok(hash)
    }

    pub fn findings(&self, now_ms: u64) -> Vec<Finding> {
        let mut all = Vec::new();
        for source in self.sources() {
            let name = shown(source);
            if self.latest_from(source).is_none_or(|it| ends_ms(&it) < now_ms) {
                let text = message!(
                    "there is no current revocation list from {name}, so a revoked certificate may be accepted: get the authority's latest list"
                );
                all.push(Finding::warning("revocation.stale", text));
            }
            if let Some(Err(cause)) = locked(&self.attempts).get(source) {
                all.push(Finding::warning(
                    "revocation.not_refreshed",
                    message!("cannot refresh the revocation list {name}: {cause}"),
                ));
            }
        }
        all
    }

    pub fn end_dates(&self) -> Vec<EndDate> {
        let held = self.sources().iter().filter_map(|it| Some((shown(it).to_owned(), self.latest_from(it)?)));
        let (kind, setting) = (Kind::RevocationList, "[trust] revocation_lists");
        held.map(|(source, it)| EndDate {
            kind,
            setting: setting.into(),
            source,
            name: it.issuer.clone(),
            begins_ms: 0,
            ends_ms: ends_ms(&it),
        })
        .collect()
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    const SCRIPT: &str = r"
        printf '[ca]\ndefault_ca=it\n[it]\ndatabase=index\ndefault_md=sha256\n' >cnf; :>index
        for it in ca forger; do openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -keyout $it.key -out $it.pem; done
        for it in ca-2020 ca-2021 ca-2090 forger-2022; do
            openssl ca -config cnf -gencrl -cert ${it%-*}.pem -keyfile ${it%-*}.key -out $it \
                -crl_lastupdate ${it#*-}0101000000Z -crl_nextupdate ${it#*-}0201000000Z
        done";

    async fn serve(listener: tokio::net::TcpListener, file: PathBuf) -> std::io::Result<()> {
        loop {
            let (mut stream, body) = (listener.accept().await?.0, std::fs::read_to_string(&file)?);
            stream.read_u8().await?;
            stream
                .write_all(format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len()).as_bytes())
                .await?;
            drop(stream.read_to_end(&mut Vec::new()).await);
        }
    }

    #[tokio::test]
    async fn only_a_verified_later_list_replaces_the_kept_one() {
        let folder = tempfile::tempdir().unwrap();
        let made = std::process::Command::new("sh").args(["-ec", SCRIPT]).current_dir(&folder).output().unwrap();
        assert!(made.status.success(), "{made:?}");
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let keys = format!(
            "revocation_issuers_file = 'ca.pem'\nrevocation_lists = ['list', 'http://{}/']",
            listener.local_addr().unwrap()
        );
        let config: Config = toml::from_str(&format!("name = 'a'\nsite = []\n[trust]\n{keys}")).unwrap();
        tokio::spawn(serve(listener, folder.path().join("list")));
        for (offered, year, refusal) in [
            ("ca-2020", "2020", None),
            ("ca-2021", "2021", None),
            ("ca-2020", "2021", Some("older")),
            ("forger-2022", "2021", Some("no known authority")),
            ("ca-2090", "2021", Some("future")),
            ("cnf", "2021", Some("not one complete")),
        ] {
            std::fs::copy(folder.path().join(offered), folder.path().join("list")).unwrap();
            let restarted = Arc::new(Revocations::open(&config, folder.path()));
            for source in restarted.sources() {
                restarted.refresh(source, Vec::new()).await;
            }
            let ends = ends_ms(&restarted.lists()[0]);
            assert!(time::rfc3339(ends).starts_with(year), "{offered}");
            let found = Vec::from_iter(restarted.findings(ends).iter().map(|it| it.text().to_string()));
            assert_eq!(found.len(), refusal.map_or(0, |_| 2), "{found:?}");
            assert!(found.iter().all(|it| it.contains(refusal.unwrap())), "{found:?}");
            assert_eq!(restarted.findings(ends + 1)[0].code, "revocation.stale");
        }
    }
}
