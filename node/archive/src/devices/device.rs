//! One device. Registered ones are stored as postcard, so the order of fields and variants is frozen.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use tessera_api::devices::{DeviceShown, Service, TlsFiles};
use tessera_base::config::SenderConfig;
use tessera_base::config::address::Endpoint;
use tessera_consensus::SiteId;
use tessera_dicom::identifiers::AeTitle;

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

impl From<&Device> for DeviceShown {
    fn from(device: &Device) -> Self {
        Self {
            title: device.title.to_string(),
            address: device.address(),
            allow: device.allow.iter().copied().collect(),
            site: device.site.as_ref().map(ToString::to_string),
            character_set: device.character_set.clone(),
            tls: device.tls.clone(),
            callable: device.port.is_some(),
            configured: device.site.is_none(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
