//! Finds the evidence that a study was made at another institution. Everything here may block.
//!
//! An upload declares it. A disc that came through `tessera import`, a workstation or the PACS shows it only by the
//! institution or the device in its images, which is compared with the site's other studies of that time.

use std::collections::BTreeSet;

use tessera_clinical::Day;
use tessera_clinical::capture;
use tessera_clinical::internal::{InstitutionName, NameUsage, arrived_live};
use tessera_consensus::SiteId;

use super::Assessor;
use super::origins::{self, Basis, ORIGIN_DECISIONS, Origin, source_of};
use super::scanners::Scanner;
use crate::Result;
use crate::catalogue::{self, StudyRecord, annotations, corrections};

/// How far from a study's date the site's other studies are read.
pub(super) const NEARBY_DAYS: i32 = 30;
/// Most studies are from a device that the nearest few show to be in use.
const NEAREST_STUDIES: usize = 50;
const NEARBY_STUDIES_MAX: usize = 5_000;

/// A study whose images do not state its site's name.
struct Stranger<'a> {
    study: &'a StudyRecord,
    scanner: &'a Scanner,
    day: Day,
    name: InstitutionName,
    /// The name is another member's.
    is_members: bool,
    own_names: Vec<InstitutionName>,
    offset_hours: i8,
}

fn is_live(study: &StudyRecord, offset_hours: i8) -> bool {
    let described = &study.description;
    Day::parse(&described.study_date)
        .is_some_and(|day| arrived_live(day, &described.study_time, study.first_received_ms, offset_hours))
}

/// A file that staff have captured names no device, and a PACS's list names neither device nor institution.
fn can_show_origin(study: &StudyRecord) -> bool {
    let is_only_listed = study.objects == 0 && source_of(study).as_str().is_empty();
    !is_only_listed && study.description.device_model != capture::MODEL
}

impl Assessor {
    /// `None` if nothing shows that the study is from outside, or if a person has decided on it.
    pub(super) fn evident_origin(&self, study: &StudyRecord, scanner: &Scanner) -> Result<Option<Origin>> {
        if ORIGIN_DECISIONS.contains(&self.store, &study.description.study)? {
            return Ok(None);
        }
        if self.was_uploaded(study)? {
            return Origin::of(study, Basis::Uploaded).map(Some);
        }
        if can_show_origin(study) && self.has_foreign_source(study, scanner)? {
            return Origin::of(study, Basis::Inferred).map(Some);
        }
        Ok(None)
    }

