//! The `[oidc]` section. The doc comments of its fields are user documentation.

use std::path::PathBuf;

use openidconnect::url::{Host, Url};
use serde::{Deserialize, Serialize};

use super::{Config, ConfigError, RoleMap};

/// Where the identity provider sends a browser back to.
pub const CALLBACK_PATH: &str = "/api/v1/session/oidc/callback";

const LABEL_CHARS_MAX: usize = 40;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OidcConfig {
    /// The provider's issuer URL, exactly as its discovery document states it. Plain `http` only on loopback.
    pub issuer: String,
    /// The client ID under which this node is registered at the provider.
    pub client_id: String,
    /// File with the client secret. If unset, the node is a public client. A relative path starts at the node's
    /// directory.
    pub client_secret_file: Option<PathBuf>,
    /// The address at which browsers reach this node, followed by `/api/v1/session/oidc/callback`. Register it at the
    /// provider. Plain `http` only on loopback.
    pub redirect_url: String,
    /// The text of the sign-in button, at most 40 characters. If unset, "Single sign-on" in the user's language.
    pub label: Option<String>,
    /// PEM file with the certificate authorities to trust for the provider. If unset, the system's.
    pub ca_file: Option<PathBuf>,
    /// The scopes to request besides `openid`.
    #[serde(default = "default_scopes")]
    pub scopes: Vec<String>,
    /// Ask the provider to check credentials at every sign-in. If `false`, it may reuse its own session, so the next
    /// person at a shared workstation can sign in as the previous one.
    #[serde(default = "default_prompt_login")]
    pub prompt_login: bool,
    /// The claim that names a new account. Users must not be able to edit it.
    #[serde(default = "default_user_name_claim")]
    pub user_name_claim: String,
    /// The claim with the user's display name.
    #[serde(default = "default_display_name_claim")]
    pub display_name_claim: String,
    /// The claim with the user's groups. In all claim names, dots select nested values: `realm_access.roles`.
    #[serde(default = "default_groups_claim")]
    pub groups_claim: String,
    /// What a claim's value grants. A user gets the roles of all matching entries, and is refused without any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mapping: Vec<MappingConfig>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MappingConfig {
    /// The claim to examine. If unset, `groups_claim`.
    pub claim: Option<String>,
    /// The entry matches if the claim is this value, or a list that contains it. Case matters.
    pub value: String,
    /// Roles, as for `tessera user add`.
    #[serde(default)]
    pub roles: Vec<String>,
    /// A professional title. The highest of all matching entries applies.
    pub title: Option<String>,
    /// A site ID. The first matching entry with a site selects the user's, and entries of other sites are then
    /// ignored. A node with several sites refuses a user for whom no entry selects one.
    pub site: Option<String>,
}

fn default_scopes() -> Vec<String> {
    vec!["profile".into()]
}

fn default_prompt_login() -> bool {
    true
}

fn default_user_name_claim() -> String {
    "preferred_username".into()
}

fn default_display_name_claim() -> String {
    "name".into()
}

fn default_groups_claim() -> String {
    "groups".into()
}

fn checked_url(key: &'static str, text: &str) -> Result<Url, ConfigError> {
    let invalid = |why: String| ConfigError::Invalid { key, why };
    let url = Url::parse(text).map_err(|error| invalid(format!("not a URL ({error}); start it with https://")))?;
    if !is_protected(&url) {
        return Err(invalid("must start with https://; plain http is allowed only on loopback".into()));
    }
    let has_extras = url.query().or(url.fragment()).or(url.password()).is_some() || !url.username().is_empty();
    if has_extras || text.contains(char::is_whitespace) {
        return Err(invalid("must not contain blanks, credentials, a query or a fragment".into()));
    }
    Ok(url)
}

