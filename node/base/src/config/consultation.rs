//! The `[consultation]` section. The doc comments of its fields are user documentation.

use std::path::PathBuf;

use openidconnect::url::Url;
use serde::{Deserialize, Serialize};

use super::ConfigError;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ConsultationConfig {
    /// The `http` or `https` URL to which alerts, such as critical findings, are posted as JSON. Redirects are not
    /// followed. If unset, alerts appear only in the console.
    pub webhook: Option<String>,
    /// File with the secret that signs each request as in Standard Webhooks: `whsec_` and at least 24 random bytes in
    /// Base64. If unset, requests are not signed. A relative path starts at the node's directory.
    pub webhook_secret_file: Option<PathBuf>,
    /// PEM file with the certificate authorities to trust for the webhook. If unset, the system's.
    pub webhook_ca_file: Option<PathBuf>,
    /// The `http` or `https` URL of an SMS gateway, through which a case's mobile number is told of a critical finding.
    /// If unset, no SMS is sent.
    pub sms_url: Option<String>,
    /// The body to post, as JSON or form fields, with `{phone}` and optionally `{text}` and `{secret}`. If unset, a JSON
    /// object with `phone` and `text`.
    pub sms_body: Option<String>,
    /// The message. `{site}` is the requesting hospital, and `{reader}` the reading one. If unset, a Chinese sentence.
    pub sms_text: Option<String>,
    /// The message about an emergency that `{site}` requested and nobody has accepted. If unset, a Chinese sentence.
    pub sms_emergency_text: Option<String>,
    /// Text that the gateway's answer contains only on success. If unset, any 2xx status is success.
    pub sms_success: Option<String>,
    /// The mobile number for cases that have none.
    pub sms_duty_phone: Option<String>,
    /// File with the gateway's secret. It is sent as a bearer token, unless `sms_body` has `{secret}`.
    pub sms_secret_file: Option<PathBuf>,
    /// PEM file with the certificate authorities to trust for the gateway. If unset, the system's.
    pub sms_ca_file: Option<PathBuf>,
    /// How often regulators are sent the tallies of monthly counts; at most once a second. If unset, daily. Shorten it
    /// only for a demonstration: each tally stays in the ledger, and frequent ones show a regulator which case it was.
    pub tally_interval_ms: Option<u64>,
}

impl ConsultationConfig {
    /// Errors do not repeat the URL, which may contain a token.
    pub fn webhook_url(&self) -> Result<Option<Url>, ConfigError> {
        let invalid = |why: &str| Err(ConfigError::Invalid { key: "consultation.webhook", why: why.into() });
        let Some(text) = &self.webhook else {
            let has_files = self.webhook_secret_file.is_some() || self.webhook_ca_file.is_some();
            return if has_files {
                invalid("set it, or remove webhook_secret_file and webhook_ca_file")
            } else {
                Ok(None)
            };
        };
        parse_webhook("consultation.webhook", text).map(Some)
    }

    /// The SMS gateway's URL, if its settings are valid.
    pub fn sms_gateway(&self) -> Result<Option<Url>, ConfigError> {
        let Some(text) = &self.sms_url else { return Ok(None) };
        let (key, why) = match self.sms_body.as_deref() {
            Some(body) if !body.contains("{phone}") => ("consultation.sms_body", "must contain {phone}"),
            Some(body) if body.contains("{secret}") && self.sms_secret_file.is_none() => {
                ("consultation.sms_secret_file", "set it, because sms_body uses it")
            }
            _ if self.sms_duty_phone.as_deref().is_some_and(|it| mobile_number(it).is_none()) => {
                ("consultation.sms_duty_phone", "not a mobile number")
            }
            _ => return parse_webhook("consultation.sms_url", text).map(Some),
        };
        Err(ConfigError::Invalid { key, why: why.into() })
    }
}

