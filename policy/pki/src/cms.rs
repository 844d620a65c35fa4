//! `SignedData` with one signer. GB/T 35275 has the structure of CMS under other OIDs.

use crate::algorithm::Hash;
use crate::ber::{self, FIELD, SEQUENCE, SET, Value};
use crate::certificate::{Certificate, KEY_ID};
use crate::{Algorithm, Fault, Result, require};

pub const DATA: [&str; 2] = ["1.2.840.113549.1.7.1", "1.2.156.10197.6.1.4.2.1"];
const SIGNED_DATA: [&str; 2] = ["1.2.840.113549.1.7.2", "1.2.156.10197.6.1.4.2.2"];
const CONTENT_TYPE: &str = "1.2.840.113549.1.9.3";
const MESSAGE_DIGEST: &str = "1.2.840.113549.1.9.4";
const CERTIFICATES_MAX: usize = 8;
const ATTRIBUTES_MAX: usize = 32;

pub struct SignedData<'a> {
    pub content_type: String,
    /// `None` if it is detached.
    pub content: Option<Vec<u8>>,
    pub signer: Certificate<'a>,
    pub certificates: Vec<Certificate<'a>>,
    pub lists: Vec<&'a [u8]>,
    pub algorithm: Algorithm,
    pub signature: Vec<u8>,
    attributes: Option<Value<'a>>,
}

fn names(id: Value<'_>, it: &Certificate<'_>) -> bool {
    match id.tag {
        SEQUENCE => id.first().is_ok_and(|[issuer, serial]| (issuer.encoded, serial.content) == (it.issuer, it.serial)),
        _ => it.extensions.get(KEY_ID).ok().flatten().is_some_and(|key| key.content == id.content),
    }
}

impl<'a> SignedData<'a> {
    pub fn parse(container: &'a [u8]) -> Result<Self> {
        let [kind, data] = Value::parse(container)?.first()?;
        require(SIGNED_DATA.contains(&kind.oid()?.as_str()), Fault::Malformed)?;
        let mut fields = Value::parse(data.content)?.fields();
        let [_version, _hashes, encapsulated] = fields.read()?;
        let certificates = ber::members(fields.optional(FIELD)?, CERTIFICATES_MAX)?;
        let certificates = certificates.iter().map(|it| Certificate::parse(it.encoded)).collect::<Result<Vec<_>>>()?;
        let lists = ber::members(fields.optional(FIELD + 1)?, CERTIFICATES_MAX)?;
        let mut signer = ber::members(fields.optional(SET)?, 1)?.pop().ok_or(Fault::Malformed)?.fields();
        let ([_version, id, hash], attributes) = (signer.read()?, signer.optional(FIELD)?);
        let [algorithm, signature] = signer.read()?;
        Ok(Self {
            content_type: encapsulated.kind()?,
            content: encapsulated.fields().nth(1).map(|it| Value::parse(it?.content)?.octets()).transpose()?,
            signer: certificates.iter().find(|it| names(id, it)).ok_or(Fault::Malformed)?.clone(),
            certificates,
            lists: lists.iter().filter(|it| it.tag == SEQUENCE).map(|it| it.encoded).collect(),
            algorithm: Algorithm::parse(algorithm, Some(Hash::parse(hash)?))?,
            signature: signature.octets()?,
            attributes,
        })
    }

    /// The signed attributes as the signature covers them.
    pub fn signed_attributes(&self) -> Option<Vec<u8>> {
        self.attributes.map(|it| [&[SET], &it.encoded[1..]].concat())
    }

    fn attribute(&self, oid: &str) -> Result<Value<'a>> {
        let mut all = ber::members(self.attributes, ATTRIBUTES_MAX)?;
        all.retain(|it| it.kind().is_ok_and(|it| it == oid));
        let [only] = all[..] else { return Err(Fault::Malformed) };
        Value::parse(only.first::<2>()?[1].content)
    }

    /// Checks the signature against the signer's key, whoever certified that.
    pub fn verify(&self, content: &[u8]) -> Result<()> {
        require(self.content.as_ref().is_none_or(|it| it == content), Fault::Mismatch)?;
        let (attributes, is_data) = (self.signed_attributes(), DATA.contains(&self.content_type.as_str()));
        if attributes.is_some() || !is_data {
            let signed = self.attribute(CONTENT_TYPE)?.oid()?;
            require(signed == self.content_type || (is_data && DATA.contains(&signed.as_str())), Fault::Mismatch)?;
            require(self.attribute(MESSAGE_DIGEST)?.octets()? == self.algorithm.0.of(content), Fault::Mismatch)?;
        }
        self.algorithm.verify(self.signer.key, attributes.as_deref().unwrap_or(content), &self.signature)
    }
}
