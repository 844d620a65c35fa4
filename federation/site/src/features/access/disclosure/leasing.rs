//! What a lease needs to know of a working copy, and how the holder's refusal closes it.

use tessera_consensus::UnixMillis;
use tessera_federation::DisclosureId;
use tessera_federation::retrieve::wire::v1::Basis;
use tessera_policy::Purpose;
use tessera_storage::engine::Batch;

use super::grounds::{in_assignment, in_consultation, in_encounter};
use super::priors::in_prior;
use super::{EXPORT_PURPOSES, RECEIVED_DISCLOSURES, SIGNED_RECEIPTS, WorkingCopies};
use crate::catalogue::copies::{self, Authorisation, Closed, CopyId, CopyRecord};
use crate::features::provenance::{Cause, Fetcher, Position};
use crate::features::validity::{COPY_RECALLS, Limit, Viewer};
use crate::{Caller, Result, lock};

/// Every method may block.
impl WorkingCopies {
    /// The authorisations under which the local checks open a copy, complete or not.
    pub(crate) fn opening_authorisations(
        &self,
        viewer: Viewer<'_>,
        copy: &CopyRecord,
        purpose: Option<Purpose>,
    ) -> Vec<Authorisation> {
        let opens = |authorisation: &&Authorisation| {
            let is_meant = match viewer {
                Viewer::Device(_) => EXPORT_PURPOSES.contains(&authorisation.purpose),
                Viewer::User(_) | Viewer::Node => purpose.is_none_or(|purpose| purpose == authorisation.purpose),
            };
            let alone = CopyRecord { authorisations: vec![(*authorisation).clone()], ..copy.clone() };
            is_meant && matches!(self.check(viewer, &alone, None), Ok(None | Some(Closed::Incomplete)))
        };
        copy.authorisations.iter().filter(opens).cloned().collect()
    }

    /// What the viewer would state in a fetch. `None` in an emergency, which needs no lease.
    pub(crate) fn lease_basis(
        &self,
        viewer: Viewer<'_>,
        copy: &CopyId,
        fetcher: &Fetcher,
        authorisation: &Authorisation,
    ) -> Result<Option<Basis>> {
        let limit = match viewer {
            Viewer::User(caller) => self.origins.limit_of(caller, fetcher, copy, authorisation.purpose)?,
            Viewer::Device(_) | Viewer::Node => None,
        };
        Ok(match limit {
            None => Some(Basis::default()),
            Some(Limit::Case(_)) => None,
            Some(Limit::Consultation(id)) if self.origins.consultations.is_emergency(&id, self.clock.now())? => None,
            Some(Limit::Consultation(id)) => Some(in_consultation(id)),
            Some(Limit::Encounter { id, .. }) => Some(in_encounter(id)),
            Some(Limit::Assignment(id)) => Some(in_assignment(id)),
            Some(Limit::Prior { case, .. }) => Some(in_prior(case)),
        })
    }

    /// When the holder last decided an authorisation's own fetch, if that was the caller's.
    pub(crate) fn decided_for(&self, caller: &Caller, authorisation: &Authorisation) -> Result<Option<UnixMillis>> {
        let Some(received) = RECEIVED_DISCLOSURES.get(&self.store, &authorisation.disclosure)? else { return Ok(None) };
        if caller.assertion().ok() != Some(received.request.user) {
            return Ok(None);
        }
        // A fetch that joined another transfer is authorised again when that ends, without the holder.
        let receipt = SIGNED_RECEIPTS.get(&self.store, &(authorisation.disclosure, false))?;
        let authorised = UnixMillis(authorisation.fetched_ms);
        Ok(Some(receipt.map_or(authorised, |signed| signed.receipt.time.min(authorised))))
    }

    /// Stores a refusal as the recall of its disclosure. It never reopens the copy to anybody.
    pub(crate) fn close_refused(
        &self,
        copy: &CopyId,
        disclosure: DisclosureId,
        cause: Cause,
        only_for: &[Position],
    ) -> Result<()> {
        let _listing = lock(&self.origins.listing);
        if copies::copy(self.catalogue.view(), copy)?.is_none() {
            return Ok(());
        }
        let mut recalled = self.origins.recalls(copy)?;
        let mut positions = only_for.to_vec();
        match recalled.get(&disclosure) {
            Some((_, known)) if known.is_empty() => return Ok(()),
            Some((_, known)) if !positions.is_empty() => {
                positions.extend(known.iter().filter(|position| !only_for.contains(position)));
            }
            _ => {}
        }
        recalled.insert(disclosure, (cause, positions));
        let mut batch = Batch::new();
        COPY_RECALLS.put(&self.store, &mut batch, copy, &recalled);
        self.store.submit(batch).map(drop)
    }
}
