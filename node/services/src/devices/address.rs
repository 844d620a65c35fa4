//! A device's address, and how to call it.

use std::net::IpAddr;

use tessera_archive::devices::Devices;
use tessera_base::config::address::Endpoint;
use tessera_dicom::identifiers::AeTitle;

use super::{DeviceError, tls};
use crate::dimse::scu::{Peer, RESPONSE_TIMEOUT};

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

/// How to call a registered device. Reads its TLS files, so renewed ones apply at once.
pub fn peer(devices: &Devices, title: &str) -> Result<Peer, DeviceError> {
    let device = devices.named(title).ok_or_else(|| DeviceError::Unknown(title.to_owned()))?;
    Ok(Peer {
        calling: AeTitle::parse(devices.own_title(&device)).map_err(|error| DeviceError::invalid("ae_title", error))?,
        called: device.title.clone(),
        host: device.host.clone(),
        port: device.port.ok_or_else(|| DeviceError::NoPort(title.to_owned()))?,
        tls: device.tls.as_ref().map(|files| tls::connector(files, devices.home())).transpose()?,
        response_timeout: RESPONSE_TIMEOUT,
    })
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
}
