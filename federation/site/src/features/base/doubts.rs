//! Decides how prominently a doctor is told of the sites whose studies may be missing.
//!
//! Among many nodes, one is nearly always silent. A warning for every patient would soon be ignored, so a site that the
//! patient has hardly visited gets only a footnote.

use std::collections::BTreeSet;

use tessera_consensus::SiteId;

use super::completeness::{Completeness, IncompleteSite, names_of, notice};
use crate::text::Message;
use crate::{Result, message};

/// The line for sites that neither know the patient nor are in the asker's county. It stands only if nothing else is in
/// doubt, so an answer that has it needs no warning.
const REMOTE: &str = "footnote.remote";
/// The line for sites that have signed off, which cause no doubt.
const SIGNED_OFF: &str = "footnote.signed_off";

pub fn is_footnote(line: &Message) -> bool {
    line.has_code(REMOTE) || line.has_code(SIGNED_OFF)
}

/// Whether these lines say that only remote sites keep an answer from being complete.
pub fn is_only_remote_doubt(lines: &[Message]) -> bool {
    lines.iter().any(|line| line.has_code(REMOTE))
}

/// What is known of one answer for one patient.
pub struct Enquiry<'a> {
    pub asker: &'a SiteId,
    /// The sites with a study of the patient that the asker may know of. A concealed one must not show in a warning.
    pub holders: BTreeSet<&'a SiteId>,
    /// The answer is in doubt for another reason too.
    pub has_other_doubt: bool,
}

/// Returns a test for the sites that are in another county and do not know the patient.
pub(crate) fn remote_sites<'a>(
    completeness: &Completeness,
    enquiry: &'a Enquiry<'a>,
) -> Result<impl Fn(&SiteId) -> bool + use<'a>> {
    let directory = completeness.ledger.directory()?;
    Ok(move |site: &SiteId| {
        let county_of = |site: &SiteId| {
            let entry = directory.get(site).filter(|entry| !entry.county.is_empty())?;
            Some((&entry.city, &entry.county))
        };
        // A site whose county is unknown may be next door.
        let counties = county_of(site).zip(county_of(enquiry.asker));
        counties.is_some_and(|(other, own)| other != own) && !enquiry.holders.contains(site)
    })
}

/// The lines about the `incomplete` sites and about those that have signed off.
pub fn doubt_lines(
    completeness: &Completeness,
    incomplete: &[IncompleteSite],
    enquiry: &Enquiry<'_>,
) -> Result<Vec<Message>> {
    let is_remote = remote_sites(completeness, enquiry)?;
    let mut nearest_first = incomplete.to_vec();
    nearest_first.sort_by_key(|site| is_remote(&site.site));
    let mut lines = Vec::new();
    if nearest_first.first().is_some_and(|nearest| is_remote(&nearest.site)) && !enquiry.has_other_doubt {
        let names = names_of(nearest_first.iter().map(|site| &site.name));
        lines.push(message!("studies may be missing in other counties, at {names}"));
    } else {
        lines.extend(notice(&nearest_first));
    }
    let mut signed_off = Vec::new();
    for node in completeness.liveness.signed_off() {
        for site in completeness.ledger.present_sites_of(&node)? {
            if !is_remote(&site.id) {
                signed_off.push(completeness.ledger.name_or(&site.id, &site.legal_name));
            }
        }
    }
    if !signed_off.is_empty() {
        let names = names_of(&signed_off);
        lines.push(message!("the node is switched off at {names}; all earlier studies there are registered"));
    }
    Ok(lines)
}
