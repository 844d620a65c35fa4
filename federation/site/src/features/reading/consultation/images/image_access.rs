//! Tells disclosure which images the cases and referrals open.

use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::ConsultationId;
use tessera_federation::retrieve::wire::v1::RetrievalRequest;

use crate::catalogue::copies::CopyId;
use crate::features::consultation::CaseBook;
use crate::features::consultation::wire::{Source, Study};
use crate::features::disclosure::CaseClaim;
use crate::features::validity::{CaseAssignments, Validity};
use crate::{Caller, Result};

impl CaseAssignments for CaseBook {
    fn claim(&self, validity: &Validity, id: &ConsultationId, request: &RetrievalRequest) -> Result<Option<CaseClaim>> {
        self.backing(validity, id, request)
    }

    fn cases_of(&self, site: &SiteId, user: &str) -> Vec<ConsultationId> {
        self.assigned_ids(site, user)
    }

    fn opens_copy(
        &self,
        id: &ConsultationId,
        caller: &Caller,
        copy: &CopyId,
        now: UnixMillis,
        with_earlier: bool,
    ) -> Result<bool> {
        Ok(self.opens(id, (&caller.site, &caller.user), copy, with_earlier)
            || self.referral_opens(id, &caller.site, copy, now, with_earlier)?)
    }

    fn opens_prior(&self, id: &ConsultationId, caller: &Caller, holder: &SiteId, study: &[u8; 32]) -> bool {
        let is_listed = |it: &Study| {
            matches!(it.source, Source::Elsewhere { .. })
                && it.holder == *holder
                && blake3::hash(it.uid.as_str().as_bytes()) == *study
        };
        self.assigns(id, (&caller.site, &caller.user), |it| it.studies.iter().any(is_listed))
    }

    fn is_emergency(&self, id: &ConsultationId, now: UnixMillis) -> Result<bool> {
        Ok(self.get(id)?.is_some_and(|it| it.is_emergency(now)))
    }

    fn has_outgrown(&self, id: &ConsultationId, copy: &CopyId) -> Result<bool> {
        self.lists_more_images(id, copy)
    }

    fn lists_as_incomplete(&self, study: &str, holder: &SiteId) -> bool {
        let cases = self.open_cases();
        let mut listed = cases.iter().flat_map(|it| &it.state.studies);
        listed.any(|it| it.uid.as_str() == study && it.holder == *holder && it.is_incomplete())
    }
}
