//! X.509 certificates, and the path from a signer to a root.

use std::ops::RangeInclusive;

use rasn::ber::de::{Decoder, DecoderOptions};
use rasn::prelude::{Any, BmpString, Decode, OctetString};
use rasn_pkix::{BasicConstraints, ExtKeyUsageSyntax, KeyUsage, Name, SubjectPublicKeyInfo, TbsCertificate, Validity};

use crate::asn1::{Arcs, Extensions, Signed, decode, is_among, unix_seconds, whole_bytes};
use crate::{Algorithm, Fault, Result, require};

const USAGE: Arcs = &[2, 5, 29, 15];
pub const ALTERNATIVE_NAMES: Arcs = &[2, 5, 29, 17];
const BASIC_CONSTRAINTS: Arcs = &[2, 5, 29, 19];
pub const POLICIES: Arcs = &[2, 5, 29, 32];
const EXTENDED_USAGE: Arcs = &[2, 5, 29, 37];
const COMMON_NAME: Arcs = &[2, 5, 4, 3];
/// Any other critical extension, such as a name constraint, makes a certificate unusable.
const UNDERSTOOD: [Arcs; 5] = [USAGE, BASIC_CONSTRAINTS, EXTENDED_USAGE, ALTERNATIVE_NAMES, POLICIES];

/// Bits of the key usage. The first are a digital signature and non-repudiation.
const SIGNS_DOCUMENTS: &[usize] = &[0, 1];
const SIGNS_CERTIFICATES: &[usize] = &[5];
pub const SIGNS_LISTS: &[usize] = &[6];

const TIME_STAMPING: Arcs = &[1, 3, 6, 1, 5, 5, 7, 3, 8];
/// The extended key usages of a person's certificate.
const PERSONAL: [Arcs; 6] = [
    &[2, 5, 29, 37, 0],                  // Any
    &[1, 3, 6, 1, 5, 5, 7, 3, 2],        // Client authentication
    &[1, 3, 6, 1, 5, 5, 7, 3, 4],        // Email protection
    &[1, 3, 6, 1, 5, 5, 7, 3, 36],       // Document signing
    &[1, 3, 6, 1, 4, 1, 311, 10, 3, 12], // Microsoft's document signing
    &[1, 2, 840, 113_583, 1, 1, 5],      // Adobe's
];

const CERTIFICATE_BYTES_MAX: usize = 16 * 1024;
const CHAIN_MAX: usize = 6;
const NAME_CHARS_MAX: usize = 64;

#[derive(Clone, Copy)]
pub enum Purpose {
    Reports,
    Timestamps,
}

#[derive(Clone)]
pub struct Certificate {
    pub encoded: Vec<u8>,
    pub body: TbsCertificate,
    pub extensions: Extensions,
    pub validity: RangeInclusive<i64>,
    signed: Signed,
}

impl Certificate {
    pub fn parse(encoded: &[u8]) -> Result<Self> {
        require(encoded.len() <= CERTIFICATE_BYTES_MAX, Fault::Unsupported)?;
        let signed: Signed = decode(encoded)?;
        let body: TbsCertificate = decode(signed.body.as_bytes())?;
        require(body.signature.algorithm == signed.algorithm.algorithm, Fault::Malformed)?;
        Ok(Self {
            encoded: encoded.to_vec(),
            extensions: Extensions::new(body.extensions.as_ref())?,
            validity: unix_seconds(body.validity.not_before)..=unix_seconds(body.validity.not_after),
            body,
            signed,
        })
    }

    /// Checks that its key signed a certificate or a revocation list.
    pub fn verify_issued(&self, it: &Signed) -> Result<()> {
        let key = &self.body.subject_public_key_info;
        Algorithm::parse(&it.algorithm, None)?.verify(key, it.body.as_bytes(), whole_bytes(&it.signature)?)
    }

    pub fn require_usage(&self, any_of: &[usize]) -> Result<()> {
        let allows = |usage: KeyUsage| usage.iter_ones().any(|bit| any_of.contains(&bit));
        require(self.extensions.get(USAGE)?.is_none_or(allows), Fault::WrongUsage)
    }

    fn require_purpose(&self, purpose: Purpose) -> Result<()> {
        let usages = self.extensions.get::<ExtKeyUsageSyntax>(EXTENDED_USAGE)?;
        let is_allowed = match purpose {
            Purpose::Reports => usages.is_none_or(|all| all.iter().any(|it| is_among(it, &PERSONAL))),
            // RFC 3161, section 2.3.
            Purpose::Timestamps => {
                self.extensions.is_critical(EXTENDED_USAGE)
                    && matches!(usages.as_deref(), Some([only]) if only == TIME_STAMPING)
            }
        };
        require(is_allowed, Fault::WrongUsage)?;
        self.require_usage(SIGNS_DOCUMENTS)
    }