/// The first mainland mobile number in a text that may also hold names and landlines.
pub fn mobile_number(text: &str) -> Option<String> {
    let text = String::from_iter(text.chars().map(tessera_policy::half_width));
    let groups = Vec::from_iter(text.split(|c: char| !c.is_ascii_digit()).filter(|it| !it.is_empty()));
    (0..groups.len()).find_map(|at| {
        let first = groups[at].trim_start_matches("00").strip_prefix("86").unwrap_or(groups[at]);
        let number = match &groups[at + 1..] {
            [second, third, ..] if [first.len(), second.len()] == [3, 4] => format!("{first}{second}{third}"),
            [second, ..] if first.len() == 3 => format!("{first}{second}"),
            _ => first.to_owned(),
        };
        (number.len() == 11 && matches!(number.as_bytes(), [b'1', b'3'..=b'9', ..])).then_some(number)
    })
}

pub(super) fn parse_webhook(key: &'static str, text: &str) -> Result<Url, ConfigError> {
    let invalid = |why: &str| Err(ConfigError::Invalid { key, why: why.into() });
    let Some(url) = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https")) else {
        return invalid("must be a URL that starts with https:// or http://");
    };
    let has_extras = url.fragment().or(url.password()).is_some() || !url.username().is_empty();
    if has_extras || text.contains(char::is_whitespace) || url.as_str().parse::<hyper::Uri>().is_err() {
        return invalid("must not contain blanks, credentials, a fragment or characters that need percent-encoding");
    }
    Ok(url)
}

#[cfg(test)]
mod tests {
    use crate::config::Config;

    const NODE: &str = "name = 'a'\n[[site]]\nid = 'county-a'\nlegal_name = 'County A'\nissuer = 'CA'\n";

    #[test]
    fn a_mobile_number_is_found_as_people_write_it() {
        for text in
            ["+8613800000000", "+86 138-0000-0000", "１３８００００００００", "0000-1234567 / 李医生13800000000"]
        {
            assert_eq!(super::mobile_number(text).as_deref(), Some("13800000000"), "{text}");
        }
        for text in ["", "010-13800000", "0000-1380000转1234", "1380000000", "138000000000"] {
            assert_eq!(super::mobile_number(text), None, "{text}");
        }
    }

    #[test]
    fn a_mistake_is_named_with_its_key() {
        for (keys, expected) in [
            ("", ""),
            ("webhook = 'http://his.example:8080/alerts?key=TOKEN'", ""),
            ("webhook = 'https://his.example'\nwebhook_secret_file = 'a'\nwebhook_ca_file = 'b'", ""),
            ("webhook = ''", "consultation.webhook: must be a URL"),
            ("webhook = 'his.example/?key=TOKEN'", "must be a URL"),
            ("webhook = 'ftp://his.example'", "must be a URL"),
            ("webhook = 'https://user:TOKEN@his.example'", "must not contain"),
            ("webhook = 'https://his.example/a b'", "must not contain"),
            ("webhook = 'https://his.example/#a'", "must not contain"),
            ("webhook_secret_file = 'a'", "consultation.webhook: set it"),
            ("sms_url = 'sms.example/TOKEN'", "consultation.sms_url"),
            ("sms_url = 'http://sms.example'\nsms_body = 'TOKEN'", "consultation.sms_body"),
            ("sms_url = 'http://sms.example'\nsms_body = '{phone}{secret}'", "consultation.sms_secret_file"),
            ("sms_url = 'http://sms.example'\nsms_duty_phone = '120'", "consultation.sms_duty_phone"),
        ] {
            let config: Config = toml::from_str(&format!("{NODE}[consultation]\n{keys}")).expect("a configuration");
            let message = config.validate().err().map(|error| error.to_string()).unwrap_or_default();
            assert!(message.contains(expected) && message.is_empty() == expected.is_empty(), "{keys}: {message}");
            assert!(!message.contains("TOKEN"), "{message}");
        }
    }
}
