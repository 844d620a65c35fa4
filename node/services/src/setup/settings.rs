//! Saves settings, after trying the ports, certificates and directories that they name.

use std::net::TcpListener;
use std::path::{Path, PathBuf};

use tessera_api::setup::{HttpsChange, SettingValue, SettingValues, SettingsChange};
use tessera_api::{Error, Kind, Result};
use tessera_base::config::Config;
use tessera_base::config::address::Endpoint;
use tessera_base::home::{remove_if_there, write_new};
use tessera_base::{fallback, tls};
use tessera_site::text::Message;

use super::{backups, document, refused};
use crate::node::Node;

const PASSPHRASE: &str = "backup.passphrase_file";
/// A change holds the content of these files, never a path.
const FILES: [&str; 8] = [
    "http.tls_certificate",
    "http.tls_key",
    "portal.tls_certificate",
    "portal.tls_key",
    "consultation.sms_secret_file",
    "off_site.secret_key_file",
    "off_site.ca_file",
    PASSPHRASE,
];

/// The configuration as the next start will read it.
pub fn stored(node: &Node) -> Result<Config> {
    Config::read(&node.home.config()).map_err(|error| refused("setup.unreadable", error))
}

pub fn version(config: &Config) -> String {
    blake3::hash(config.to_toml().as_bytes()).to_string()
}

pub fn change(node: &Node, mut change: SettingsChange) -> Result<Vec<Message>> {
    document::check_keys(&change)?;
    if change.version != version(&stored(node)?) {
        return Err(Error::new(Kind::Conflict, "setup.outdated", "the settings have changed; read them again"));
    }
    backups::add_copy(&stored(node)?, &mut change)?;
    let key_file = backups::take_key_file(&node.home, &mut change)?;
    let mut details = save(node, change)?;
    if let Some(key_file) = key_file {
        tessera_member::internal::request_key_file(&node.home, Some(&key_file))?;
        details.push(Message::verbatim(format!("{} = {}", backups::KEY_FILE, key_file.path().display())));
    }
    Ok(details)
}

pub fn change_https(node: &Node, change: HttpsChange) -> Result<Vec<Message>> {
    let HttpsChange { host, certificate, key, self_signed } = change;
    let mut http = stored(node)?.http;
    let has_proxy = node.config.trust.as_ref().is_some_and(|it| !it.proxies.is_empty());
    if (http.guarded_by_others || has_proxy) && http.tls_key.is_none() {
        return Err(refused("setup.behind_proxy", "a proxy guards this node; set HTTPS up there"));
    }
    let host = Endpoint::new(host.trim(), 1).filter(Endpoint::is_dialable);
    let host =
        host.ok_or_else(|| refused("setup.invalid_setting", "not a name or an IP address").with_field("host"))?;
    let files = match (certificate, key, &http.tls_certificate) {
        (None, None, Some(present)) if !self_signed => {
            tls::check_host(&node.home.root().join(present), &host.host)
                .map_err(|error| refused("setup.certificate_of_other_host", error).with_field("host"))?;
            None
        }
        (None, None, _) => Some(tls::self_signed(&host.host)?),
        (certificate, key, _) => Some((certificate.unwrap_or_default(), key.unwrap_or_default())),
    };
    http.open_as(&host);
    let mut values = vec![
        ("http.listen", SettingValue::Text(http.listen.map(|it| it.to_string()).unwrap_or_default())),
        ("http.hosts", SettingValue::List(http.hosts)),
    ];
    if let Some((certificate, key)) = files {
        values.push(("http.tls_certificate", SettingValue::Text(certificate)));
        values.push(("http.tls_key", SettingValue::Text(key)));
    }
    let values = SettingValues(values.into_iter().map(|(key, value)| (key.to_owned(), value)).collect());
    save(node, SettingsChange { values, ..SettingsChange::default() })
}