    /// Checks that it may issue certificates, with so many authorities `below` it.
    fn require_authority(&self, below: usize) -> Result<()> {
        let limits: BasicConstraints = self.extensions.get(BASIC_CONSTRAINTS)?.ok_or(Fault::WrongUsage)?;
        let has_room = limits.path_len_constraint.is_none_or(|it| usize::try_from(it).is_ok_and(|it| below <= it));
        require(limits.ca && has_room, Fault::WrongUsage)?;
        self.require_usage(SIGNS_CERTIFICATES)
    }

    /// The path from this signer to one of `roots`, if all of it is valid at a time.
    pub fn chain(&self, purpose: Purpose, others: &[Self], roots: &[Self], at: i64) -> Result<Vec<Self>> {
        self.require_purpose(purpose)?;
        let (mut chain, mut last) = (vec![self.clone()], self);
        while chain.len() == 1 || roots.iter().all(|it| it.encoded != last.encoded) {
            let mut named = Vec::from_iter(roots.iter().chain(others).filter(|it| it.body.subject == last.body.issuer));
            // A renewed authority may keep its name and its key.
            named.sort_by_key(|it| !it.validity.contains(&at));
            named.retain(|new| chain.len() < CHAIN_MAX && chain.iter().all(|it| it.encoded != new.encoded));
            last = named.into_iter().find(|it| it.verify_issued(&last.signed).is_ok()).ok_or(Fault::ForeignRoot)?;
            // An authority's certificate for its own new key does not count.
            last.require_authority(chain[1..].iter().filter(|it| it.body.subject != it.body.issuer).count())?;
            chain.push(last.clone());
        }
        require(chain.iter().all(|it| it.extensions.are_understood(&UNDERSTOOD)), Fault::Unsupported)?;
        crate::constraints::check(&chain)?;
        require(chain.iter().all(|it| it.validity.contains(&at)), Fault::Expired).map(|()| chain)
    }
}

/// For display only, so it tolerates characters that the string's type forbids.
pub fn common_name(Name::RdnSequence(parts): &Name) -> Option<String> {
    let value = parts.iter().flat_map(|it| it.iter()).find(|it| it.r#type == *COMMON_NAME)?.value.as_bytes();
    Some(text_of(value)?.chars().filter(|it| !it.is_control()).take(NAME_CHARS_MAX).collect())
}

/// Decodes a string of any type.
pub fn text_of(value: &[u8]) -> Option<String> {
    Some(if let Ok(wide) = decode::<BmpString>(value) {
        String::from_utf16_lossy(&wide.into_vec())
    } else {
        let mut decoder = Decoder::new(value, DecoderOptions::ber());
        let tag = decoder.peek_tag().ok()?;
        String::from_utf8_lossy(&OctetString::decode_with_tag(&mut decoder, tag).ok()?).into_owned()
    })
}

/// A certificate's common name and SHA-256 fingerprint.
pub fn identify(encoded: &[u8]) -> Result<(String, String)> {
    let name = common_name(&Certificate::parse(encoded)?.body.subject).unwrap_or_default();
    Ok((name, data_encoding::HEXLOWER.encode(&crate::algorithm::Hash::Sha256.of(encoded))))
}

/// Decodes one authority's certificate from PEM.
pub fn parse_root(pem: &str) -> Result<Vec<u8>> {
    // Tools put attributes first. Another block there may be a private key, which must not be published.
    let body = pem.trim().split_once("-----BEGIN CERTIFICATE-----").filter(|it| !it.0.contains("-----")).map(|it| it.1);
    let body = body.and_then(|it| it.strip_suffix("-----END CERTIFICATE-----")).ok_or(Fault::Malformed)?;
    let encoded = data_encoding::BASE64.decode(String::from_iter(body.split_whitespace()).as_bytes());
    let encoded = encoded.map_err(|_| Fault::Malformed)?;
    Certificate::parse(&encoded)?.require_authority(0)?;
    Ok(encoded)
}

/// What any certificate states, whatever its version, algorithm and extensions.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Summary {
    pub name: String,
    /// In Unix seconds.
    pub validity: RangeInclusive<i64>,
    /// The encoded `SubjectPublicKeyInfo`, and the key in it.
    pub key_info: Vec<u8>,
    pub key: Vec<u8>,
}

/// Verifies nothing.
pub fn summarise(encoded: &[u8]) -> Result<Summary> {
    const VERSION_TAG: u8 = 0xa0;
    let mut fields: Vec<Any> = decode(decode::<Signed>(encoded)?.body.as_bytes())?;
    fields.retain(|it| !it.as_bytes().starts_with(&[VERSION_TAG]));
    let [_, _, _, validity, subject, key_info, ..] = &fields[..] else { return Err(Fault::Malformed) };
    let (validity, key): (Validity, SubjectPublicKeyInfo) =
        (decode(validity.as_bytes())?, decode(key_info.as_bytes())?);
    Ok(Summary {
        name: decode::<Name>(subject.as_bytes()).ok().and_then(|it| common_name(&it)).unwrap_or_default(),
        validity: unix_seconds(validity.not_before)..=unix_seconds(validity.not_after),
        key_info: key_info.as_bytes().to_vec(),
        key: whole_bytes(&key.subject_public_key)?.to_vec(),
    })
}
