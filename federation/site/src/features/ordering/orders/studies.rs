//! Matches this archive's studies with the orders that they fulfil and with the reports about them.

use std::sync::Arc;

use tessera_clinical::Day;
use tessera_clinical::capture::MODEL;
use tessera_consensus::SiteId;
use tessera_policy::Identifier;

use super::accessions::has_accession;
use super::service::is_open;
use super::unnumbered::UNMATCHED;
use super::{Order, OrderError, OrderState, Orders};
use crate::Result;
use crate::catalogue::{self, StudyRecord, summary};
use crate::features::identity::PatientRecord;

/// How much later than a report says its study may be dated, since some systems give the time of the order.
pub(super) const LATER_DAYS_MAX: i32 = 7;

/// What a report says about its study. It is stored while the report waits for that study.
#[derive(Clone, serde::Serialize, serde::Deserialize)]
pub struct ReportSubject {
    pub site: SiteId,
    pub patient: PatientRecord,
    pub study_uid: String,
    pub accession: String,
    /// The filler's and the placer's.
    pub order_numbers: [String; 2],
    /// The procedure's code, or else its text.
    pub procedure: String,
    /// When the patient was examined, as `YYYYMMDDHHMMSS`; or empty.
    pub observed: String,
}

impl ReportSubject {
    /// Those that may be the study's accession number.
    pub(super) fn numbers(&self) -> &[String] {
        if self.accession.is_empty() { self.order_numbers.as_slice() } else { std::slice::from_ref(&self.accession) }
    }

    fn days_after_observation(&self, study: &StudyRecord) -> Option<i32> {
        Some(day_of(study)?.since(Day::parse(self.observed.get(..8)?)?))
    }

    /// Some hospitals reuse a patient's accession number, so an earlier study is another examination, unless it began
    /// before midnight.
    fn may_be_of(&self, study: &StudyRecord) -> bool {
        let is_night = self.observed.get(8..).is_some_and(|time| ("000001".."060000").contains(&time));
        self.days_after_observation(study).is_none_or(|days| (-i32::from(is_night)..=LATER_DAYS_MAX).contains(&days))
    }
}

/// Keeps the items that pass a test, if any does.
pub(super) fn narrow<T>(items: &mut Vec<T>, is_wanted: impl Fn(&T) -> bool) {
    if items.iter().any(&is_wanted) {
        items.retain(is_wanted);
    }
}

pub(super) fn day_of(study: &StudyRecord) -> Option<Day> {
    Day::parse(&study.description.study_date)
}

impl Orders {
    /// The site's own studies of a patient, under this ID and under those that were merged with it.
    pub(crate) fn studies_of(&self, site: &SiteId, aliases: &[Identifier]) -> Result<Vec<StudyRecord>> {
        let mut studies = self.input.identities.studies_under(aliases)?;
        studies.retain(|study| study.site == site.as_str());
        Ok(studies)
    }

    /// Those of a patient's studies that a report's numbers lead to. None does while its order still lacks its study.
    fn numbered(
        &self,
        subject: &ReportSubject,
        aliases: &[Identifier],
        mut studies: Vec<StudyRecord>,
    ) -> Vec<StudyRecord> {
        let ReportSubject { study_uid, order_numbers, procedure, .. } = subject;
        let numbers = subject.numbers();
        let is_named = |number: &String| !number.is_empty() && numbers.contains(number);
        let mut all = self.book.of_patient(aliases);
        all.retain(|it| it.site == subject.site && it.state != OrderState::Cancelled);
        let mut meant: Vec<_> =
            all.iter().filter(|it| it.study_uid == *study_uid || it.details.numbers().any(is_named)).collect();
        narrow(&mut meant, |it| it.study_uid == *study_uid);
        for number in order_numbers.iter().filter(|it| !it.is_empty()) {
            narrow(&mut meant, |it| it.details.numbers().any(|own| own == number));
        }
        narrow(&mut meant, |it| it.details.procedure() == procedure);
        // Only the report's date tells an order that came after its study from one that reuses the number.
        let is_late = |study: &StudyRecord, order: &Order| {
            subject.days_after_observation(study) == Some(0) && precedes(study, order, &all)
        };
        let has_study = |order: &Order| studies.iter().any(|it| fulfils(it, order, &all) || is_late(it, order));
        if meant.iter().any(|order| is_open(order) && !has_study(order)) {
            return Vec::new();
        }
        let is_ordered = |study: &StudyRecord| meant.iter().any(|order| fulfils(study, order, &all));
        let is_others = |study: &StudyRecord| all.iter().any(|it| it.study_uid == study.description.study);
        let is_numbered = |study: &StudyRecord| numbers.iter().any(|number| has_accession(study, number));
        studies.retain(|it| is_ordered(it) || (is_numbered(it) && !is_others(it)));
        // Only an order of which the report is certain to be outweighs the report's date.
        let is_placed = |number: &String| !number.is_empty() && order_numbers.contains(number);
        let is_certain = meant.iter().any(|it| it.study_uid == *study_uid || is_placed(&it.details.placer_number));
        studies.retain(|it| (is_certain && is_ordered(it)) || subject.may_be_of(it));
        narrow(&mut studies, is_ordered);
        narrow(&mut studies, |it| meant.iter().any(|order| is_late(it, order)));
        narrow(&mut studies, |it| subject.days_after_observation(it) == Some(0));
        studies
    }