    /// A move replaces the upload's issuer, but the objects that it supersedes still have it.
    fn was_uploaded(&self, study: &StudyRecord) -> Result<bool> {
        let view = self.catalogue.view();
        let uid = &study.description.study;
        let known = origins::stored(&self.store, uid)?;
        if catalogue::is_uploaded(study) || known.is_some_and(|origin| origin.basis == Basis::Uploaded) {
            return Ok(true);
        }
        for series in catalogue::series_of(view, uid)? {
            let earlier = corrections::superseded(view, &series.description.sop_instance)?;
            if earlier.iter().any(|object| catalogue::is_upload_issuer(&object.description.issuer)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn has_foreign_source(&self, study: &StudyRecord, scanner: &Scanner) -> Result<bool> {
        let stated = InstitutionName::of(&study.description.institution);
        let name = source_of(study);
        let offset_hours = self.standards.settings()?.value.utc_offset_hours;
        let arrived = Day::at(study.first_received_ms, offset_hours);
        let day = Day::parse(&study.description.study_date).unwrap_or(arrived);
        let site: SiteId = study.site.parse()?;
        let declared = self.mappings.config.site_or_default(&study.site).legal_name.clone();
        let own_names = [declared, self.ledger.site_name(&site)].map(|own| InstitutionName::of(&own)).to_vec();
        let has_origin = |basis: Basis| -> Result<bool> {
            for origin in self.origins_named(&site, &name, basis)? {
                if !self.is_from_other_scanner(&origin?.study, scanner)? {
                    return Ok(true);
                }
            }
            Ok(false)
        };
        if (!stated.as_str().is_empty() && own_names.contains(&stated)) || has_origin(Basis::DecidedOwn)? {
            return Ok(false);
        }
        // A branch that is a member of its own has its parent's name within its own.
        let is_members = self.is_other_members_name(&site, &stated)?;
        if !is_members && own_names.iter().any(|own| own.resembles(&stated)) {
            return Ok(false);
        }
        // Another hospital may have the same device model, so only a name carries over from one disc to the next.
        let is_known_elsewhere = annotations::came_from_member(self.catalogue.view(), study)?
            || (stated.is_particular() && (has_origin(Basis::Uploaded)? || has_origin(Basis::DecidedOutside)?));
        let stranger = Stranger { study, scanner, day, name: name.clone(), is_members, own_names, offset_hours };
        if self.usage_of(&stranger, is_known_elsewhere, NEAREST_STUDIES)?.is_own_device() {
            return Ok(false);
        }
        Ok(self.usage_of(&stranger, is_known_elsewhere, NEARBY_STUDIES_MAX)?.is_outside())
    }

    fn is_other_members_name(&self, site: &SiteId, name: &InstitutionName) -> Result<bool> {
        if name.as_str().is_empty() {
            return Ok(false);
        }
        let members = self.ledger.members()?;
        let directory = self.ledger.directory()?;
        let listed = directory.sites().map(|(id, entry)| (id, &entry.name));
        let mut all = members.names.iter().chain(listed);
        Ok(all.any(|(id, other)| id != site && InstitutionName::of(other) == *name))
    }

    /// Reads the site's studies day by day, the nearest first, until the name proves to be a device's.
    fn usage_of(&self, stranger: &Stranger<'_>, is_known_elsewhere: bool, limit: usize) -> Result<NameUsage> {
        let view = self.catalogue.view();
        let mut tally = Tally::new(stranger, is_known_elsewhere);
        tally.add_namesake(stranger.study);
        let mut unread = limit;
        let offsets = (1..=NEARBY_DAYS).flat_map(|days| [-days, days]);
        for offset in std::iter::once(0).chain(offsets) {
            let date = stranger.day.plus(offset).compact();
            for (_, uid) in catalogue::studies_by_date(view, &date, &date, unread)? {
                unread -= 1;
                if let Some(other) = catalogue::study(view, &uid)? {
                    self.count(&mut tally, &other)?;
                }
                if unread == 0 || tally.usage.is_own_device() {
                    return Ok(tally.usage);
                }
            }
        }
        Ok(tally.usage)
    }

    fn count(&self, tally: &mut Tally<'_>, other: &StudyRecord) -> Result<()> {
        let study = tally.stranger.study;
        let uid = &other.description.study;
        let is_comparable = other.site == study.site && other.fetched_from.is_none() && can_show_origin(other);
        if !is_comparable || *uid == study.description.study || catalogue::is_uploaded(other) {
            return Ok(());
        }
        if source_of(other) != tally.stranger.name || self.is_from_other_scanner(uid, tally.stranger.scanner)? {
            tally.add_other(other);
        } else if origins::stored(&self.store, uid)?.is_none_or(|origin| origin.basis == Basis::Inferred) {
            tally.add_namesake(other);
        }
        Ok(())
    }
}

/// Builds a [`NameUsage`].
struct Tally<'a> {
    stranger: &'a Stranger<'a>,
    usage: NameUsage,
    patients: BTreeSet<catalogue::LocalPatient>,
    live_patients: BTreeSet<catalogue::LocalPatient>,
    patients_of_device: BTreeSet<catalogue::LocalPatient>,
}

impl<'a> Tally<'a> {
    fn new(stranger: &'a Stranger<'a>, is_known_elsewhere: bool) -> Self {
        let usage = NameUsage { is_known_elsewhere, ..NameUsage::default() };
        Self {
            stranger,
            usage,
            patients: BTreeSet::new(),
            live_patients: BTreeSet::new(),
            patients_of_device: BTreeSet::new(),
        }
    }

    fn has_modality(&self, other: &StudyRecord) -> bool {
        other.description.modality == self.stranger.study.description.modality
    }

    fn add_other(&mut self, other: &StudyRecord) {
        let name = InstitutionName::of(&other.description.institution);
        // A township's only scanner may carry the name of the county that gave it.
        self.usage.is_known_elsewhere |= self.stranger.is_members && !name.as_str().is_empty();
        self.usage.has_own_name |= self.stranger.own_names.iter().any(|own| own.resembles(&name));
        self.usage.studies_of_modality += usize::from(self.has_modality(other));
    }

    fn add_namesake(&mut self, other: &StudyRecord) {
        if is_live(other, self.stranger.offset_hours) {
            self.live_patients.insert(other.patient.clone());
        }
        self.patients.insert(other.patient.clone());
        if self.has_modality(other) {
            self.usage.studies += 1;
            self.usage.studies_of_modality += 1;
            if other.description.device_model == self.stranger.study.description.device_model {
                self.patients_of_device.insert(other.patient.clone());
            }
        }
        self.usage.patients = self.patients.len();
        self.usage.live_patients = self.live_patients.len();
        self.usage.patients_of_device = self.patients_of_device.len();
    }
}
