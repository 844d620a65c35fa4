//! Tells a page whether the study that it already shows has since been corrected or closed.
//!
//! The page keeps a *stamp* of what it was given, and polls with it. A stamp names no patient and opens nothing. It is
//! authenticated, so nobody learns about a study that was not shown at their site.

use data_encoding::BASE64URL_NOPAD;
use serde::{Deserialize, Serialize};
use tessera_clinical::facts::is_report;
use tessera_consensus::wire::{DecodeError, encode};
use tessera_federation::DisclosureId;
use tessera_federation::wire::Format;

use super::grants::FetchScope;
use super::{RECEIVED_DISCLOSURES, Received, WorkingCopies};
use crate::catalogue::copies::{self, Closed, CopyId};
use crate::catalogue::retired;
use crate::catalogue::{self, declared, replaced};
use crate::features::provenance::Ground;
use crate::features::reports::withdrawn_findings::marked_count;
use crate::features::validity::{OnScreen, Viewer};
use crate::{Caller, Result};

/// Personal data is in keyed hashes.
#[derive(Default, Serialize, Deserialize)]
struct OwnFacts {
    patient: u64,
    /// `None` while only the PACS has the images, since it may spell them differently.
    demographics: Option<u64>,
    /// With those whose critical finding was withdrawn.
    withdrawn_reports: usize,
    replaced_reports: usize,
    retired_objects: usize,
    is_in_doubt: bool,
    is_deleted: bool,
}

#[derive(Serialize, Deserialize)]
enum Shown {
    Own(OwnFacts),
    Copy(CopyId),
    Reports(CopyId, DisclosureId, u64),
}

#[derive(Serialize, Deserialize)]
struct Stamp {
    shown: Shown,
    mac: u64,
}

impl Format for Stamp {
    const WHAT: &'static str = "stamp";
    const BYTES_MAX: usize = 512;

    fn validate(&self) -> std::result::Result<(), DecodeError> {
        Ok(())
    }
}

impl OwnFacts {
    fn change_since(&self, then: &Self) -> Option<Closed> {
        let is_renamed = self.demographics.zip(then.demographics).is_some_and(|(now, then)| now != then);
        let changes = [
            (self.patient != then.patient, Closed::Moved),
            (self.is_deleted && !then.is_deleted, Closed::Withdrawn),
            (self.is_in_doubt && !then.is_in_doubt, Closed::InDoubt),
            (self.withdrawn_reports > then.withdrawn_reports, Closed::ReportWithdrawn),
            (self.replaced_reports > then.replaced_reports, Closed::ReportCorrected),
            (self.retired_objects > then.retired_objects || is_renamed, Closed::Revised),
        ];
        changes.into_iter().find_map(|(has_happened, why)| has_happened.then_some(why))
    }
}

impl WorkingCopies {
    /// Call it after the access check and before reading the study. It may block.
    pub fn stamp(&self, caller: &Caller, study: &str, given: OnScreen<'_>) -> Result<String> {
        let shown = match given {
            OnScreen::Own(patient) => {
                let patient = self.stamp_hash(study, patient);
                Shown::Own(OwnFacts { patient, ..self.own_facts(study)?.unwrap_or_default() })
            }
            OnScreen::Copy(copy) => Shown::Copy(copy.clone()),
            OnScreen::Reports(copy, disclosure, seen) => Shown::Reports(copy.clone(), disclosure, seen),
        };
        let mac = self.stamp_hash(study, &(&caller.site, &shown));
        Ok(BASE64URL_NOPAD.encode(&encode(&Stamp { shown, mac })))
    }

    fn stamped(&self, caller: &Caller, study: &str, stamp: &str) -> Option<Shown> {
        let stamp = Stamp::from_bytes(&BASE64URL_NOPAD.decode(stamp.as_bytes()).ok()?).ok()?;
        (stamp.mac == self.stamp_hash(study, &(&caller.site, &stamp.shown))).then_some(stamp.shown)
    }

    /// Whether the caller can view a study only in copies that lack what its holder has added since. It may block.
    pub fn lacks_additions(&self, caller: &Caller, study: &str) -> Result<bool> {
        let mut open = copies::of_study(self.catalogue.view(), study)?;
        open.retain(|it| matches!(self.why_closed_to(caller, it, None), Ok(None)));
        Ok(!open.is_empty() && open.iter().all(|it| self.validity.has_grown(&it.id, study)))
    }

