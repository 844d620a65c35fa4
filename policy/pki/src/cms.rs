//! `SignedData` with one signer. GB/T 35275 has the structure of CMS under other OIDs.

use rasn::prelude::*;
use rasn_cms::{CONTENT_TYPE, ContentInfo, EncapsulatedContentInfo, MESSAGE_DIGEST, SignerIdentifier, SignerInfo};
use rasn_pkix::Attribute;
use ring::digest::SHA1_FOR_LEGACY_USE_ONLY;

use crate::algorithm::Hash;
use crate::asn1::{self, Arcs, decode, is_among};
use crate::certificate::Certificate;
use crate::{Algorithm, Fault, Result, require};

const DATA: [Arcs; 2] = [&[1, 2, 840, 113_549, 1, 7, 1], &[1, 2, 156, 10197, 6, 1, 4, 2, 1]];
const SIGNED_DATA: [Arcs; 2] = [&[1, 2, 840, 113_549, 1, 7, 2], &[1, 2, 156, 10197, 6, 1, 4, 2, 2]];
const KEY_ID: Arcs = &[2, 5, 29, 14];
/// The two versions of the attribute (RFC 2634 and 5035).
const SIGNING_CERTIFICATE: [Arcs; 2] = [&[1, 2, 840, 113_549, 1, 9, 16, 2, 12], &[1, 2, 840, 113_549, 1, 9, 16, 2, 47]];
const SEQUENCE: u8 = 0x30;
const SET: u8 = 0x31;
/// In `SignerInfo`.
const SIGNED_ATTRIBUTES_POSITION: usize = 3;
const CERTIFICATES_MAX: usize = 8;

/// [`rasn_cms::SignedData`], with the signed parts left encoded.
#[derive(AsnType, Decode)]
struct Parts {
    _version: Integer,
    _hashes: Any,
    encapsulated: EncapsulatedContentInfo,
    #[rasn(tag(0), default)]
    certificates: Vec<Any>,
    #[rasn(tag(1), default)]
    lists: Vec<Any>,
    signers: SetOf<Any>,
}

pub struct SignedData {
    pub content_type: ObjectIdentifier,
    /// `None` if it is detached.
    pub content: Option<Vec<u8>>,
    pub signer: Certificate,
    pub certificates: Vec<Certificate>,
    pub lists: Vec<Vec<u8>>,
    pub algorithm: Algorithm,
    pub signature: Vec<u8>,
    /// As the signature covers them.
    pub signed_attributes: Option<Vec<u8>>,
    attributes: Vec<Attribute>,
}

fn names(id: &SignerIdentifier, it: &Certificate) -> bool {
    match id {
        SignerIdentifier::IssuerAndSerialNumber(id) => {
            id.serial_number == it.body.serial_number && id.issuer == it.body.issuer
        }
        SignerIdentifier::SubjectKeyIdentifier(id) => it.extensions.get(KEY_ID) == Ok(Some(id.clone())),
    }
}

/// Leaves out the tagged alternatives, such as attribute certificates and OCSP responses.
fn x509_only(choices: Vec<Any>) -> impl Iterator<Item = Vec<u8>> {
    choices.into_iter().map(Any::into_bytes).filter(|it| it.starts_with(&[SEQUENCE]))
}

impl SignedData {
    pub fn parse(container: &[u8]) -> Result<Self> {
        let outer: ContentInfo = decode(container)?;
        require(is_among(&outer.content_type, &SIGNED_DATA), Fault::Malformed)?;
        let parts: Parts = decode(outer.content.as_bytes())?;
        require(parts.certificates.len() <= CERTIFICATES_MAX && parts.signers.len() <= 1, Fault::Unsupported)?;
        let certificates = x509_only(parts.certificates).map(|it| Certificate::parse(&it));
        let certificates = certificates.collect::<Result<Vec<_>>>()?;
        let encoded = parts.signers.iter().next().ok_or(Fault::Malformed)?.as_bytes();
        let signer: SignerInfo = decode(encoded)?;
        let tagged = signer.signed_attrs.as_ref().map(|_| asn1::field(encoded, SIGNED_ATTRIBUTES_POSITION));
        Ok(Self {
            content_type: parts.encapsulated.content_type,
            content: parts.encapsulated.content.map(|it| it.to_vec()),
            signer: certificates.iter().find(|it| names(&signer.sid, it)).ok_or(Fault::Malformed)?.clone(),
            certificates,
            lists: x509_only(parts.lists).collect(),
            algorithm: Algorithm::parse(&signer.signature_algorithm, Some(Hash::parse(&signer.digest_algorithm)?))?,
            signature: signer.signature.to_vec(),
            signed_attributes: tagged.transpose()?.map(|it| [&[SET], &it[1..]].concat()),
            attributes: signer.signed_attrs.unwrap_or_default().into_vec(),
        })
    }

    pub fn is_data(&self) -> bool {
        is_among(&self.content_type, &DATA)
    }

    /// An attribute that must occur once, with one value.
    fn attribute<T: Decode>(&self, oid: &Oid) -> Result<T> {
        let all = Vec::from_iter(self.attributes.iter().filter(|it| it.r#type == oid));
        let [only] = all[..] else { return Err(Fault::Malformed) };
        let [value] = only.values.to_vec()[..] else { return Err(Fault::Malformed) };
        decode(value.as_bytes())
    }

    /// If the signer has named its certificate, no other one for the same key may take its place.
    fn require_named_certificate(&self) -> Result<()> {
        let own = &self.signer.encoded;
        for it in self.attributes.iter().filter(|it| is_among(&it.r#type, &SIGNING_CERTIFICATE)) {
            let value: Any = self.attribute(&it.r#type)?;
            let id = asn1::field(&asn1::field(value.as_bytes(), 0)?, 0)?;
            // Only version 2 can begin with its algorithm, so each one is tried.
            let position = usize::from(asn1::field(&id, 0)?.starts_with(&[SEQUENCE]));
            let named = decode::<OctetString>(&asn1::field(&id, position)?)?.to_vec();
            let sha1 = ring::digest::digest(&SHA1_FOR_LEGACY_USE_ONLY, own).as_ref().to_vec();
            require(named == sha1 || Hash::ALL.iter().any(|hash| hash.of(own) == named), Fault::Mismatch)?;
        }
        Ok(())
    }

    /// A valid SM2 signature's value in DER, however the container encodes it.
    pub fn sm2_value(&self, content: &[u8]) -> Option<Vec<u8>> {
        let message = self.signed_attributes.as_deref().unwrap_or(content);
        crate::sm2_value::verify(&self.signer.body.subject_public_key_info, message, &self.signature).ok()
    }

    /// Checks the signature against the signer's key, whoever certified that.
    pub fn verify(&self, content: &[u8]) -> Result<()> {
        require(self.content.as_ref().is_none_or(|it| it == content), Fault::Mismatch)?;
        if self.signed_attributes.is_some() || !self.is_data() {
            let signed: ObjectIdentifier = self.attribute(CONTENT_TYPE)?;
            require(signed == self.content_type || (self.is_data() && is_among(&signed, &DATA)), Fault::Mismatch)?;
            let digest: OctetString = self.attribute(MESSAGE_DIGEST)?;
            require(digest[..] == self.algorithm.0.of(content), Fault::Mismatch)?;
            self.require_named_certificate()?;
        }
        let message = self.signed_attributes.as_deref().unwrap_or(content);
        self.algorithm.verify(&self.signer.body.subject_public_key_info, message, &self.signature)
    }
}
