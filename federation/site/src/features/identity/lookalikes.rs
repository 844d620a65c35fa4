//! Warns about a row whose patient has no studies, where the likely cause is a wrong issuer or lost leading zeros.

use std::collections::BTreeSet;

use tessera_policy::{Identifier, Issuer};
use tessera_site::catalogue::{self, LocalPatient};

use crate::member::Member;

/// Issuers of the archive that are tried for each row.
const ISSUERS_MAX: usize = 8;

/// The issuers in the archive, each with the lengths of its patient IDs that start with a zero.
pub struct Lookalikes(Vec<(String, BTreeSet<usize>)>);

impl Lookalikes {
    pub fn of(member: &Member) -> anyhow::Result<Self> {
        let (view, mut issuers) = (&**member.archive.engine(), Vec::new());
        for issuer in catalogue::issuers(view, ISSUERS_MAX)? {
            let lengths = catalogue::zero_padded_lengths(view, &issuer)?;
            issuers.push((issuer, lengths));
        }
        Ok(Self(issuers))
    }

    pub fn warning(&self, member: &Member, local: &Identifier) -> anyhow::Result<Option<String>> {
        let (view, issuers, id) = (&**member.archive.engine(), &member.identities.issuers, local.reveal());
        let written = issuers.in_images(view, local.issuer())?;
        let is_known = |issuer: &str, id: &str| {
            anyhow::Ok(!catalogue::studies_of(view, &LocalPatient::of(issuer, id), 1)?.is_empty())
        };
        let lengths = self.0.iter().filter(|(issuer, _)| *issuer == written).flat_map(|(_, lengths)| lengths);
        for padded in lengths.filter(|width| **width > id.len()).map(|width| format!("{id:0>width$}")) {
            if is_known(&written, &padded)? {
                return Ok(Some(format!(
                    "patient ID {id} is unknown here, but {padded} is known. If a spreadsheet removed leading zeros, \
                     export the column as text"
                )));
            }
        }
        let is_scoped = Issuer::parse(&written).is_ok_and(|written| written != *local.issuer());
        if is_scoped && !self.0.iter().any(|(issuer, _)| *issuer == written) {
            let own = issuers.own();
            return Ok(Some(format!("the issuer {written} is not this site's ({own}), and no study here has it")));
        }
        for (issuer, _) in self.0.iter().filter(|(issuer, _)| *issuer != written) {
            if is_known(issuer, id)? {
                return Ok(Some(format!(
                    "this patient ID is unknown under the issuer {written}, but known under {issuer}. If the file's \
                     patient IDs are that issuer's, use --issuer {issuer}"
                )));
            }
        }
        Ok(None)
    }
}
