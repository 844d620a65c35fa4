//! Rewrites indented PEM and OpenSSL's `TRUSTED CERTIFICATE` in the form that rustls reads.

use data_encoding::BASE64;

const BEGIN_TRUSTED: &str = "-----BEGIN TRUSTED CERTIFICATE-----";
const END_TRUSTED: &str = "-----END TRUSTED CERTIFICATE-----";
/// The tag of the rejected uses in OpenSSL's trust settings.
const REJECTED: u8 = 0xA0;

pub(super) fn encoded(certificate: &[u8]) -> String {
    let lines = String::from_iter(certificate.chunks(48).map(|it| BASE64.encode(it) + "\n"));
    format!("-----BEGIN CERTIFICATE-----\n{lines}-----END CERTIFICATE-----\n")
}

/// What is not PEM stays as it is.
pub(super) fn normalised(bytes: &[u8]) -> Vec<u8> {
    let text = String::from_utf8_lossy(bytes);
    if !text.contains("-----BEGIN ") {
        return bytes.to_vec();
    }
    let text = String::from_iter(text.lines().flat_map(|it| [it.trim(), "\n"]));
    let mut parts = text.split(BEGIN_TRUSTED);
    let mut plain = parts.next().unwrap_or_default().to_owned();
    plain.extend(parts.map(|it| without_settings(it).unwrap_or_else(|| format!("{BEGIN_TRUSTED}{it}"))));
    plain.into_bytes()
}

/// `None` if the section is damaged or rejects any use: a distrusted authority must not become a trusted one.
fn without_settings(section: &str) -> Option<String> {
    let (body, after) = section.split_once(END_TRUSTED)?;
    let der = BASE64.decode(body.replace('\n', "").as_bytes()).ok()?;
    let settings = split_value(&der)?.1;
    let mut fields = if settings.is_empty() { settings } else { split_value(settings)?.0 };
    while let Some(tag) = fields.first() {
        fields = split_value(fields).filter(|_| *tag != REJECTED)?.1;
    }
    Some(encoded(&der[..der.len() - settings.len()]) + after)
}

/// The content of the first DER value, and what follows it.
fn split_value(der: &[u8]) -> Option<(&[u8], &[u8])> {
    match der {
        [_, length @ 0..=0x7f, rest @ ..] | [_, 0x81, length, rest @ ..] => rest.split_at_checked(usize::from(*length)),
        [_, 0x82, high, low, rest @ ..] => rest.split_at_checked(u16::from_be_bytes([*high, *low]).into()),
        _ => None,
    }
}
