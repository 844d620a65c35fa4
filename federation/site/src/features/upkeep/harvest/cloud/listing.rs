//! Gives the studies that a cloud lists their site and issuer.

use std::collections::BTreeSet;

use tessera_clinical::Day;
use tessera_storage::engine::Batch;

use super::super::job::Scope;
use super::super::session::Session;
use super::older_rule::{self, Basis};
use super::origin::{self, Origin, source};
use super::table::folded;
use super::{HarvestError, Harvests, Result, normalised};
use crate::catalogue::declared::{self, Listing, Presence, State};
use crate::catalogue::sources::{self, Source, Sourced, Standing, Target};
use crate::catalogue::{self, Description, LocalPatient, numberings, removal, stated_issuers};
use crate::features::pacs::Settings;
use crate::store::OwnStudy;

/// A study with more sources or listings than this matches no row.
const SOURCES_MAX: usize = 16;

/// What a cloud has told about a study's hospital.
struct Reading {
    record: Sourced,
    /// An acquired image that has another patient ID than the study's description.
    other_patient: Option<Description>,
}

impl From<Sourced> for Reading {
    fn from(record: Sourced) -> Self {
        Self { record, other_patient: None }
    }
}

/// Whether a description states a source, as far as it names an institution.
fn is_stated_by(listed: &Description, source: &Source) -> bool {
    let is_same_institution = listed.institution.is_empty() || listed.institution == source.institution;
    is_same_institution && listed.issuer == source.issuer && listed.accession == source.accession
}

fn fingerprints(listed: &[Listing], basis: Basis) -> Vec<[u8; 16]> {
    listed.iter().take(SOURCES_MAX).map(|listing| basis.fingerprint(listing)).collect()
}

/// Whether a pass takes a record's sources without asking the cloud.
fn is_current(known: &Sourced, listing: &Listing, scope: Scope) -> bool {
    known.fingerprints == [Basis::Read.fingerprint(listing)]
        || (scope != Scope::Everything && known.fingerprints == [Basis::Kept.fingerprint(listing)])
}

impl Harvests {
    /// Brings the catalogue up to date with one study of a cloud.
    pub(in crate::features) async fn take_from_cloud(
        &self,
        pacs: &mut Session,
        settings: &Settings,
        mut listing: Listing,
        scope: Scope,
        has_polled: bool,
    ) -> Result<()> {
        let (view, uid, cloud) = (self.catalogue.view(), listing.description.study.clone(), settings.device.as_str());
        let placing = self.lock_study(&uid).await;
        let reading = match sources::get(view, cloud, &uid)? {
            Some(known) if is_current(&known, &listing, scope) => Reading::from(known),
            // It has changed, or another hospital has a study with the same UID.
            Some(known) if !older_rule::is_unconfirmed(&known, std::slice::from_ref(&listing)) => {
                let mut all = pacs.study(&uid).await?.unwrap_or_default();
                if all.iter().all(|it| it.fingerprint != listing.fingerprint) {
                    all.push(listing.clone());
                }
                self.sourced(pacs, &uid, &all).await?
            }
            _ => self.sourced(pacs, &uid, std::slice::from_ref(&listing)).await?,
        };
        let placed = self.place(&reading.record)?;
        let Some(target) = placed.target else { return Ok(()) };
        if placed.is_misfiled {
            return self.empty_misfiled(&reading.record).await;
        }
        self.attribute(&mut listing.description, &reading, &target)?;
        let settings = Settings { site: target.site, ..settings.clone() };
        let is_catalogued = catalogue::study(view, &uid)?.is_some();
        if !is_catalogued && declared::is_deleted(view, &uid)? {
            // Resets what its former assignment has left.
            self.catalogue.skip_listed(cloud, &listing, State::Unusable)?;
            self.catalogue.update_sighting(&uid, |it| *it = declared::Sighting::default())?;
            self.catalogue.set_presence(&uid, Presence::Present, self.now_ms())?;
        }
        if !is_catalogued && declared::entry(view, &uid)?.is_none_or(|it| it.state != State::Outside) {
            self.take_new(pacs, &settings, listing.clone(), has_polled).await?;
        }
        drop(placing);
        if is_catalogued {
            self.take_for_site(pacs, &settings, listing, scope, has_polled).await?;
        }
        if placed.record.standing == Standing::Due {
            let _placing = self.lock_study(&uid).await;
            if let Some(due) = sources::get(view, cloud, &uid)?.filter(|it| it.standing == Standing::Due) {
                self.place(&Sourced { standing: Standing::Settled, ..due })?;
            }
        }
        Ok(())
    }

