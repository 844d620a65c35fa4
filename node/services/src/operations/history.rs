//! `tessera history` and `tessera lookups`.

use std::collections::BTreeMap;

use tessera_api::Result;
use tessera_api::history::{
    HistoryApi, HistoryCall, HistoryDone, HistoryStudy, IncompleteCopy, LookupShown, LookupsCall, LookupsDone,
};
use tessera_api::internal::HeldStudyRow;
use tessera_api::recognition::StudyAssessment;
use tessera_base::time::rfc3339;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::{Demographics, Identifier};
use tessera_site::catalogue::{image_count, published_image_count};
use tessera_site::features::audit::{Action, AuditGap, Concerning};
use tessera_site::features::completeness::{self, IncompleteSite};
use tessera_site::features::history::{
    ChainCheck, Gap, HistoryEntry, IDENTIFIERS_MAX, Lookup, Occasion, PatientHistory,
};
use tessera_site::features::identity::{Hint, IdentityError};
use tessera_site::internal::{Enquiry, doubt_lines, held_notice, held_studies, is_held_notice, made_elsewhere};
use tessera_site::text::{Coded, English, Message};
use tessera_site::{SiteError, message};

use super::catalogue::{ItemNames, outside_item};
use super::patient_details::{compared, details_shown, stated_in};
use super::{Operations, joined, time_text};

/// Days that a warning names.
const DAYS_NAMED: usize = 5;

fn restore_warning(gap: &AuditGap) -> Message {
    let until = rfc3339(gap.until.0);
    match gap.from.map(|it| rfc3339(it.0)) {
        Some(from) => message!("a restore lost any audit records between {from} and {until}"),
        None => message!("a restore may have lost audit records before {until}"),
    }
}

fn hint_text(hint: &Hint) -> Message {
    match hint {
        Hint::Similar(other) => message!("did you mean {}?", other.reveal_command_form()),
        Hint::UpperCase(other) => {
            message!("patient IDs are case-sensitive; did you mean {}?", other.reveal_command_form())
        }
        Hint::Placeholder => {
            "this patient ID looks like a placeholder that strangers share, so its studies are listed \
                              only once their hospital links it to an identity document (`tessera crosswalk`)"
                .into()
        }
        Hint::AddSite(issuer) => {
            message!("if another hospital's device supplied the issuer {issuer}, add that site: {issuer}@SITE")
        }
    }
}

fn lookup_shown(lookup: Lookup) -> Option<LookupShown> {
    let occasion = match lookup.occasion()? {
        Occasion::History => "history",
        Occasion::Consents => "consents",
        Occasion::Revocation => "revocation of a consent",
        Occasion::Fetch => "fetch",
    };
    Some(LookupShown {
        time: rfc3339(lookup.time_ms),
        occasion: occasion.into(),
        user: lookup.user,
        studies: lookup.studies,
    })
}

/// A restore from backup is no tampering, but a patient who asks must hear of it.
fn chain_warnings(check: &ChainCheck) -> Vec<Message> {
    let days = |days: &[UnixMillis]| {
        let named = days.iter().take(DAYS_NAMED).map(|day| rfc3339(day.0).chars().take(10).collect::<String>());
        let more = if days.len() > DAYS_NAMED { ", ..." } else { "" };
        (!days.is_empty()).then(|| message!("{} days ({}{more})", days.len(), joined(named, ", ")))
    };
    let missing = days(&check.days_missing).map(|days| {
        message!(
            "this directory was restored from an older backup: the ledger shows that this node logged lookups on \
             {days}, but the local log has none of them; a newer backup has them"
        )
    });
    let differing = days(&check.days_differing).map(|days| {
        message!(
            "on {days} the lookup log does not match this node's anchor in the ledger: either the node continued from \
             an older backup, or the records were altered"
        )
    });
    missing.into_iter().chain(differing).collect()
}

impl HistoryApi for Operations {
    async fn history(&self, call: HistoryCall) -> Result<HistoryDone> {
        Ok(HistoryDone { stamp: None, ..self.stamped_history(call, Doubts::All).await? })
    }

