//! Certificate revocation lists.

use std::sync::OnceLock;

use rasn::prelude::*;
use rasn_pkix::{
    AlgorithmIdentifier, CrlDistributionPoints, IssuingDistributionPoint, Name, RevokedCertificate,
    SubjectPublicKeyInfo, Time,
};

use crate::algorithm::Hash;
use crate::asn1::{Arcs, Extensions, Signed, decode, unix_seconds};
use crate::certificate::{Certificate, SIGNS_LISTS, common_name};
use crate::{Fault, Result, require};

const NUMBER: Arcs = &[2, 5, 29, 20];
const AUTHORITY_KEY: Arcs = &[2, 5, 29, 35];
const PARTITION: Arcs = &[2, 5, 29, 28];
const DISTRIBUTION_POINTS: Arcs = &[2, 5, 29, 31];
const LISTS_MAX: usize = 8;

/// [`rasn_pkix::TbsCertList`] reads neither version 1 nor entries that follow no next update.
#[derive(AsnType, Decode)]
struct List {
    _version: Option<Integer>,
    _algorithm: AlgorithmIdentifier,
    issuer: Name,
    issued: Time,
    next_utc: Option<UtcTime>,
    next_general: Option<GeneralizedTime>,
    #[rasn(default)]
    revoked: Vec<RevokedCertificate>,
    #[rasn(tag(explicit(0)))]
    extensions: Option<rasn_pkix::Extensions>,
}

/// Refuses a chain with a listed certificate. Returns whether a list that is current `at` a time covers the first one.
pub fn check(lists: &[&Vec<u8>], chain: &[Certificate], at: i64) -> Result<bool> {
    require(lists.len() <= LISTS_MAX, Fault::Unsupported)?;
    let mut is_checked = false;
    for encoded in lists {
        let signed: Signed = decode(encoded)?;
        let list: List = decode(signed.body.as_bytes())?;
        for (position, (subject, issuer)) in chain.iter().zip(chain.iter().skip(1)).enumerate() {
            if list.issuer == issuer.body.subject
                && issuer.require_usage(SIGNS_LISTS).and_then(|()| issuer.verify_issued(&signed)).is_ok()
            {
                let serial = &subject.body.serial_number;
                require(list.revoked.iter().all(|it| it.user_certificate != *serial), Fault::Revoked)?;
                is_checked |= position == 0 && list.covers(subject, at) == Ok(true);
            }
        }
    }
    Ok(is_checked)
}

impl List {
    fn next_update(&self) -> Option<i64> {
        self.next_utc.map(Time::Utc).or_else(|| self.next_general.map(Time::General)).map(unix_seconds)
    }

    /// Whether a certificate's absence from it shows that it was not revoked `at` a time.
    fn covers(&self, subject: &Certificate, at: i64) -> Result<bool> {
        let extensions = Extensions::new(self.extensions.as_ref())?;
        let mut of_entries = self.revoked.iter().flat_map(|it| &it.crl_entry_extensions).flat_map(|it| it.iter());
        Ok(self.next_update().is_some_and(|it| at <= it)
            // An authority drops expired certificates from its lists.
            && unix_seconds(self.issued) <= *subject.validity.end()
            && extensions.are_understood(&[PARTITION])
            && !of_entries.any(|it| it.critical)
            && extensions.get(PARTITION)?.map_or(Ok(true), |it| is_in_partition(subject, &it))?)
    }
}

fn is_in_partition(subject: &Certificate, part: &IssuingDistributionPoint) -> Result<bool> {
    let points: CrlDistributionPoints = subject.extensions.get(DISTRIBUTION_POINTS)?.unwrap_or_default();
    let is_named = points.iter().any(|it| it.distribution_point == part.distribution_point && it.reasons.is_none());
    let is_for_others = part.only_contains_ca_certs || part.only_contains_attribute_certs || part.indirect_crl;
    Ok((is_named || part.distribution_point.is_none()) && !is_for_others && part.only_some_reasons.is_none())
}

/// A complete list that was obtained apart from any signature. Times are Unix seconds.
pub struct RevocationList {
    pub issuer: String,
    /// Equal for the successive lists of one authority's key and one partition; in hexadecimal.
    pub series: String,
    pub issued: i64,
    pub next_update: Option<i64>,
    number: Option<i128>,
    signed: Signed,
    list: List,
    /// The key that has verified it, so that a long list is hashed once.
    key: OnceLock<SubjectPublicKeyInfo>,
}

impl RevocationList {
    /// A delta list is unsupported.
    pub fn parse(encoded: &[u8]) -> Result<Self> {
        let signed: Signed = decode(encoded)?;
        let list: List = decode(signed.body.as_bytes())?;
        let extensions = Extensions::new(list.extensions.as_ref())?;
        require(extensions.are_understood(&[PARTITION]), Fault::Unsupported)?;
        let mut series = rasn::der::encode(&list.issuer).map_err(|_| Fault::Malformed)?;
        for oid in [AUTHORITY_KEY, PARTITION] {
            series.extend(extensions.get::<Any>(oid)?.map(Any::into_bytes).unwrap_or_default());
        }
        Ok(Self {
            issuer: common_name(&list.issuer).unwrap_or_default(),
            series: data_encoding::HEXLOWER.encode(&Hash::Sha256.of(&series)),
            issued: unix_seconds(list.issued),
            next_update: list.next_update(),
            number: extensions.get(NUMBER).ok().flatten(),
            signed,
            list,
            key: OnceLock::new(),
        })
    }

    /// Greater for a later list of its series.
    pub fn order(&self) -> (i64, Option<i128>, usize) {
        (self.issued, self.number, self.list.revoked.len())
    }

    pub fn is_issued_by(&self, certificate: &[u8]) -> bool {
        Certificate::parse(certificate).is_ok_and(|it| self.is_from(&it))
    }

    fn is_from(&self, issuer: &Certificate) -> bool {
        let key = &issuer.body.subject_public_key_info;
        let is_signer = self.list.issuer == issuer.body.subject
            && issuer.require_usage(SIGNS_LISTS).is_ok()
            && (self.key.get() == Some(key) || issuer.verify_issued(&self.signed).is_ok());
        if is_signer {
            self.key.get_or_init(|| key.clone());
        }
        is_signer
    }

    /// Like [`check`], but only a revocation up to the time `at` counts.
    pub(crate) fn check(&self, chain: &[Certificate], at: i64) -> Result<bool> {
        let mut is_checked = false;
        for (position, (subject, issuer)) in chain.iter().zip(chain.iter().skip(1)).enumerate() {
            if self.is_from(issuer) {
                let mut entries =
                    self.list.revoked.iter().filter(|it| it.user_certificate == subject.body.serial_number);
                require(entries.all(|it| at < unix_seconds(it.revocation_date)), Fault::Revoked)?;
                is_checked |= position == 0 && self.list.covers(subject, at) == Ok(true);
            }
        }
        Ok(is_checked)
    }
}