    /// Gives a catalogued study's listings their issuer. Fails unless it is still its site's. Hold the study's lock.
    pub(in crate::features) async fn assign_listed(
        &self,
        pacs: &mut Session,
        uid: &str,
        listed: &mut [Listing],
    ) -> Result<()> {
        if listed.is_empty() || !self.is_cloud(&pacs.device) {
            return Ok(());
        }
        let reading = self.sourced(pacs, uid, listed).await?;
        let placed = self.place(&reading.record)?;
        let site = self.study(uid)?.site;
        match placed.target {
            Some(target) if !placed.is_misfiled && target.site == site => {
                listed.iter_mut().try_for_each(|listing| self.attribute(&mut listing.description, &reading, &target))
            }
            _ => Err(HarvestError::NotInPacs),
        }
    }

    /// A study's record with the sources of these listings. Some archives name the institution only for each series.
    async fn sourced(&self, pacs: &mut Session, uid: &str, listed: &[Listing]) -> Result<Reading> {
        let mut record = sources::get(self.catalogue.view(), &pacs.device, uid)?.unwrap_or_else(|| Sourced {
            study: uid.to_owned(),
            cloud: pacs.device.clone(),
            day: None,
            sources: BTreeSet::new(),
            fingerprints: Vec::new(),
            filed: None,
            standing: Standing::Settled,
        });
        let (newest, mut found) = (Day::at(self.now_ms(), 0).plus(1), BTreeSet::new());
        record.day =
            listed.iter().filter_map(|it| Day::parse(&it.description.study_date)).filter(|it| *it <= newest).max();
        let are_named = listed.iter().all(|listing| !listing.description.institution.is_empty());
        if are_named && record.fingerprints == fingerprints(listed, Basis::Read) {
            return Ok(Reading::from(record));
        }
        let mut other_patient = None;
        let mut is_unknown = false;
        let mut basis = Basis::Read;
        for listing in listed.iter().take(SOURCES_MAX) {
            let stated = &listing.description;
            // Nothing has been added to a single series, and several patients' series cannot be told apart.
            if !stated.institution.is_empty() && (listing.series_count == 1 || listed.len() > 1) {
                found.insert(source(&stated.institution, stated));
                continue;
            }
            let series = pacs.described_series(uid).await?;
            if series.is_empty() {
                // What is known stands. A listing that has changed is read again at the next pass.
                if older_rule::is_unconfirmed(&record, listed) {
                    record.fingerprints = fingerprints(listed, Basis::Kept);
                }
                return Ok(Reading::from(record));
            }
            if listed.len() > 1 {
                found.extend(origin::stated_sources(stated, &series));
                continue;
            }
            match origin::find(pacs, stated, &series).await? {
                Origin::Stated(sources) => found.extend(sources),
                Origin::Images(images) => {
                    found.extend(images.iter().map(|image| source(&image.institution, image)));
                    other_patient = images.into_iter().find(|image| !origin::has_same_patient_id(image, stated));
                }
                Origin::Unread(names) if self.still_stands(&record, stated, &names)? => {
                    found.extend(record.sources.iter().cloned());
                    basis = Basis::Kept;
                }
                Origin::Unread(names) => {
                    found.extend(names.iter().map(|name| source(name, &Description::default())));
                    is_unknown = true;
                }
            }
            // The study then waits, unless the table gives its description and its images to one hospital.
            if is_unknown || other_patient.is_some() {
                found.insert(source(&stated.institution, stated));
            }
        }
        if found.len().max(listed.len()) > SOURCES_MAX {
            found.clear();
        }
        record.sources = self.with_agreeing_sources(&record, listed, found)?;
        // Without fingerprints it is read again at each pass.
        record.fingerprints =
            if is_unknown || other_patient.is_some() { Vec::new() } else { fingerprints(listed, basis) };
        Ok(Reading { record, other_patient })
    }

