//! X.509 certificates, and the path from a signer to a root.

use std::collections::BTreeMap;

use crate::ber::{self, BMP_STRING, BOOLEAN, FIELD, INTEGER, Value};
use crate::{Algorithm, Fault, Result, require};

pub const KEY_ID: &str = "2.5.29.14";
pub const EXTENDED_USAGE: &str = "2.5.29.37";
const USAGE: &str = "2.5.29.15";
const BASIC_CONSTRAINTS: &str = "2.5.29.19";
const ALTERNATIVE_NAMES: &str = "2.5.29.17";
const POLICIES: &str = "2.5.29.32";
const COMMON_NAME: &str = "2.5.4.3";
/// Any other critical extension, such as a name constraint, makes a certificate unusable.
const UNDERSTOOD: [&str; 5] = [USAGE, BASIC_CONSTRAINTS, EXTENDED_USAGE, ALTERNATIVE_NAMES, POLICIES];

/// Key usages. The first is a digital signature or non-repudiation.
const SIGNS_DOCUMENTS: u8 = 0xc0;
const SIGNS_CERTIFICATES: u8 = 0x04;
pub const SIGNS_LISTS: u8 = 0x02;

const EXTENSIONS_MAX: usize = 64;
const CHAIN_MAX: usize = 6;
const NAME_CHARS_MAX: usize = 64;

/// By OID: whether it is critical, and its encoded value.
#[derive(Clone)]
pub struct Extensions<'a>(BTreeMap<String, (bool, &'a [u8])>);

impl<'a> Extensions<'a> {
    pub fn parse(field: Option<Value<'a>>) -> Result<Self> {
        let mut all = BTreeMap::new();
        for extension in ber::members(field.map(|it| Value::parse(it.content)).transpose()?, EXTENSIONS_MAX)? {
            let mut fields = extension.fields();
            let ([oid], critical, [value]) = (fields.read()?, fields.optional(BOOLEAN)?, fields.read()?);
            require(all.insert(oid.oid()?, (is_true(critical), value.content)).is_none(), Fault::Malformed)?;
        }
        Ok(Self(all))
    }

    pub fn get(&self, oid: &str) -> Result<Option<Value<'a>>> {
        self.0.get(oid).map(|it| Value::parse(it.1)).transpose()
    }

    pub fn are_understood(&self, known: &[&str]) -> bool {
        self.0.iter().all(|(oid, (is_critical, _))| !is_critical || known.contains(&oid.as_str()))
    }
}

fn is_true(flag: Option<Value<'_>>) -> bool {
    flag.is_some_and(|it| it.content.iter().any(|byte| *byte != 0))
}

#[derive(Clone)]
pub struct Certificate<'a> {
    pub encoded: &'a [u8],
    pub serial: &'a [u8],
    pub issuer: &'a [u8],
    pub subject: &'a [u8],
    pub key: Value<'a>,
    pub extensions: Extensions<'a>,
    validity: std::ops::RangeInclusive<i64>,
}

impl<'a> Certificate<'a> {
    pub fn parse(encoded: &'a [u8]) -> Result<Self> {
        let mut fields = Value::parse(encoded)?.first::<3>()?[0].fields();
        let (_version, [serial, _, issuer, validity, subject, key]) = (fields.optional(FIELD)?, fields.read()?);
        let ([from, until], last) = (validity.first()?, fields.last().transpose()?);
        Ok(Self {
            encoded,
            serial: serial.content,
            issuer: issuer.encoded,
            subject: subject.encoded,
            key,
            extensions: Extensions::parse(last.filter(|it| it.tag == FIELD + 3))?,
            validity: from.time()?..=until.time()?,
        })
    }

    /// Checks that its key signed a certificate or a revocation list.
    pub fn verify_issued(&self, encoded: &[u8]) -> Result<()> {
        let [body, algorithm, signature] = Value::parse(encoded)?.first()?;
        Algorithm::parse(algorithm, None)?.verify(self.key, body.encoded, signature.bits()?)
    }

    pub fn require_usage(&self, any_of: u8) -> Result<()> {
        let allows = |usage: Value<'_>| usage.content.get(1).is_some_and(|bits| bits & any_of != 0);
        require(self.extensions.get(USAGE)?.is_none_or(allows), Fault::WrongUsage)
    }

    /// Checks that it may issue certificates, with so many authorities `below` it.
    fn require_authority(&self, below: usize) -> Result<()> {
        let mut fields = self.extensions.get(BASIC_CONSTRAINTS)?.ok_or(Fault::WrongUsage)?.fields();
        let is_authority = is_true(fields.optional(BOOLEAN)?);
        let limit = fields.optional(INTEGER)?.map(|it| it.decode(|it| it.read_u64())).transpose()?;
        require(is_authority && limit.is_none_or(|it| below as u64 <= it), Fault::WrongUsage)?;
        self.require_usage(SIGNS_CERTIFICATES)
    }

    /// The path from this signer to one of `roots`, if all of it is valid at a time.
    pub fn chain(&self, others: &[Self], roots: &[Self], at: i64) -> Result<Vec<Self>> {
        self.require_usage(SIGNS_DOCUMENTS)?;
        let (mut chain, mut last) = (vec![self.clone()], self);
        while chain.len() == 1 || roots.iter().all(|it| it.encoded != last.encoded) {
            let mut named = Vec::from_iter(roots.iter().chain(others).filter(|it| it.subject == last.issuer));
            // A renewed authority may keep its name and its key.
            named.sort_by_key(|it| !it.validity.contains(&at));
            named.retain(|new| chain.len() < CHAIN_MAX && chain.iter().all(|it| it.encoded != new.encoded));
            last = named.into_iter().find(|it| it.verify_issued(last.encoded).is_ok()).ok_or(Fault::ForeignRoot)?;
            last.require_authority(chain.len() - 1)?;
            chain.push(last.clone());
        }
        require(chain.iter().all(|it| it.extensions.are_understood(&UNDERSTOOD)), Fault::Unsupported)?;
        require(chain.iter().all(|it| it.validity.contains(&at)), Fault::Expired).map(|()| chain)
    }
}

/// For display only.
pub fn common_name(name: &[u8]) -> Option<String> {
    let mut parts = Value::parse(name).ok()?.fields().flatten().flat_map(Value::fields).flatten();
    let [_, value] = parts.find(|it| it.kind().is_ok_and(|it| it == COMMON_NAME))?.first().ok()?;
    let text = match value.tag {
        BMP_STRING => value.decode(|it| it.read_bmp_string()).ok()?,
        _ => String::from_utf8_lossy(value.content).into_owned(),
    };
    Some(text.chars().filter(|it| !it.is_control()).take(NAME_CHARS_MAX).collect())
}

/// Decodes one authority's certificate from PEM.
pub fn parse_root(pem: &str) -> Result<Vec<u8>> {
    let body = pem.trim().strip_prefix("-----BEGIN CERTIFICATE-----");
    let body = body.and_then(|it| it.strip_suffix("-----END CERTIFICATE-----")).ok_or(Fault::Malformed)?;
    let encoded = data_encoding::BASE64.decode(String::from_iter(body.split_whitespace()).as_bytes());
    let encoded = encoded.map_err(|_| Fault::Malformed)?;
    Certificate::parse(&encoded)?.require_authority(0)?;
    Ok(encoded)
}