    fn subject_aliases(&self, subject: &ReportSubject) -> Result<Vec<Identifier>> {
        let ReportSubject { site, patient, .. } = subject;
        self.input.aliases(&self.input.local_patient(site, &patient.issuer, &patient.patient_id)?)
    }

    /// Whether any study of the patient has a report's number, whatever its date and order.
    pub fn has_numbered_study(&self, subject: &ReportSubject) -> Result<bool> {
        let studies = self.studies_of(&subject.site, &self.subject_aliases(subject)?)?;
        Ok(studies.iter().any(|study| subject.numbers().iter().any(|number| has_accession(study, number))))
    }

    /// Whether a study with a report's patient ID and number is kept from that patient until its identity is decided.
    pub(crate) fn has_held_study(&self, subject: &ReportSubject) -> Result<bool> {
        let identities = &self.input.identities;
        let aliases = self.subject_aliases(subject)?;
        let mut orders = self.book.of_patient(&aliases);
        orders.retain(|order| order.details.numbers().any(|number| subject.numbers().contains(number)));
        let is_meant = |study: &StudyRecord| {
            subject.numbers().iter().any(|number| has_accession(study, number))
                || orders.iter().any(|order| has_accession(study, &order.details.accession))
        };
        for local in &aliases {
            for study in identities.studies_of(local)? {
                let is_own = study.site == subject.site.as_str() && study.fetched_from.is_none();
                if !is_own || !is_meant(&study) || identities.belongs_to(&study, &aliases) {
                    continue;
                }
                // A study also leaves a patient ID that looks like a placeholder, and no decision is due on that.
                if identities.suggests_child(&study, &identities.resolve(&study)?)? {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// The only study that `find` gives for the single items of the newest order with the subject's numbers.
    /// A report must not be attached to it, because it may be about an item that still lacks its study.
    pub fn study_of_any_item(
        &self,
        subject: &ReportSubject,
        mut find: impl FnMut(&ReportSubject) -> Result<Option<StudyRecord>>,
    ) -> Result<Option<StudyRecord>> {
        let mut items = self.book.of_patient(&self.subject_aliases(subject)?);
        items.retain(|it| it.site == subject.site && it.state != OrderState::Cancelled && !it.is_tombstone());
        items.retain(|it| it.details.numbers().any(|number| subject.numbers().contains(number)));
        let (newest, mut found) = (items.iter().map(|it| it.first_day).max(), Vec::<StudyRecord>::new());
        for item in items.iter().filter(|it| Some(it.first_day) == newest) {
            let study = find(&ReportSubject { procedure: item.details.procedure().to_owned(), ..subject.clone() })?;
            found.extend(study.filter(|it| day_of(it) >= newest || subject.days_after_observation(it) == Some(0)));
        }
        found.dedup_by(|one, other| one.description.study == other.description.study);
        if found.len() > 1 { Err(OrderError::AmbiguousStudy.into()) } else { Ok(found.pop()) }
    }

    /// The study that a report is about, or `None` if it has not arrived.
    pub fn study_for_report(&self, subject: &ReportSubject) -> Result<Option<StudyRecord>> {
        self.study_among(subject, Vec::new())
    }

    /// The same, where `more` are the patient's studies under other IDs.
    pub(super) fn study_among(&self, subject: &ReportSubject, more: Vec<StudyRecord>) -> Result<Option<StudyRecord>> {
        let ReportSubject { site, patient, study_uid, .. } = subject;
        let aliases = self.subject_aliases(subject)?;
        let mut found = self.studies_of(site, &aliases)?;
        for study in more {
            if found.iter().all(|it| it.description.study != study.description.study) {
                found.push(study);
            }
        }
        if catalogue::study(self.catalogue.view(), study_uid)?.is_some() {
            found.retain(|study| study.description.study == *study_uid);
            if found.is_empty() {
                return Err(OrderError::StudyOfOtherPatient.into());
            }
        } else {
            found = self.numbered(subject, &aliases, found);
        }
        if found.len() > 1 {
            return Err(OrderError::AmbiguousStudy.into());
        }
        let Some(study) = found.pop() else { return Ok(None) };
        let fields = patient.demographics().conflicts(&summary::demographics(&study.description));
        if !fields.is_empty() {
            let fields: Vec<String> = fields.iter().map(ToString::to_string).collect();
            return Err(OrderError::Contradicted(fields.join(" and ")).into());
        }
        Ok(Some(study))
    }

    /// Closes the orders that a report's study fulfils, even if its images carry another patient ID.
    pub fn close_reported(&self, subject: &ReportSubject, study: &StudyRecord) -> Result<()> {
        let local = self.input.local_patient(&subject.site, &subject.patient.issuer, &subject.patient.patient_id)?;
        let mut orders = self.book.of_patient(&self.input.aliases(&local)?);
        orders.retain(|it| is_open(it) && it.site == subject.site);
        orders.iter().try_for_each(|order| self.close_if_performed(order, Some(study)))
    }

    /// The orders of a study's patient at its site, without the cancelled ones.
    pub(super) fn of_same_patient(&self, study: &StudyRecord) -> Result<Vec<Arc<Order>>> {
        let mut all = self.book.of_patient(&self.input.aliases(&self.input.identities.resolve(study)?.local)?);
        all.retain(|it| it.site.as_str() == study.site && it.state != OrderState::Cancelled);
        Ok(all)
    }

    /// The orders that a study fulfils. It does not wait for the sweep to match a registration.
    pub(super) fn matching_study(&self, study: &StudyRecord) -> Result<Vec<Arc<Order>>> {
        self.of_same_patient(study)?.iter().try_for_each(|it| self.match_unnumbered(it))?;
        let all = self.of_same_patient(study)?;
        Ok(all.iter().filter(|it| fulfils(study, it, &all)).cloned().collect())
    }

    /// Whether a study has the UID of an order for this day or a later one, whatever date its scanner gave it.
    pub(crate) fn is_scheduled_since(&self, study: &StudyRecord, first: Day) -> Result<bool> {
        let is_recent = |it: &Order| Day::parse(&it.details.scheduled_date).is_some_and(|day| day >= first);
        Ok(self.of_same_patient(study)?.iter().any(|it| it.study_uid == study.description.study && is_recent(it)))
    }

    /// The clinical history in the orders that a study fulfils, one a line; or a note that its order is uncertain.
    pub(crate) fn reasons_for(&self, study: &StudyRecord) -> Result<String> {
        let orders = self.matching_study(study)?;
        if orders.is_empty() && self.possible_registration(study)?.is_some() {
            return Ok(UNMATCHED.into());
        }
        let reasons = orders.iter().map(|it| it.details.reason.as_str());
        let mut reasons = Vec::from_iter(reasons.filter(|it| !it.is_empty()));
        reasons.sort_unstable();
        reasons.dedup();
        Ok(reasons.join("\n"))
    }

    pub(super) fn close_if_performed(&self, order: &Order, reported: Option<&StudyRecord>) -> Result<()> {
        let aliases = self.input.aliases(&order.patient)?;
        let others = self.book.of_patient(&aliases);
        let mut studies = self.studies_of(&order.site, &aliases)?;
        studies.retain(|it| reported.is_none_or(|other| other.description.study != it.description.study));
        studies.extend(reported.cloned());
        studies.retain(|it| !is_emptied(it));
        if is_performed(order, studies, &others) {
            self.book.update(order.id, |it| *it = self.closed(it.clone(), OrderState::Performed))?;
        }
        Ok(())
    }

    /// The study of a performed order, if a captured file began it.
    fn captured_study(&self, order: &Order) -> Result<Option<StudyRecord>> {
        if order.state != OrderState::Performed || order.is_tombstone() {
            return Ok(None);
        }
        Ok(catalogue::study(self.catalogue.view(), &order.study_uid)?.filter(|it| it.description.device_model == MODEL))
    }

    /// Closes an order for its program. A file's withdrawal then no longer reopens it.
    pub(super) fn ended(&self, order: Order, state: OrderState) -> Result<Order> {
        Ok(match self.captured_study(&order)? {
            Some(_) => Order { state: OrderState::Completed, ..order },
            None => self.closed(order, state),
        })
    }

    /// Puts an order back on the worklist once all the files that performed it are withdrawn.
    pub(super) fn reopen_if_emptied(&self, order: &Order) -> Result<()> {
        if !self.captured_study(order)?.is_some_and(|it| is_emptied(&it)) {
            return Ok(());
        }
        let aliases = self.input.aliases(&order.patient)?;
        let mut studies = self.studies_of(&order.site, &aliases)?;
        studies.retain(|it| !is_emptied(it));
        if is_performed(order, studies, &self.book.of_patient(&aliases)) {
            return Ok(());
        }
        self.book.update(order.id, |it| {
            if it.state == OrderState::Performed {
                it.state = OrderState::Scheduled;
            }
        })
    }
}

/// Whether a study had only captured files, which are all withdrawn.
fn is_emptied(study: &StudyRecord) -> bool {
    study.objects == 0 && study.description.device_model == MODEL
}

pub(super) fn has_modality(study: &StudyRecord, order: &Order) -> bool {
    !order.details.modality.is_empty() && study.modalities.iter().any(|it| order.details.suits(it))
}

/// Steps that the same studies fulfil stay on the worklist until each has a study of its modality.
fn is_performed(order: &Order, mut studies: Vec<StudyRecord>, all: &[Arc<Order>]) -> bool {
    studies.retain(|study| fulfils(study, order, all));
    let mut rivals = Vec::from_iter(all.iter().filter(|it| it.id != order.id && it.state != OrderState::Cancelled));
    rivals.retain(|it| it.first_day == order.first_day && studies.iter().any(|study| fulfils(study, it, all)));
    studies.retain(|study| rivals.is_empty() || has_modality(study, order));
    studies.len() > rivals.iter().filter(|it| it.details.suits(&order.details.modality)).count()
}

/// Whether a study that fulfils no order has this one's number and modality, and is dated before it.
fn precedes(study: &StudyRecord, order: &Order, all: &[Arc<Order>]) -> bool {
    let details = &order.details;
    let is_alone = all.iter().all(|it| it.id == order.id || it.details.accession != details.accession);
    has_accession(study, &details.accession)
        && day_of(study).is_some_and(|day| day < order.first_day)
        && (has_modality(study, order) || (is_alone && details.modality.is_empty()))
        && !all.iter().any(|it| fulfils(study, it, all))
}

/// Whether a study of the order's patient is that order's. `all` are the patient's orders.
pub(super) fn fulfils(study: &StudyRecord, order: &Order, all: &[Arc<Order>]) -> bool {
    let (uid, details) = (&study.description.study, &order.details);
    let mut others =
        all.iter().filter(|it| it.id != order.id && !it.is_tombstone() && it.state != OrderState::Cancelled);
    let is_others = others.clone().any(|it| it.study_uid == *uid);
    let is_numbered = has_accession(study, &details.accession) && day_of(study).is_none_or(|it| it >= order.first_day);
    // Of a day's procedures under one accession number, a study stands only for those of its modality.
    let is_shared = others.any(|it| it.details.accession == details.accession && it.first_day == order.first_day);
    *uid == order.study_uid || (is_numbered && !is_others && (!is_shared || has_modality(study, order)))
}
