//! Warns about a row whose patient has no studies, where the likely cause is a wrong issuer or lost leading zeros.

use std::collections::{BTreeMap, BTreeSet};

use tessera_policy::{Identifier, Issuer};
use tessera_storage::engine::View;

use super::RowWarning;
use crate::Result;
use crate::catalogue::{self, LocalPatient};
use crate::features::patients::Issuers;

/// Issuers of the archive that are tried for each row.
const ISSUERS_MAX: usize = 8;

pub(super) struct Lookalikes<'a> {
    view: &'a dyn View,
    issuers: &'a Issuers,
    /// The issuers in the archive, each with the lengths of its patient IDs that start with a zero.
    in_archive: BTreeMap<String, BTreeSet<usize>>,
    /// The issuers that a row may have meant instead of its own.
    others: Vec<String>,
}

impl<'a> Lookalikes<'a> {
    pub fn of(view: &'a dyn View, issuers: &'a Issuers) -> Result<Self> {
        let all = catalogue::issuers(view, usize::MAX)?.into_iter().map(|it| (it, BTreeSet::new()));
        let (mut in_archive, mut others) = (BTreeMap::from_iter(all), catalogue::device_issuers(view)?);
        for issuer in &others {
            in_archive.insert(issuer.clone(), catalogue::zero_padded_lengths(view, issuer)?);
        }
        // A new HIS reuses the former issuer's IDs for other patients.
        others.retain(|it| !Issuer::parse(it).is_ok_and(|it| issuers.former_site(&it).is_some()));
        others.truncate(ISSUERS_MAX);
        Ok(Self { view, issuers, in_archive, others })
    }

    fn is_known(&self, issuer: &str, id: &str) -> Result<bool> {
        Ok(!catalogue::studies_of(self.view, &LocalPatient::of(issuer, id), 1)?.is_empty())
    }

    pub fn warning(&self, local: &Identifier) -> Result<Option<RowWarning>> {
        let (id, written) = (local.reveal(), self.issuers.in_images(self.view, local.issuer())?);
        let lengths = self.in_archive.get(&written).into_iter().flatten();
        for padded in lengths.filter(|width| **width > id.len()).map(|width| format!("{id:0>width$}")) {
            if self.is_known(&written, &padded)? {
                return Ok(Some(RowWarning::LostZeros { written: id.to_owned(), known: padded }));
            }
        }
        let is_scoped = Issuer::parse(&written).is_ok_and(|written| written != *local.issuer());
        if is_scoped && !self.in_archive.contains_key(&written) {
            return Ok(Some(RowWarning::UnknownIssuer { written, own: self.issuers.own().clone() }));
        }
        for issuer in self.others.iter().filter(|issuer| **issuer != written) {
            if self.is_known(issuer, id)? {
                return Ok(Some(RowWarning::OtherIssuer { written, known: issuer.clone() }));
            }
        }
        Ok(None)
    }
}
