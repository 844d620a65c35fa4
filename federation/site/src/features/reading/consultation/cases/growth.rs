//! The earlier versions of a case's or a referral's studies that are still valid, because objects were only added.
//!
//! A copy of such a version stays open, so that a later series takes no images off a screen. The holder checks all of them
//! at each change, and says so if one has lost an object: in a case as a correction, and in a referral as a warning.
//! Release 0.3 does not, so a viewing site relies on that only under protocol 4.

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_federation::ConsultationId;
use tessera_federation::retrieve::wire::v1::StudyRef;
use tessera_storage::engine::Batch;

use super::Cases;
use crate::Result;
use crate::catalogue::copies::{Closed, CopyId};
use crate::features::consultation::CaseBook;
use crate::features::consultation::referrals::Side;
use crate::features::consultation::referrals::wire::Referral;
use crate::features::consultation::wire::{Study, StudyChange};
use crate::features::validity::{Ground, Validity, Viewer};
use crate::store::tables;

/// Beyond this, the oldest is forgotten and its copy closes.
const VERSIONS_MAX: usize = 256;

tables! {
    /// Referral: the earlier versions of its studies whose copies stay open.
    REFERRED_VERSIONS: Table<ConsultationId, EarlierVersions> {
        number: 311, scope: Node, key: By(|id| id.as_bytes().into()), format: Frozen, indexes: [],
        owner: Referral, restore: Backup, correction: Follows, deletion: With(|referral: &Referral| [referral.id()]),
    }
}

/// Oldest first, each with its number of images. It is part of the disk format.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct EarlierVersions(Vec<(StudyRef, u32)>);

fn is_of(version: &StudyRef, study: &Study) -> bool {
    study.reference().is_some_and(|it| it.site == version.site && it.study_uid == version.study_uid)
}

impl EarlierVersions {
    /// Takes note that the version `then` was replaced.
    pub fn follow(&mut self, then: &Study, change: StudyChange) {
        match change {
            StudyChange::Renamed | StudyChange::ImagesAdded => {
                self.0.extend(then.reference().map(|it| (it.clone(), then.objects)));
                self.0.drain(..self.0.len().saturating_sub(VERSIONS_MAX));
            }
            StudyChange::Corrected | StudyChange::Withdrawn => self.0.retain(|it| !is_of(&it.0, then)),
        }
    }

    fn valid<'a>(&'a self, study: &'a Study) -> impl Iterator<Item = &'a StudyRef> {
        study.reference().into_iter().chain(self.0.iter().map(|it| &it.0).filter(|it| is_of(it, study)))
    }

    /// Whether `wanted` is a listed study's present version or one of these.
    pub fn names(&self, study: &Study, wanted: &StudyRef) -> bool {
        self.valid(study).any(|it| it == wanted)
    }

    /// The listed study of which a copy is an earlier version, and the number of images in the copy.
    pub fn present<'a>(&self, listed: &'a [Study], copy: &CopyId) -> Option<(&'a Study, u32)> {
        let is_copied =
            |it: &StudyRef| (&it.site, it.record, it.revision) == (&copy.holder, copy.record, copy.revision);
        let (version, images) = self.0.iter().find(|it| is_copied(&it.0))?;
        Some((listed.iter().find(|it| is_of(version, it))?, *images))
    }

    /// At the holder: what a listed study has lost in any valid version. The newest has no manifest until it is fetched.
    pub fn loss(&self, validity: &Validity, study: &Study) -> Result<Option<Closed>> {
        validity.check(Viewer::Node, &Vec::from_iter(self.valid(study).cloned().map(Ground::Revision)))
    }
}

impl CaseBook {
    pub(crate) fn referred_versions(&self, id: &ConsultationId) -> Result<EarlierVersions> {
        Ok(REFERRED_VERSIONS.get(&self.store, id)?.unwrap_or_default())
    }

    /// Whether a case or a referral lists more images than a copy of an earlier version has.
    pub(crate) fn lists_more_images(&self, id: &ConsultationId, copy: &CopyId) -> Result<bool> {
        let has_more = |(present, images): (&Study, u32)| present.objects > images;
        if let Some(case) = self.get(id)? {
            return Ok(case.state.earlier_versions.present(&case.state.studies, copy).is_some_and(has_more));
        }
        let Some(referral) = self.referral(id)? else { return Ok(false) };
        Ok(self.referred_versions(id)?.present(listed_by(&referral, &copy.holder), copy).is_some_and(has_more))
    }
}

fn listed_by<'a>(referral: &'a Referral, holder: &SiteId) -> &'a [Study] {
    referral.side_of(holder).map(|side| referral.listing(side).studies.as_slice()).unwrap_or_default()
}

impl Cases {
    /// At the holder: whether a side's new listing has a study that changed other than by additions.
    pub(crate) fn corrects_referred(&self, referral: &Referral, side: Side, listed: &[Study]) -> Result<bool> {
        let earlier = self.book.referred_versions(&referral.id())?;
        for then in &referral.listing(side).studies {
            let Some(now) = listed.iter().find(|it| it.uid == then.uid && it.source != then.source) else { continue };
            let has_other_images = now.objects <= then.objects && now.content() != then.content();
            if has_other_images || earlier.loss(&self.holder.validity, then)?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Stores the earlier versions with a referral's change. Any new warning of a side ends all of that side's.
    pub(crate) fn follow_referred(&self, batch: &mut Batch, before: &Referral, after: &Referral) -> Result<()> {
        let (id, mut earlier) = (after.id(), self.book.referred_versions(&after.id())?);
        for (old, new) in Side::BOTH.map(|side| (before.listing(side), after.listing(side))) {
            for then in &old.studies {
                match new.studies.iter().find(|it| it.uid == then.uid && old.warnings == new.warnings) {
                    None => earlier.follow(then, StudyChange::Corrected),
                    Some(now) if now.source != then.source && self.may_be_copied(then)? => {
                        earlier.follow(then, StudyChange::ImagesAdded);
                    }
                    Some(_) => {}
                }
            }
        }
        REFERRED_VERSIONS.set(&self.store, batch, &id, (!earlier.0.is_empty()).then_some(&earlier));
        Ok(())
    }

    /// An arriving series makes many versions that nobody fetches.
    fn may_be_copied(&self, version: &Study) -> Result<bool> {
        let Some(copy) = version.copy() else { return Ok(false) };
        Ok(self.copies.is_here_or_requested(version.uid.as_str(), &copy)?
            || self.holder.registrations.manifest(copy.record, copy.revision)?.is_some())
    }
}
