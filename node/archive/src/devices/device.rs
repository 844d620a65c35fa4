//! One device. Registered ones are stored as postcard, so the order of fields and variants is frozen.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use utoipa::ToSchema;

use super::DeviceError;
use crate::config::SenderConfig;
use crate::config::address::Endpoint;
use crate::dicom::identifiers::AeTitle;

/// What a device may ask of this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
#[schema(as = DeviceService)]
pub enum Service {
    /// Send images (C-STORE)
    Store,
    /// Query (C-FIND)
    Find,
    /// Have studies sent to a device (C-MOVE)
    Move,
    /// Retrieve studies (C-GET)
    Get,
    /// Query the modality worklist
    Worklist,
    /// Ask for storage commitment
    Commit,
}

impl Service {
    pub fn name(self) -> &'static str {
        match self {
            Self::Store => "store",
            Self::Find => "find",
            Self::Move => "move",
            Self::Get => "get",
            Self::Worklist => "worklist",
            Self::Commit => "commit",
        }
    }
}

/// PEM files on the node's machine. A relative path starts at the node's directory.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = DeviceTls)]
pub struct TlsFiles {
    /// The authorities that sign the device's certificate. Default: those that the system trusts.
    #[schema(value_type = Option<String>)]
    pub ca: Option<PathBuf>,
    /// This node's client certificate, if the device asks for one.
    #[schema(value_type = Option<String>)]
    pub certificate: Option<PathBuf>,
    #[schema(value_type = Option<String>)]
    pub key: Option<PathBuf>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Device {
    pub title: AeTitle,
    pub host: String,
    /// Without one, the device cannot be called.
    pub port: Option<u16>,
    /// What `host` last resolved to. The device's calls must come from one of them.
    pub addresses: BTreeSet<IpAddr>,
    pub allow: BTreeSet<Service>,
    /// `None` for a sender in the configuration, whose called AE title selects the site.
    pub site: Option<SiteId>,
    pub character_set: Option<String>,
    pub tls: Option<TlsFiles>,
}

impl Device {
    /// `None` if its title is one that no association can have.
    pub fn of_sender(sender: &SenderConfig) -> Option<Self> {
        Some(Self {
            title: AeTitle::parse(&sender.ae_title).ok()?,
            host: sender.address.to_string(),
            port: None,
            addresses: [sender.address.to_canonical()].into(),
            allow: [Service::Store].into(),
            site: None,
            character_set: sender.character_set.clone(),
            tls: None,
        })
    }

    pub fn allows(&self, service: Service) -> bool {
        self.allow.contains(&service)
    }

    pub fn address(&self) -> String {
        self.port.map_or_else(|| self.host.clone(), |port| Endpoint { host: self.host.clone(), port }.to_string())
    }

    pub fn services(&self) -> String {
        self.allow.iter().map(|service| service.name()).collect::<Vec<_>>().join(",")
    }
}

/// Parses `HOST` or `HOST:PORT`. An IPv6 address with a port is in brackets.
pub(super) fn parse_address(text: &str) -> Result<(String, Option<u16>), DeviceError> {
    let text = text.trim();
    let parts = match text.rsplit_once(':').filter(|_| text.parse::<IpAddr>().is_err()) {
        None => Some((text, None)),
        Some((host, port)) => {
            let bracketed = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
            bracketed.or(Some(host).filter(|host| !host.contains(':'))).zip(port.parse().ok().map(Some))
        }
    };
    let is_one_machine = |(host, port): &(&str, Option<u16>)| {
        Endpoint::new(host, port.unwrap_or(1)).is_some_and(|endpoint| endpoint.is_dialable())
    };
    let message = "the address must be HOST or HOST:PORT, such as 10.0.0.5:104 or pacs.hospital.example:11112";
    let (host, port) = parts.filter(is_one_machine).ok_or_else(|| DeviceError::invalid("address", message))?;
    Ok((host.to_ascii_lowercase(), port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_names_one_machine() {
        let table = [
            ("10.0.0.5:104", Some(("10.0.0.5", Some(104)))),
            (" PACS.example ", Some(("pacs.example", None))),
            ("[fd00::5]:104", Some(("fd00::5", Some(104)))),
            ("fd00::5", Some(("fd00::5", None))),
            ("0.0.0.0:104", None),
            ("10.0.0.256", None),
            ("pacs:0", None),
            ("pacs:65536", None),
            ("http://pacs:104", None),
            ("10.0.0.5：104", None),
            ("", None),
        ];
        for (text, expected) in table {
            let parsed = parse_address(text).ok();
            assert_eq!(parsed.as_ref().map(|(host, port)| (host.as_str(), *port)), expected, "{text}");
        }
    }

    #[test]
    fn the_stored_form_is_frozen() {
        let device = Device {
            title: AeTitle::parse("CT").expect("a title"),
            host: "ct".into(),
            port: Some(104),
            addresses: [IpAddr::from([10, 0, 0, 5])].into(),
            allow: [Service::Store, Service::Commit].into(),
            site: Some("aa".parse().expect("a site")),
            character_set: Some("GBK".into()),
            tls: Some(TlsFiles { ca: Some("ca".into()), ..TlsFiles::default() }),
        };
        let expected =
            b"\x02CT\x02ct\x01\x68\x01\x00\x0a\x00\x00\x05\x02\x00\x05\x01\x02aa\x01\x03GBK\x01\x01\x02ca\x00\x00";
        assert_eq!(tessera_consensus::wire::encode(&device), expected);
    }
}
