//! The governed document `signature-trust`: the alliance's roots, and whose each certificate is.

use std::collections::BTreeMap;

use serde::Deserialize;
use tessera_clinical::LineError;
use tessera_consensus::SiteId;
use toml::Spanned;

use crate::message;

/// A site, and a user name in lower case.
type Signer = (SiteId, String);

fn signer(site: &SiteId, user: &str) -> Signer {
    (site.clone(), user.trim().to_lowercase())
}

#[derive(Default)]
pub struct Trust {
    roots: Vec<Vec<u8>>,
    fingerprints: BTreeMap<Signer, Vec<String>>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Document {
    root: Vec<Root>,
    signer: Vec<Binding>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Root {
    certificate: Spanned<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Binding {
    expert: Spanned<String>,
    sha256: Spanned<String>,
}

/// Removes OpenSSL's label, separators, and the invisible marks that Windows copies with a fingerprint.
fn bare_fingerprint(text: &str) -> String {
    let is_filler = |it: char| it.is_whitespace() || matches!(it, ':' | '：' | '\u{200b}'..='\u{200f}' | '\u{feff}');
    text.replace(is_filler, "").to_lowercase().trim_start_matches("sha256fingerprint=").to_owned()
}

impl Trust {
    /// It explains the format and trusts nobody.
    pub const DEFAULT: &'static str = include_str!("trust.toml");

    pub fn parse(text: &str) -> Result<Self, LineError> {
        let error = |offset: usize, cause: &str| {
            LineError::new(1 + text.bytes().take(offset).filter(|it| *it == b'\n').count(), cause)
        };
        let document = toml::from_str::<Document>(text);
        let document = document.map_err(|it| error(it.span().map_or(0, |it| it.start), it.message()))?;
        let (mut this, mut holders) = (Self::default(), BTreeMap::new());
        for Root { certificate } in document.root {
            let invalid = |_| error(certificate.span().start, "this is not one authority's certificate in PEM format");
            this.roots.push(tessera_pki::parse_root(certificate.get_ref()).map_err(invalid)?);
        }
        for Binding { expert, sha256 } in document.signer {
            let parts = expert.get_ref().trim().rsplit_once('@').filter(|it| !it.0.is_empty());
            let key = parts.and_then(|(user, site)| Some(signer(&site.parse::<SiteId>().ok()?, user)));
            let key = key.ok_or_else(|| error(expert.span().start, "write the signer as USER@SITE"))?;
            let (at, fingerprint) = (sha256.span().start, bare_fingerprint(sha256.get_ref()));
            if fingerprint.len() != 64 || hex::decode(&fingerprint).is_err() {
                return Err(error(at, "a SHA-256 fingerprint has 64 hexadecimal digits"));
            }
            // One doctor may work at two hospitals.
            if holders.insert((key.0.clone(), fingerprint.clone()), key.1.clone()).is_some_and(|it| it != key.1) {
                return Err(error(at, "this certificate is already listed for another doctor"));
            }
            this.fingerprints.entry(key).or_default().push(fingerprint);
        }
        Ok(this)
    }

    /// Refuses a draft that parses but cannot be meant. The default text remains the way to trust nobody.
    pub(crate) fn check_draft(text: &str, sites: &[SiteId]) -> Result<(), String> {
        let this = Self::parse(text).map_err(|it| it.to_string())?;
        if this.roots.is_empty() && (text.trim().is_empty() || !this.fingerprints.is_empty()) {
            return Err("the list has no root certificate, so no signature would be valid".into());
        }
        match this.fingerprints.keys().find(|it| !sites.contains(&it.0)) {
            Some((site, _)) => Err(message!("the signer's site {site} is not in the federation").carried()),
            None => Ok(()),
        }
    }

    /// In DER.
    pub fn roots(&self) -> &[Vec<u8>] {
        &self.roots
    }

    /// A line for each root, which an approver compares with what the authority publishes.
    pub fn describe_roots(&self) -> String {
        let roots = self.roots.iter().filter_map(|it| tessera_pki::identify(it).ok());
        Vec::from_iter(roots.map(|(name, hash)| format!("# [[root]] CN={name:?} SHA-256={hash}\n"))).concat()
    }

    /// The roots, and the fingerprints of a person's certificates.
    pub(crate) fn anchors(&self, site: &SiteId, user: &str) -> (&[Vec<u8>], &[String]) {
        let own = self.fingerprints.get(&signer(site, user));
        (self.roots.as_slice(), own.map(Vec::as_slice).unwrap_or_default())
    }
}