    async fn lookups(&self, call: LookupsCall) -> Result<LookupsDone> {
        if let Some(patient) = call.id.clone() {
            self.record(Action::AuditSearch, Concerning::Patient(patient), "lookups".into()).await;
        }
        let report = self.site.lookups.log.report(&self.caller(), call.id.as_deref()).await;
        let report = report.map_err(|error| self.failed(error))?;
        let gaps = self.site.users.audit.gaps().map_err(|error| self.failed(error))?;
        let coded_warnings: Vec<_> =
            chain_warnings(&report.chain).into_iter().chain(gaps.iter().map(restore_warning)).collect();
        Ok(LookupsDone {
            patient: report.patient.map(|patient| patient.to_string()).unwrap_or_default(),
            lookups: report.lookups.into_iter().filter_map(lookup_shown).collect(),
            more: report.has_more,
            checked: report.chain.records,
            days_confirmed: report.chain.days_confirmed,
            warnings: coded_warnings.clone().english(),
            coded_warnings,
        })
    }
}

/// How a history words the sites whose studies may be missing.
#[derive(Clone, Copy)]
pub(crate) enum Doubts {
    /// One line for all of them.
    All,
    /// For the patient's doctor, to whom a site in another county is a footnote.
    Weighed,
}

impl Operations {
    pub(crate) async fn stamped_history(&self, call: HistoryCall, doubts: Doubts) -> Result<HistoryDone> {
        let incomplete = self.answer(self.site.base.completeness.incomplete_sites())?;
        let (history, stamp) = self
            .site
            .history
            .stamped(&self.caller_named(&call.user), &self.patient(&call.id))
            .await
            .map_err(|error| self.failed(error))?;
        let held = self.held_line(&history.patient, doubts)?;
        let mut shown = self.history_shown(history, incomplete, doubts)?;
        if let Some(line) = held {
            shown.missing.insert(0, line.as_str().to_owned());
            shown.coded_missing.insert(0, line);
        }
        Ok(HistoryDone { stamp: Some(stamp), ..shown })
    }

    /// The line about held studies. Only the patient's page counts a concealed one, because a gateway may omit those.
    fn held_line(&self, patient: &Identifier, doubts: Doubts) -> Result<Option<Message>> {
        let mut held = self.answer(held_studies(&self.site.history, &self.caller(), patient))?;
        if matches!(doubts, Doubts::All) {
            held.retain(|study| !study.is_concealed);
        }
        Ok(held_notice(held.len()))
    }

    /// The studies that a history's line about held studies counts. It may block.
    pub(super) fn held_shown(&self, history: &HistoryDone, typed: &str) -> Result<Vec<HeldStudyRow>> {
        if !history.coded_missing.iter().any(is_held_notice) {
            return Ok(Vec::new());
        }
        let patient = self.answer(self.site.identity.input.parse(&self.patient(typed)))?;
        let held = self.answer(held_studies(&self.site.history, &self.caller(), &patient))?;
        let rows = held.into_iter().map(|study| HeldStudyRow {
            patient: study.filed_under.reveal_command_form(),
            study_date: study.study_date,
            modalities: study.modalities,
        });
        Ok(rows.collect())
    }

    /// The patients whom a typed ID can mean: several if it exists under several issuers, and none if it is no ID.
    pub(crate) fn patients_meant(&self, typed: &str) -> Result<Vec<Identifier>> {
        self.answer(match self.site.identity.input.parse(&self.patient(typed)) {
            Ok(patient) => Ok(vec![patient]),
            Err(SiteError::Identity(IdentityError::AmbiguousPatientId(patients))) => Ok(patients),
            Err(SiteError::Input(_)) => Ok(Vec::new()),
            Err(error) => Err(error),
        })
    }

    /// A signed-in user is told a patient ID without its issuer, if a search for that offers the patient.
    fn hints_shown(&self, hints: &[Hint]) -> Result<Vec<Message>> {
        let mut lines = Vec::new();
        for hint in hints {
            let line = match hint {
                Hint::Similar(other)
                    if self.caller().is_confined && self.patients_meant(other.reveal())?.contains(other) =>
                {
                    message!("other records have the patient ID {}; search for it and check the name", other.reveal())
                }
                _ => hint_text(hint),
            };
            if !lines.contains(&line) {
                lines.push(line);
            }
        }
        Ok(lines)
    }