    /// Whether the known sources hold for a study whose images cannot be read: nothing points to another hospital.
    fn still_stands(&self, known: &Sourced, stated: &Description, names: &BTreeSet<String>) -> Result<bool> {
        let is_known = |name: &String| {
            name.is_empty() || known.sources.iter().any(|source| folded(&source.institution) == folded(name))
        };
        if known.fingerprints.is_empty() || !names.iter().all(is_known) {
            return Ok(false);
        }
        // Another patient ID may be the adding hospital's, or a correction.
        let indexed = self.indexed(known)?;
        Ok(indexed
            .is_none_or(|(_, entry)| entry.patient == LocalPatient::of(&entry.patient.issuer, &stated.patient_id)))
    }

    /// Whether the table gives a study's own description to this target.
    fn is_described_by(&self, target: &Target, listed: &Description, record: &Sourced) -> Result<bool> {
        let Some(matcher) = self.matcher(&record.cloud)? else { return Ok(false) };
        let described = Sourced { sources: BTreeSet::from([source(&listed.institution, listed)]), ..record.clone() };
        Ok(self.by_table(&matcher, &described, None)?.as_ref() == Ok(target))
    }

    /// Replaces what an addition has put into a listing, and gives it the issuer of its target.
    fn attribute(&self, listed: &mut Description, reading: &Reading, target: &Target) -> Result<()> {
        let view = self.catalogue.view();
        let sources = &reading.record.sources;
        // Only the study's own hospital can have corrected its patient.
        if let Some(image) = &reading.other_patient
            && !self.is_described_by(target, listed, &reading.record)?
        {
            *listed = listed.with_patient_of(image);
            listed.institution.clone_from(&image.institution);
            listed.accession.clone_from(&image.accession);
        } else if let Some(first) = sources.first()
            && !sources.iter().any(|source| is_stated_by(listed, source))
        {
            listed.issuer.clone_from(&first.issuer);
            listed.accession.clone_from(&first.accession);
            // A listing without an institution stays as the cloud states it.
            if !listed.institution.is_empty() {
                listed.institution.clone_from(&first.institution);
            }
        }
        let stated = normalised(&listed.issuer);
        let own = normalised(&self.config.site_or_default(&target.site).issuer);
        listed.issuer = if !target.issuer.is_empty() {
            target.issuer.clone()
        } else if stated == own || numberings::is_former(view, &target.site, &stated)? {
            stated
        } else {
            stated_issuers::implied(view, &target.site, listed)?
        };
        Ok(())
    }

    /// Drops what came from the cloud, which has just listed the study. The registrar removes the rest.
    async fn empty_misfiled(&self, record: &Sourced) -> Result<()> {
        let _no_new_holds = self.retention.lock_holds().await;
        let (view, uid) = (self.catalogue.view(), record.study.as_str());
        let Some((study, entry)) = self.indexed(record)? else { return Ok(()) };
        // A restored node may not know all legal holds yet.
        if removal::is_emptied(view, uid)? || self.store.may_lack_restrictions() || self.is_in_use(&study, &entry)? {
            return Ok(());
        }
        let (_writing, mut batch) = (self.catalogue.lock(), Batch::new());
        if catalogue::study(view, uid)?.as_ref() == Some(&study) {
            self.store.delete_owned(&mut batch, &OwnStudy(uid.to_owned()))?;
            removal::delete(view, study, &mut batch)?;
        }
        Ok(self.store.submit(batch).map(drop)?)
    }
}
