//! Certificate revocation lists.

use rasn::prelude::*;
use rasn_pkix::{AlgorithmIdentifier, CrlDistributionPoints, IssuingDistributionPoint, Name, RevokedCertificate, Time};

use crate::asn1::{Arcs, Extensions, Signed, decode, unix_seconds};
use crate::certificate::{Certificate, SIGNS_LISTS};
use crate::{Fault, Result, require};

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
    /// Whether a certificate's absence from it shows that it was not revoked `at` a time.
    fn covers(&self, subject: &Certificate, at: i64) -> Result<bool> {
        let extensions = Extensions::new(self.extensions.as_ref())?;
        let next = self.next_utc.map(Time::Utc).or_else(|| self.next_general.map(Time::General));
        let mut of_entries = self.revoked.iter().flat_map(|it| &it.crl_entry_extensions).flat_map(|it| it.iter());
        Ok(next.is_some_and(|it| at <= unix_seconds(it))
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