    pub(super) fn history_shown(
        &self,
        history: PatientHistory,
        incomplete: Vec<IncompleteSite>,
        doubts: Doubts,
    ) -> Result<HistoryDone> {
        let about_sites = match doubts {
            Doubts::All => Vec::from_iter(completeness::notice(&incomplete)),
            Doubts::Weighed => {
                let holders = history.studies.iter().map(|entry| &entry.site).collect();
                let enquiry = Enquiry { asker: &self.caller().site, holders, has_other_doubt: history.is_partial() };
                self.answer(doubt_lines(&self.site.base.completeness, &incomplete, &enquiry))?
            }
        };
        let own = self.own_details(&history.patient)?;
        let recent = || self.answer(self.site.recognition.checks.recent_prompts(&self.caller(), &history.patient));
        let prompts = if own.is_some() { recent()? } else { Vec::new() };
        let unchecked = || self.answer(self.site.feeds.follow_up.unchecked_parts(&self.caller(), &history.patient));
        let unchecked_orders = if own.is_some() { unchecked()? } else { Vec::new() };
        // Finding a site's name reads every member's record, so it is done once for each site.
        let mut names = BTreeMap::new();
        let mut name_of = |site: &SiteId| names.entry(site.clone()).or_insert_with(|| self.site_name(site)).clone();
        let catalogue = self.site.quality.standards.catalogue();
        let mut newer = catalogue.map(|it| history.newer_studies(&it.value)).unwrap_or_default().into_iter();
        let partial = history.is_partial();
        let notice = partial.then(|| tessera_api::history::PARTIAL.into());
        let (items, decisions) = (self.item_names(), history.decisions.into_iter());
        let coded_missing: Vec<_> =
            notice.into_iter().chain(history.gaps.iter().map(|gap| self.gap_text(gap))).chain(about_sites).collect();
        let coded_hints = self.hints_shown(&history.hints)?;
        let (requester, has_encounters) = (self.caller().site, history.has_encounter_access);
        Ok(HistoryDone {
            decisions: decisions.map(|decision| self.decision_shown(decision, &items)).collect(),
            patient: history.patient.to_string(),
            person: own.as_ref().map(details_shown),
            prompts: prompts.iter().map(|it| it.id.to_string()).collect(),
            unchecked_orders,
            stamp: None,
            ledger_size: history.ledger_size,
            as_of: time_text(history.as_of),
            freshness_ms: history.freshness_ms,
            studies: history
                .studies
                .into_iter()
                .map(|entry| {
                    let unavailable = !entry.is_own && self.site.base.ledger.has_departed(&entry.site).unwrap_or(false);
                    let not_shared = self.is_kept_from(&entry, &requester);
                    let needs_consent = has_encounters && self.is_beyond_encounters(&entry, &requester);
                    let shown = Self::study_shown(entry, own.as_ref(), &items, &mut name_of);
                    HistoryStudy { unavailable, not_shared, needs_consent, ..shown }
                })
                .map(|study| HistoryStudy { newer: newer.next().flatten().map(|it| it.to_string()), ..study })
                .map(|study| HistoryStudy { images: self.images_of(&study), ..study })
                .map(|study| self.with_origin(study))
                .collect(),
            missing: coded_missing.clone().english(),
            coded_missing,
            incomplete_sites: incomplete.into_iter().map(Into::into).collect(),
            partial,
            names_disagree: history.names_disagree,
            hints: coded_hints.clone().english(),
            coded_hints,
            encounter_access: history.has_encounter_access,
            encounter: history.encounter.map(Into::into),
        })
    }

    pub(crate) async fn searching_clinician(&self, patient: &str, name: &str) -> Result<Option<tessera_site::Caller>> {
        Ok(self.site.access.encounters.act_for_search(&self.caller(), &self.patient(patient), name).await?)
    }

    /// One holder's invalid rules must not fail the history. Its refusal gives the cause.
    fn is_kept_from(&self, entry: &HistoryEntry, requester: &SiteId) -> bool {
        let Some(study) = entry.study.as_ref().filter(|_| !entry.is_own) else { return false };
        self.site
            .base
            .policy
            .is_confined([&entry.site, requester], &study.study_uid, &study.modalities)
            .unwrap_or(false)
    }

    fn is_beyond_encounters(&self, entry: &HistoryEntry, requester: &SiteId) -> bool {
        let sites = [&entry.site, requester];
        !entry.is_own && self.site.base.policy.in_force(requester).is_ok_and(|it| !it.has_encounter_access(sites))
    }

    /// The ledger does not have the origin of a study that is sensitive, in doubt or not yet assessed.
    fn with_origin(&self, mut study: HistoryStudy) -> HistoryStudy {
        if study.here
            && !study.collides
            && let Ok(Some(institution)) = made_elsewhere(&self.site.quality.review, &self.caller(), &study.study_uid)
        {
            let has_report = study.assessment.as_ref().is_some_and(|assessment| assessment.has_report);
            let items = vec![outside_item(&institution)];
            study.assessment = Some(StudyAssessment { items, result: None, grade: None, has_report });
        }
        study
    }