    /// Whether the ledger, a case, a referral or a later copy has objects that the page with this stamp lacks. It may block.
    pub fn is_outgrown(&self, caller: &Caller, study: &str, stamp: &str) -> Result<bool> {
        let Some(Shown::Copy(id)) = self.stamped(caller, study, stamp) else { return Ok(false) };
        let view = self.catalogue.view();
        let images = |copy: &CopyId| -> Result<usize> {
            let objects = copies::manifest(view, copy)?.map(|it| it.objects).unwrap_or_default();
            Ok(objects.iter().filter(|it| !is_report(it.sop_class.as_str())).count())
        };
        let is_later = |it: &copies::CopyRecord| id.precedes(&it.id) && it.state == copies::CopyState::Complete;
        match copies::of_study(view, study)?.into_iter().rfind(is_later) {
            Some(later) if images(&later.id)? > images(&id)? => Ok(true),
            later => {
                let newest = later.as_ref().map_or(&id, |it| &it.id);
                Ok(self.origins.is_outgrown(caller, &id)? || self.validity.has_grown(newest, study))
            }
        }
    }

    /// Why the page with this stamp must stop showing the study. It neither fetches nor audits, and may block.
    pub fn why_outdated(&self, caller: &Caller, study: &str, stamp: &str) -> Result<Option<Closed>> {
        let Some(shown) = self.stamped(caller, study, stamp) else {
            return Ok(Some(Closed::OtherUser));
        };
        let (id, disclosure) = match shown {
            Shown::Own(then) => {
                return Ok(self.own_facts(study)?.map_or(Some(Closed::Withdrawn), |now| now.change_since(&then)));
            }
            Shown::Copy(id) => (id, None),
            Shown::Reports(id, disclosure, seen) => (id, Some((disclosure, seen))),
        };
        match (copies::copy(self.catalogue.view(), &id)?, disclosure) {
            (None, _) => Ok(Some(Closed::Expired)),
            (Some(copy), None) => match self.why_preview_closed_to(caller, &copy, None)? {
                // The ledger tells only that the study has changed; the holder's recall tells how.
                Some(vague @ (Closed::Revised | Closed::Withdrawn)) => {
                    let causes = self.origins.recalls(&id)?.into_values().map(|(cause, _)| cause);
                    Ok(Some(causes.min().map_or(vague, Closed::from)))
                }
                why => Ok(why),
            },
            (Some(copy), Some((id, seen))) => {
                let disclosed = Ground::Disclosure { copy: copy.id.clone(), id };
                let recalled = self.validity.check(Viewer::User(caller), &[disclosed])?;
                // Earlier releases stored no keys with reports.
                if recalled.is_some() || !self.validity.has_keys(&copy.id)? {
                    return Ok(recalled);
                }
                self.closed_by_patient(caller, &copy.id, study, (id, seen))
            }
        }
    }

    /// A revocation or opt-out since a disclosure of reports at the certified size `seen`.
    pub(crate) fn closed_by_patient(
        &self,
        caller: &Caller,
        copy: &CopyId,
        study: &str,
        (disclosure, seen): (DisclosureId, u64),
    ) -> Result<Option<Closed>> {
        let why = self.validity.closed_by_ledger(Some(&caller.site), copy, study, seen)?;
        if matches!(why, Some(Closed::Revoked(_) | Closed::Denied(_))) {
            return Ok(why);
        }
        let Some(Received { request, .. }) = RECEIVED_DISCLOSURES.get(&self.store, &disclosure)? else {
            return Ok(None);
        };
        let scope = FetchScope {
            requester: request.requester_site,
            holder: &copy.holder,
            study: &request.study.study_uid,
            purpose: request.purpose,
            at: request.created,
        };
        Ok(self.may_have_lost_grant(copy, &scope, seen)?.then_some(Closed::Expired))
    }

    fn own_facts(&self, uid: &str) -> Result<Option<OwnFacts>> {
        let view = self.catalogue.view();
        let Some(study) = catalogue::study(view, uid)? else { return Ok(None) };
        let (stated, retired) = (&study.description, retired::of_study(view, uid)?);
        let demographics = self.stamp_hash(uid, &[&stated.patient_name, &stated.sex, &stated.birth_date]);
        let withdrawn_reports = retired.iter().filter(|object| object.is_withdrawn_report()).count();
        Ok(Some(OwnFacts {
            patient: self.stamp_hash(uid, &study.patient),
            demographics: (!study.is_declared()).then_some(demographics),
            withdrawn_reports: withdrawn_reports + marked_count(view, uid)?,
            replaced_reports: replaced::of_study(view, uid)?.len(),
            retired_objects: retired.len(),
            is_in_doubt: self.validity.check(Viewer::Node, &[Ground::Undoubted(uid.to_owned())])?.is_some(),
            is_deleted: declared::is_deleted(view, uid)?,
        }))
    }

    fn stamp_hash(&self, study: &str, value: &impl Serialize) -> u64 {
        self.store.vault().name_hash(&encode(&("on screen", study, value)))
    }
}
