//! The certificate files and revocation lists that a configuration names: their reloading and their end dates.

mod presented;
mod revocation;

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use tessera_site::features::consultation::signatures::{Summary, summarise};
use tessera_site::finding::Finding;
use tessera_site::message;

pub use self::presented::presented;
pub use self::revocation::Revocations;
use crate::config::Config;
use crate::home::Home;
use crate::tls::watched::{self, Files, Watched};
use crate::{locked, say, tls};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Kind {
    /// Of a chain that this node presents.
    Own,
    /// An authority, or a pinned peer.
    Trusted,
    SignatureRoot,
    /// Of the chain at a public URL, which may be a proxy's.
    Presented,
    RevocationList,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct EndDate {
    pub kind: Kind,
    /// Such as `[http] tls_certificate`.
    pub setting: String,
    /// A path, or a URL without its query.
    pub source: String,
    /// The common name of a certificate's subject, or of a list's issuer.
    pub name: String,
    /// Zero for a list.
    pub begins_ms: u64,
    pub ends_ms: u64,
}

fn millis(seconds: i64) -> u64 {
    u64::try_from(seconds).unwrap_or(0).saturating_mul(1_000)
}

impl EndDate {
    fn of(kind: Kind, setting: &str, source: String, it: &Summary) -> Self {
        Self {
            kind,
            setting: setting.to_owned(),
            source,
            name: it.name.clone(),
            begins_ms: millis(*it.validity.start()),
            ends_ms: millis(*it.validity.end()),
        }
    }

    pub fn of_signature_root(certificate: &[u8]) -> Option<Self> {
        Some(Self::of(Kind::SignatureRoot, "signature-trust", String::new(), &summarise(certificate).ok()?))
    }
}

/// Certificate files, each with the setting that names it.
pub struct Inventory {
    directory: PathBuf,
    files: Vec<(String, Files)>,
}

impl Inventory {
    pub fn empty(directory: &Path) -> Self {
        Self { directory: directory.to_owned(), files: Vec::new() }
    }

    pub fn of(config: &Config, directory: &Path) -> Self {
        let mut all = Self::empty(directory);
        all.add("[http] tls_certificate", &config.http.tls_certificate, &config.http.tls_key);
        if config.dicom.tls_listen.is_some() {
            all.add("[dicom] tls_certificate", &config.dicom.tls_certificate, &config.dicom.tls_key);
            all.add("[dicom] tls_client_ca", &config.dicom.tls_client_ca, &None);
        }
        config.portal.iter().for_each(|it| all.add("[portal] tls_certificate", &it.tls_certificate, &it.tls_key));
        config.hl7.iter().for_each(|it| all.add("[hl7] tls_certificate", &it.tls_certificate, &it.tls_key));
        config.alerts.iter().for_each(|it| all.add("[alerts] webhook_ca_file", &it.webhook_ca_file, &None));
        config.oidc.iter().for_each(|it| all.add("[oidc] ca_file", &it.ca_file, &None));
        config.signature.iter().for_each(|it| all.add("[signature] ca_file", &it.ca_file, &None));
        config.off_site.iter().for_each(|it| all.add("[[off_site]] ca_file", &it.ca_file, &None));
        config.platform.iter().for_each(|it| all.add("[[platform]] ca_file", &it.ca_file, &None));
        for it in &config.results {
            all.add("[[results]] ca_file", &it.ca_file, &None);
            all.add("[[results]] tls_certificate", &it.tls_certificate, &it.tls_key);
        }
        if let Some(it) = &config.audit_export {
            all.add("[audit_export] ca_file", &it.ca_file, &None);
            all.add("[audit_export] tls_certificate", &it.tls_certificate, &it.tls_key);
        }
        if let Some(it) = &config.consultation {
            all.add("[consultation] webhook_ca_file", &it.webhook_ca_file, &None);
            all.add("[consultation] sms_ca_file", &it.sms_ca_file, &None);
        }
        if let Some(it) = &config.trust {
            all.add("[trust] revocation_issuers_file", &it.revocation_issuers_file, &None);
            all.add("[trust] revocation_ca_file", &it.revocation_ca_file, &None);
        }
        all
    }

    /// With a key, the certificates are this node's own.
    pub fn add(&mut self, setting: &str, certificates: &Option<PathBuf>, key: &Option<PathBuf>) {
        let files = certificates.as_ref().map(|it| Files::new(&self.directory, it, key.as_deref()));
        self.files.extend(files.map(|it| (setting.to_owned(), it)));
    }

    /// Of what this process uses, or else of what the files hold. It blocks.
    pub fn end_dates(&self) -> Vec<EndDate> {
        let mut all = Vec::new();
        for (setting, files) in &self.files {
            let Ok(watched) = files.watch() else { continue };
            let (kind, source) =
                (if files.key.is_some() { Kind::Own } else { Kind::Trusted }, files.certificates.display());
            all.extend(watched.current().summaries.iter().map(|it| EndDate::of(kind, setting, source.to_string(), it)));
        }
        all
    }

    fn watch(&self) -> (Vec<Arc<Watched>>, Vec<Finding>) {
        let (mut usable, mut findings) = (Vec::new(), Vec::new());
        for (setting, files) in &self.files {
            match files.watch() {
                Ok(it) => usable.push(it),
                Err(error) => {
                    let (file, cause) = (files.certificates.display(), say::coded(&error));
                    let text = message!("replace the unusable certificate file {file} of {setting}: {cause}");
                    findings.push(Finding::error("certificate.unusable", text));
                }
            }
        }
        (usable, findings)
    }
}

/// Keeps the last good content of files whose clients exist only during a call.
#[derive(Default)]
pub struct Reloader(Mutex<Vec<Arc<Watched>>>);

impl Reloader {
    /// It blocks. The configuration's unusable files are left to [`check_files`].
    pub fn reload(&self, configured: &Inventory, devices: &Inventory) -> Vec<Finding> {
        let (mut usable, mut findings) = devices.watch();
        usable.extend(configured.watch().0);
        *locked(&self.0) = usable;
        findings.extend(watched::reload_all().into_iter().map(|it| Finding::warning("certificate.not_reloaded", it)));
        findings
    }
}

/// The configured files of which nothing can be used, and the certificates that are for another host.
pub fn check_files(config: &Config, home: &Home) -> Vec<Finding> {
    let mut findings = Inventory::of(config, home.root()).watch().1;
    // Behind a proxy, browsers see the proxy's certificate.
    let is_direct = config.trust.as_ref().is_none_or(|it| it.proxies.is_empty());
    let console = config.http.tls_certificate.as_ref().filter(|_| is_direct).zip(config.http.hosts.first().cloned());
    let portal = config.portal.as_ref().filter(|it| it.trusted_proxies.is_empty()).and_then(|it| {
        Some((
            it.tls_certificate.as_ref()?,
            openidconnect::url::Url::parse(&it.public_url).ok()?.host_str()?.to_owned(),
        ))
    });
    findings.extend(console.into_iter().chain(portal).filter_map(|it| wrong_host(&home.root().join(it.0), &it.1)));
    findings
}

fn wrong_host(file: &Path, host: &str) -> Option<Finding> {
    let is_wrong = tls::certificates(file).is_ok() && tls::check_host(file, host.trim_matches(['[', ']'])).is_err();
    let text = message!(
        "the certificate in {} is not for {host}, so browsers refuse it: replace it with one that lists this name",
        file.display()
    );
    is_wrong.then(|| Finding::warning("certificate.wrong_host", text))
}

/// Of every configured certificate and revocation list, also for a stopped node. It blocks.
pub fn end_dates(config: &Config, directory: &Path) -> Vec<EndDate> {
    [Inventory::of(config, directory).end_dates(), Revocations::open(config, directory).end_dates()].concat()
}
