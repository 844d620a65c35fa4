//! Gives the studies that a cloud lists their site and issuer.

use std::collections::BTreeSet;

use tessera_clinical::Day;
use tessera_storage::engine::Batch;

use super::super::job::Scope;
use super::super::session::Session;
use super::{HarvestError, Harvests, Result, normalised};
use crate::catalogue::declared::{self, Listing, Presence, State};
use crate::catalogue::sources::{self, Source, Sourced, Standing, Target};
use crate::catalogue::{self, Description, numberings, removal};
use crate::features::pacs::Settings;
use crate::store::OwnStudy;

/// A study with more sources or listings than this matches no row.
const SOURCES_MAX: usize = 16;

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
        let record = match sources::get(view, cloud, &uid)? {
            Some(known) if known.fingerprints == [listing.fingerprint] => known,
            // It has changed, or another hospital has a study with the same UID.
            Some(_) => {
                let mut all = pacs.study(&uid).await?.unwrap_or_default();
                if all.iter().all(|it| it.fingerprint != listing.fingerprint) {
                    all.push(listing.clone());
                }
                self.sourced(pacs, &uid, &all).await?
            }
            None => self.sourced(pacs, &uid, std::slice::from_ref(&listing)).await?,
        };
        let placed = self.place(&record)?;
        let Some(target) = placed.target else { return Ok(()) };
        if placed.is_misfiled {
            return self.empty_misfiled(&record).await;
        }
        self.set_issuer(&mut listing.description, &target)?;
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
        let record = self.sourced(pacs, uid, listed).await?;
        let (placed, site) = (self.place(&record)?, self.study(uid)?.site);
        match placed.target {
            Some(target) if !placed.is_misfiled && target.site == site => {
                listed.iter_mut().try_for_each(|it| self.set_issuer(&mut it.description, &target))
            }
            _ => Err(HarvestError::NotInPacs),
        }
    }

    /// A study's record with the sources of these listings. Some archives name the institution only for each series.
    async fn sourced(&self, pacs: &mut Session, uid: &str, listed: &[Listing]) -> Result<Sourced> {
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
        for Listing { description: it, .. } in &listed[..listed.len().min(SOURCES_MAX)] {
            let names =
                if it.institution.is_empty() { pacs.institutions(uid).await? } else { vec![it.institution.clone()] };
            if names.is_empty() {
                // The cloud lists no series, so what is known stands until the next pass.
                return Ok(record);
            }
            for institution in names {
                found.insert(Source { institution, issuer: it.issuer.clone(), accession: it.accession.clone() });
            }
        }
        record.sources = if found.len().max(listed.len()) > SOURCES_MAX { BTreeSet::new() } else { found };
        record.fingerprints = listed.iter().take(SOURCES_MAX).map(|it| it.fingerprint).collect();
        Ok(record)
    }

    /// A study that states its site's present or former issuer keeps it. Otherwise its date tells them apart.
    fn set_issuer(&self, it: &mut Description, target: &Target) -> Result<()> {
        let (view, stated) = (self.catalogue.view(), normalised(&it.issuer));
        let own = normalised(&self.config.site_or_default(&target.site).issuer);
        it.issuer = match () {
            () if !target.issuer.is_empty() => target.issuer.clone(),
            () if stated == own || numberings::is_former(view, &target.site, &stated)? => stated,
            () => numberings::implied(view, &target.site, it)?.unwrap_or(own),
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