impl OidcConfig {
    pub(super) fn validate(&self, node: &Config) -> Result<(), ConfigError> {
        let invalid = |key, why: &str| Err(ConfigError::Invalid { key, why: why.into() });
        if node.http.listen.is_none() {
            return invalid("oidc", "users sign in over HTTP, so set http.listen");
        }
        checked_url("oidc.issuer", &self.issuer)?;
        if self.issuer.ends_with("/.well-known/openid-configuration") {
            return invalid("oidc.issuer", "leave out /.well-known/openid-configuration");
        }
        let redirect = checked_url("oidc.redirect_url", &self.redirect_url)?;
        if redirect.path() != CALLBACK_PATH {
            let origin = redirect.origin().ascii_serialization();
            return invalid("oidc.redirect_url", &format!("wrong path; use {origin}{CALLBACK_PATH}"));
        }
        let required = [
            ("oidc.client_id", &self.client_id),
            ("oidc.user_name_claim", &self.user_name_claim),
            ("oidc.display_name_claim", &self.display_name_claim),
            ("oidc.groups_claim", &self.groups_claim),
        ];
        if let Some((key, _)) = required.into_iter().find(|(_, text)| text.trim().is_empty()) {
            return invalid(key, "must not be empty");
        }
        if self.label.as_ref().is_some_and(|label| !(1..=LABEL_CHARS_MAX).contains(&label.trim().chars().count())) {
            return invalid("oidc.label", &format!("must have 1 to {LABEL_CHARS_MAX} characters"));
        }
        if self.scopes.iter().any(|scope| scope.is_empty() || !scope.bytes().all(|byte| byte.is_ascii_graphic())) {
            return invalid("oidc.scopes", r#"list each scope by itself, as in ["profile", "groups"]"#);
        }
        RoleMap::parse(self, &node.site).map(drop)
    }
}

/// Whether traffic to this URL is encrypted or stays on this machine.
pub fn is_protected(url: &Url) -> bool {
    match (url.scheme(), url.host()) {
        ("https", Some(_)) | ("http", Some(Host::Domain("localhost"))) => true,
        ("http", Some(Host::Ipv4(address))) => address.is_loopback(),
        ("http", Some(Host::Ipv6(address))) => address.is_loopback(),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VALID: &str = "name = 'a'\n[[site]]\nid = 'county-a'\nlegal_name = 'County A'\nissuer = 'CA'\n\
        [http]\nlisten = '127.0.0.1:8042'\n\
        [oidc]\nissuer = 'https://id.example/realms/a'\nclient_id = 'tessera'\n\
        redirect_url = 'https://pacs.example/api/v1/session/oidc/callback'\n\
        [[oidc.mapping]]\nvalue = 'doctors'\nroles = ['physician']\n";

    fn parse(text: &str) -> Result<Config, String> {
        let config: Config = toml::from_str(text).map_err(|error| error.message().to_owned())?;
        config.validate().map(|()| config).map_err(|error| error.to_string())
    }

    #[test]
    fn a_mistake_is_named_with_its_key() {
        for (right, wrong, expected) in [
            ("https://id.example", "http://127.0.0.1:9000", ""),
            ("https://id.example", "http://[::1]", ""),
            ("https://pacs.example", "http://localhost:8042", ""),
            ("physician", "privacy-officer", ""),
            ("https://id.example", "http://id.example", "oidc.issuer: must start with https://"),
            ("https://id.example", "http://localhost.example", "oidc.issuer: must start with https://"),
            ("https://id.example", "id.example", "oidc.issuer: not a URL"),
            ("realms/a", "?realm=a", "oidc.issuer: must not contain"),
            ("realms/a", ".well-known/openid-configuration", "oidc.issuer: leave out"),
            ("https://pacs", "http://pacs", "oidc.redirect_url: must start with https://"),
            (CALLBACK_PATH, "/", "use https://pacs.example/api/v1/session/oidc/callback"),
            ("listen = '127.0.0.1:8042'", "", "set http.listen"),
            ("'tessera'", "' '", "oidc.client_id: must not be empty"),
            ("'tessera'", "'t'\nclient_secret = 's'", "client_secret_file"),
            ("'tessera'", "'t'\nscopes = ['profile groups']", "oidc.scopes"),
            ("'tessera'", "'t'\nlabel = ''", "oidc.label"),
            ("physician", "doctor", "oidc.mapping: entry 1: unknown role doctor; use physician"),
            ("'doctors'", "''", "entry 1: value and claim must not be empty"),
            ("'doctors'", "'d'\ntitle = 'boss'", "entry 1: unknown title boss"),
            ("'doctors'", "'d'\nsite = 'county-b'", "entry 1: county-b is not a site of this node"),
            ("roles = ['physician']", "", "entry 1: set roles, title or site"),
            ("roles = ['physician']", "title = 'chief'", "no entry grants a role"),
            ("[http]", "[[site]]\nid = 'bb'\nlegal_name = 'B'\nissuer = 'B'\n[http]", "several sites"),
        ] {
            let message = parse(&VALID.replace(right, wrong)).err().unwrap_or_default();
            assert!(message.contains(expected) && message.is_empty() == expected.is_empty(), "{wrong}: {message}");
        }
    }

    #[test]
    fn the_printed_section_is_read_again() {
        let printed = parse(VALID).expect("valid").to_toml();
        assert_eq!(parse(&printed).expect("printed").to_toml(), printed);
    }
}
