//! The `[cds]` section. The doc comments of its fields are user documentation.

use std::collections::BTreeSet;
use std::path::PathBuf;

use openidconnect::url::Url;
use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_policy::{Issuer, USER_ID_CHARS_MAX};

use super::{Config, ConfigError};

const USER_SUFFIX: &str = "@cds";

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct CdsConfig {
    /// The address at which the HIS and browsers reach this node, such as `https://pacs.example`. Links in cards and
    /// the `aud` of JWTs start with it. Required with `client`. If unset, links use the address of the request.
    pub base_url: Option<String>,
    /// The language of cards, `zh` or `en`, unless the request's `Accept-Language` names one of them.
    pub language: String,
    /// Identifier systems under which the HIS sends resident ID numbers, besides `urn:oid:2.16.156.10011.1.3`.
    pub resident_id_systems: Vec<String>,
    /// Identifier systems under which the HIS sends the patient ID that is also in the site's images. If empty, the
    /// identifier of type `MR` is used.
    pub patient_id_systems: Vec<String>,
    /// The issuer under which the node knows those patient IDs. If unset, the site's `issuer`. Only for a node with one
    /// site.
    pub patient_id_issuer: Option<String>,
    /// Treat `context.patientId` as such a patient ID if the request has no other identifier. Set it only if the HIS
    /// uses the same number for both; otherwise cards show other patients' studies.
    pub use_context_patient_id: bool,
    /// A HIS that authenticates with signed JWTs. One that sends an API token needs no entry.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub client: Vec<CdsClientConfig>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CdsClientConfig {
    /// The `iss` of the client's JWTs, exactly as it sends it.
    pub issuer: String,
    /// JSON Web Key Set with the client's public ES384 or RS384 keys, read when the node starts. A relative path starts
    /// at the node's directory.
    pub jwks_file: PathBuf,
    /// The ID of the site for which the client acts. Required on a node with several sites.
    pub site: Option<SiteId>,
}

impl Default for CdsConfig {
    fn default() -> Self {
        Self {
            base_url: None,
            language: "zh".into(),
            resident_id_systems: Vec::new(),
            patient_id_systems: Vec::new(),
            patient_id_issuer: None,
            use_context_patient_id: false,
            client: Vec::new(),
        }
    }
}

impl CdsClientConfig {
    /// The client's name in the audit trail: `https://his.example/fhir` becomes `his.example-fhir@cds`.
    pub fn user_name(&self) -> String {
        let name = self.issuer.split_once("://").map_or(self.issuer.as_str(), |(_, rest)| rest).trim_end_matches('/');
        let allowed = |letter: char| if letter.is_alphanumeric() || letter == '.' { letter } else { '-' };
        name.chars().map(allowed).take(USER_ID_CHARS_MAX - USER_SUFFIX.len()).chain(USER_SUFFIX.chars()).collect()
    }
}

fn is_origin(text: &str) -> bool {
    Url::parse(text).is_ok_and(|url| {
        let has_extras = url.query().or(url.fragment()).or(url.password()).is_some() || !url.username().is_empty();
        matches!(url.scheme(), "http" | "https") && url.path() == "/" && !has_extras && text.trim() == text
    })
}

impl CdsConfig {
    /// `base_url` without a final slash.
    pub fn origin(&self) -> Option<&str> {
        self.base_url.as_deref().map(|url| url.trim_end_matches('/'))
    }

    pub(super) fn validate(&self, node: &Config) -> Result<(), ConfigError> {
        let invalid = |key, why: &str| Err(ConfigError::Invalid { key, why: why.into() });
        if node.http.listen.is_none() {
            return invalid("cds", "CDS Hooks is served over HTTP, so set http.listen");
        }
        if !matches!(self.language.as_str(), "zh" | "en") {
            return invalid("cds.language", "must be zh or en");
        }
        if !self.base_url.as_deref().map_or(self.client.is_empty(), is_origin) {
            return invalid("cds.base_url", "give the node's address without a path, as in https://pacs.example");
        }
        match self.patient_id_issuer.as_deref().map(Issuer::parse) {
            Some(Err(why)) => return invalid("cds.patient_id_issuer", &why.to_string()),
            Some(_) if node.site.len() > 1 => {
                return invalid("cds.patient_id_issuer", "remove it: with several sites, each uses its own issuer");
            }
            _ => {}
        }
        let mut names = BTreeSet::new();
        for (number, client) in (1..).zip(&self.client) {
            let why = match &client.site {
                _ if client.issuer.trim().is_empty() => "issuer must not be empty",
                _ if !names.insert(client.user_name()) => "its issuer is too similar to an earlier one; change either",
                Some(site) if !node.site.iter().any(|own| own.id == *site) => "site is not a site of this node",
                None if node.site.len() > 1 => "this node has several sites, so set site",
                _ => continue,
            };
            return invalid("cds.client", &format!("entry {number}: {why}"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tessera_policy::UserId;

    use super::*;

    const VALID: &str = "name = 'a'\n[[site]]\nid = 'county-a'\nlegal_name = 'County A'\nissuer = 'CA'\n\
        [http]\nlisten = '127.0.0.1:8042'\n[cds]\nbase_url = 'https://pacs.example/'\n\
        [[cds.client]]\nissuer = 'https://his.example'\njwks_file = 'his.json'\n";

    #[test]
    fn a_mistake_is_named_with_its_key() {
        let second_client = "[[cds.client]]\nissuer = 'http://his.example/'\njwks_file = 'b'\n[[cds.client]]";
        for (right, wrong, expected) in [
            ("'his.json'", "'his.json'\nsite = 'county-a'", ""),
            ("'his.json'", "'his.json'\nsite = 'county-b'", "entry 1: site is not a site"),
            ("[http]", "[[site]]\nid = 'bb'\nlegal_name = 'B'\nissuer = 'B'\n[http]", "several sites, so set site"),
            ("[[cds.client]]", second_client, "entry 2: its issuer is too similar"),
            ("https://his.example", " ", "issuer must not be empty"),
            ("base_url = 'https://pacs.example/'", "", "cds.base_url"),
            ("pacs.example/", "pacs.example/cds-services", "cds.base_url"),
            ("https://pacs", "pacs", "cds.base_url"),
            ("[cds]", "[cds]\nlanguage = 'fr'", "cds.language"),
            ("[cds]", "[cds]\npatient_id_issuer = 'a/b'", "cds.patient_id_issuer"),
            ("listen = '127.0.0.1:8042'", "", "set http.listen"),
        ] {
            let config: Config = toml::from_str(&VALID.replace(right, wrong)).expect("a configuration");
            let message = config.validate().err().map(|error| error.to_string()).unwrap_or_default();
            assert!(message.contains(expected) && message.is_empty() == expected.is_empty(), "{wrong}: {message}");
        }
    }

    #[test]
    fn every_issuer_gives_a_valid_user_name() {
        let long = "x".repeat(200);
        let clipped = format!("{}@cds", &long[..USER_ID_CHARS_MAX - 4]);
        for (issuer, expected) in [
            ("https://his.example/fhir/", "his.example-fhir@cds"),
            ("urn:oid:1.2", "urn-oid-1.2@cds"),
            (long.as_str(), clipped.as_str()),
        ] {
            let name = CdsClientConfig { issuer: issuer.into(), jwks_file: PathBuf::new(), site: None }.user_name();
            assert_eq!(UserId::parse(&name).as_ref().map(UserId::as_str), Ok(expected));
        }
    }
}