/// Returns the details for the audit trail.
fn save(node: &Node, mut change: SettingsChange) -> Result<Vec<Message>> {
    let is_running = version(&stored(node)?) == version(&node.config);
    let before = std::fs::read(node.home.config()).map_err(Error::internal)?;
    let before = tessera_table::decode_text(&before).map_err(Error::internal)?;
    let mut written = Vec::new();
    let tried = write_files(node.home.root(), &mut change, &mut written).map_err(Error::internal).and_then(|()| {
        let (text, config) = document::edit(&before, &change)?;
        check_portal(&change, &config)?;
        try_out(node, &config).map(|()| text)
    });
    if tried.is_err() {
        written.iter().try_for_each(|path| remove_if_there(path)).map_err(Error::internal)?;
    }
    let working = if is_running { before } else { node.config.to_explained_toml() };
    fallback::install(&node.home, &working, &tried?)?;
    let entry = change.entry.map(|index| format!(" #{}", index.saturating_add(1))).unwrap_or_default();
    let set = change.values.0.iter().map(|(key, value)| {
        // A URL's query and a gateway's request may hold a secret.
        let value = if key.ends_with("_body") { "…".to_owned() } else { document::toml_value(value).to_string() };
        format!("{key}{entry} = {}", value.split('?').next().unwrap_or_default())
    });
    Ok(set.chain(change.unset.iter().map(|key| format!("{key}{entry} = -"))).map(Message::verbatim).collect())
}

/// Replaces each file's content with its path. The names are new, so the last working settings keep their files.
fn write_files(root: &Path, change: &mut SettingsChange, written: &mut Vec<PathBuf>) -> anyhow::Result<()> {
    for key in FILES {
        let Some(SettingValue::Text(content)) = change.values.0.get_mut(key) else { continue };
        let name = format!("settings/{key}.{}", hex::encode(rand::random::<[u8; 6]>()));
        let path = std::path::absolute(root.join(&name))?;
        write_new(&path, content.as_bytes(), 0o600)?;
        *content = if key == PASSPHRASE { path.display().to_string() } else { name };
        written.push(path);
    }
    Ok(())
}

/// Only a change of the portal is refused, so that a section written by hand does not block the other steps.
fn check_portal(change: &SettingsChange, config: &Config) -> Result<()> {
    if let Some(portal) = &config.portal
        && change.values.0.keys().chain(&change.unset).any(|key| key.starts_with("portal."))
        && portal.url().is_ok_and(|url| url.scheme() == "https")
        && portal.tls_certificate.is_none()
        && portal.trusted_proxies.is_empty()
    {
        let error = refused("setup.portal_without_https", "an https address needs a certificate or a reverse proxy");
        return Err(error.with_field("portal.public_url"));
    }
    Ok(())
}

fn try_out(node: &Node, config: &Config) -> Result<()> {
    let held = node.config.listeners();
    for (key, address) in config.listeners() {
        if held.iter().all(|(_, own)| own.port() != address.port()) {
            TcpListener::bind(address).map_err(|error| refused("setup.cannot_listen", error).with_field(key))?;
        }
    }
    try_certificates(node, config).map_err(|error| refused("setup.invalid_certificate", error))?;
    let (home, site_key) = (&node.home, &node.member.secrets.site);
    backups::try_backup(home, site_key, &node.config, config)
        .map_err(|error| refused("setup.cannot_back_up", error).with_field("backup.to"))?;
    backups::try_copy(home, site_key, &stored(node)?, config).map_err(|error| refused("setup.cannot_copy", error))
}

fn try_certificates(node: &Node, config: &Config) -> anyhow::Result<()> {
    let (root, http) = (node.home.root(), &config.http);
    tls::acceptor(http, root)?;
    if let (Some(certificate), Some(host)) = (&http.tls_certificate, http.hosts.first())
        && http.tls_certificate != node.config.http.tls_certificate
    {
        tls::check_host(&root.join(certificate), host.trim_matches(['[', ']']))?;
    }
    if let Some(portal) = &config.portal
        && let (Some(certificate), Some(key)) = (&portal.tls_certificate, &portal.tls_key)
    {
        tls::acceptor_of("portal", &root.join(certificate), &root.join(key))?;
    }
    Ok(())
}