    fn images_of(&self, study: &HistoryStudy) -> Option<u32> {
        if study.here && !study.collides {
            return image_count(self.archive.catalogue().view(), &study.study_uid).ok().flatten();
        }
        let has_report = study.assessment.as_ref().is_some_and(|it| it.has_report);
        published_image_count(study.objects, &study.modalities, has_report)
    }

    fn study_shown(
        entry: HistoryEntry,
        own: Option<&Demographics>,
        items: &ItemNames,
        name_of: &mut impl FnMut(&SiteId) -> String,
    ) -> HistoryStudy {
        let person = entry.description.as_ref().zip(own).map(|(images, own)| compared(stated_in(images), own));
        let images = entry.description.unwrap_or_default();
        let mut shown = HistoryStudy {
            site: entry.site.to_string(),
            site_name: name_of(&entry.site),
            revision: entry.revision,
            here: entry.is_own,
            copy_here: entry.has_copy,
            incomplete_copy: entry.incomplete_copy.map(|it| IncompleteCopy {
                objects_here: it.objects_here,
                objects_total: it.objects_total,
                is_arriving: it.is_arriving,
            }),
            collides: entry.collides,
            assessment: entry.assessed.as_ref().map(|assessed| items.assessment(assessed)),
            certified: entry.is_certified,
            record: entry.record.to_string(),
            person,
            patient_name: images.patient_name,
            description: images.study_description,
            visibility: entry.class.visibility.into(),
            marks: entry.class.marks.iter().map(|&mark| mark.into()).collect(),
            ..HistoryStudy::default()
        };
        if let Some(path) = entry.reached_by {
            shown.under = path.under.to_string();
            shown.linked_by = path.sites.iter().map(name_of).collect();
        }
        if let Some(study) = entry.study {
            shown.study_uid = study.study_uid.as_str().to_owned();
            shown.study_date = study.study_date.map(|date| date.to_string()).unwrap_or_default();
            shown.modalities = study.modalities.iter().map(|modality| modality.as_str().to_owned()).collect();
            shown.body_region = study.body_region.to_string();
            shown.objects = study.objects;
            shown.identity_in_doubt = study.state == tessera_policy::ReleaseState::Complete;
            shown.incomplete = study.state == tessera_policy::ReleaseState::Receiving;
            shown.state = study.state.into();
        }
        shown
    }

    pub(super) fn gap_text(&self, gap: &Gap) -> Message {
        match gap {
            Gap::Identifier { identifier, error } => message!("records under {identifier}: {}", self.describe(error)),
            Gap::TooManyIdentifiers => {
                message!("more than {IDENTIFIERS_MAX} identifiers are linked; the remaining links were not followed")
            }
            Gap::Record(problem) => {
                let site = problem.site.as_ref().map_or_else(|| Message::from("a site"), Message::verbatim);
                if gap.is_of_decisions() {
                    return message!("a study of {site} has too many recognition decisions; the latest are not listed");
                }
                message!("a record of {site}: {}", problem.cause.coded())
            }
            Gap::HiddenIdentifier(site) => message!(
                "{site} also knows the patient under another identifier, which a lookup by this one does not reveal: \
                 search by resident ID number, passport number or similar as well"
            ),
            Gap::Unregistered { count, quiet_period_ms } => message!(
                "{count} studies at this hospital are not registered yet, which happens {} s after their last image",
                quiet_period_ms.div_ceil(1_000)
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lookup_log_that_differs_from_its_anchors_is_explained() {
        let days = |days: std::ops::Range<u64>| days.map(|day| UnixMillis(day * 86_400_000)).collect();
        assert!(chain_warnings(&ChainCheck::default()).is_empty());
        let check = ChainCheck { days_missing: days(0..6), days_differing: days(9..10), ..ChainCheck::default() };
        let [missing, differing] = &chain_warnings(&check).english()[..] else { panic!("two warnings") };
        assert!(missing.contains("older backup") && missing.contains("6 days (1970-01-01,"), "{missing}");
        assert!(missing.contains("1970-01-05, ...)"), "{missing}");
        assert!(differing.contains("1 days (1970-01-10)") && differing.contains("were altered"), "{differing}");
    }
}
