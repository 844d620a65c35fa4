//! The `[[platform]]` sections. The doc comments of their fields are user documentation.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;

use super::consultation::parse_webhook;
use super::{Config, ConfigError, ResultsConfig};

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct PlatformConfig {
    /// The platform's name. Queued reports belong to it, so keep it when the address changes.
    pub name: String,
    /// The `http` or `https` URL of its `HIPMessageServer` operation.
    pub url: String,
    /// The ID of the site whose reports these are. Required on a node with several sites.
    pub site: Option<SiteId>,
    /// The issuer of the patient IDs that the platform knows. If unset, the site's `issuer`.
    pub issuer: Option<String>,
    /// The operation's namespace: `targetNamespace` in the platform's WSDL.
    #[serde(default = "hl7_namespace")]
    pub namespace: String,
    /// The names of the operation's two parameters: the action's, then the message's.
    #[serde(default = "usual_parameters")]
    pub parameters: Vec<String>,
    /// Set this to `true` if the WSDL lacks `elementFormDefault="qualified"`.
    #[serde(default)]
    pub unqualified: bool,
    /// The operation's `soapAction` in the WSDL.
    pub soap_action: Option<String>,
    /// Send SOAP 1.2 instead of 1.1.
    #[serde(default)]
    pub soap_1_2: bool,
    /// The namespace of the HL7 message. Some platforms use `https://www.chiss.org.cn`.
    #[serde(default = "hl7_namespace")]
    pub message_namespace: String,
    /// The system ID that the platform has given this node. If unset, `TESSERA`.
    pub sender_id: Option<String>,
    /// The platform's own system ID. If unset, `name`.
    pub receiver_id: Option<String>,
    /// The hospital's organisation code, as the documents' custodian.
    pub hospital_code: Option<String>,
    /// File with the value of the Authorization header, such as `Bearer TOKEN`. A relative path starts at the node's
    /// directory.
    pub authorization_file: Option<PathBuf>,
    /// PEM file with the certificate authorities to trust. If unset, the system's.
    pub ca_file: Option<PathBuf>,
}

fn hl7_namespace() -> String {
    tessera_hl7::v3::NAMESPACE.to_owned()
}

fn usual_parameters() -> Vec<String> {
    vec!["action".to_owned(), "message".to_owned()]
}

fn is_name(text: &str) -> bool {
    text.starts_with(|it: char| it.is_ascii_alphabetic())
        && text.chars().all(|it| it.is_ascii_alphanumeric() || it == '_')
}

fn is_uri(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|it| it.is_ascii_graphic() && it != '"')
}

impl PlatformConfig {
    fn destination(&self) -> ResultsConfig {
        ResultsConfig {
            name: self.name.clone(),
            mllp: None,
            webhook: Some(self.url.clone()),
            events: vec!["reports".to_owned()],
            site: self.site.clone(),
            issuer: self.issuer.clone(),
            application: None,
            facility: None,
            character_set: None,
            tls: false,
            ca_file: self.ca_file.clone(),
            tls_certificate: None,
            tls_key: None,
            webhook_secret_file: None,
        }
    }

    pub(super) fn validate(&self, node: &Config) -> Result<(), ConfigError> {
        let invalid = |key, why: &str| Err(ConfigError::Invalid { key, why: why.into() });
        parse_webhook("platform.url", &self.url)?;
        if self.parameters.len() != 2 || !self.parameters.iter().all(|it| is_name(it)) {
            return invalid("platform.parameters", "must be two names of letters, digits and underscores");
        }
        if ![&self.namespace, &self.message_namespace].into_iter().chain(&self.soap_action).all(|it| is_uri(it)) {
            return invalid("platform", "namespace, message_namespace and soap_action must be URIs, or be left out");
        }
        match self.destination().validate(node) {
            Err(ConfigError::Invalid { why, .. }) => Err(ConfigError::Invalid { key: "platform", why }),
            other => other,
        }
    }
}

impl Config {
    /// The `[[results]]` sections, and each `[[platform]]` as one with its URL in `webhook`.
    pub fn result_destinations(&self) -> Vec<ResultsConfig> {
        self.results.iter().cloned().chain(self.platform.iter().map(PlatformConfig::destination)).collect()
    }
}

#[cfg(test)]
mod tests {
    use crate::config::Config;

    const NODE: &str = "name = 'a'\n[[site]]\nid = 'county-a'\nlegal_name = 'County A'\nissuer = 'CA'\n\
                        [[platform]]\nname = 'HIP'\nurl = 'http://hip.example'\n";

    #[test]
    fn a_platform_is_checked_like_any_destination() {
        for (keys, expected) in [
            ("parameters = ['input1', 'input2']", ""),
            ("parameters = ['a', '<b>']", "two names"),
            ("namespace = ''", "must be URIs"),
            ("site = 'county-b'", "not a site"),
            ("[[results]]\nname = 'HIP'\nmllp = 'his.example:1'", "of its own"),
        ] {
            let config: Config = toml::from_str(&format!("{NODE}{keys}")).expect(keys);
            let message = config.validate().err().map(|error| error.to_string()).unwrap_or_default();
            assert!(message.contains(expected) && message.is_empty() == expected.is_empty(), "{keys}: {message}");
        }
    }
}
