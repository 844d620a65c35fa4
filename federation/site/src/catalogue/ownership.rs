//! A study's hospital is the one that acquired its images. What another hospital adds to it never makes it theirs.

use tessera_storage::engine::{Batch, View};

use super::declared::{self, Listing, State};
use super::feed::Change;
use super::keys::CATALOGUE;
use super::phases::reopened_key;
use super::{
    CatalogueError, Description, NOT_IMAGES, ObjectRecord, Phase, StudyRecord, annotations, holds, removal, series_of,
    summary,
};

type Result<T> = std::result::Result<T, CatalogueError>;

/// The modalities of objects that only point at images.
const POINTERS: [&str; 2] = ["KO", "PR"];
/// Beside [`NOT_IMAGES`], the modalities of series that are made from a study afterwards.
const DERIVED_MODALITIES: [&str; 9] = ["OT", "SC", "SEG", "REG", "FID", "RWV", "RTSTRUCT", "RTPLAN", "RTDOSE"];

/// Whether an object or a series comes from the examination itself.
pub(crate) fn is_acquired(description: &Description) -> bool {
    let modality = description.modality.as_str();
    !annotations::is_derived(description) && !NOT_IMAGES.contains(&modality) && !DERIVED_MODALITIES.contains(&modality)
}

/// What another site's images mean for the hospital of their study.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ownership {
    Stays,
    /// They are the first images, and another site's additions have only come before them.
    PassesToSender,
    /// The same, but the study may be that site's own, so a person must look at it.
    Disputed,
}

/// Whether a study consists of additions alone.
pub(crate) fn lacks_images(view: &dyn View, study: &StudyRecord) -> Result<bool> {
    if !study.is_declared() && is_acquired(&study.description) {
        return Ok(false);
    }
    let all = series_of(view, &study.description.study)?;
    let is_unknown = study.is_declared() && all.is_empty();
    Ok(!is_unknown && !all.iter().any(|series| is_acquired(&series.description)))
}

/// A registered report or picture can be a study of its own, unlike key images and presentation states.
fn may_pass(view: &dyn View, study: &StudyRecord) -> Result<bool> {
    let uid = &study.description.study;
    // Its objects may have to come from its PACS again.
    if declared::entry(view, uid)?.is_some_and(|entry| entry.state == State::Retrieved) {
        return Ok(false);
    }
    let is_first_reception =
        study.phase == Phase::Receiving { revision: 0 } && view.get(CATALOGUE, &reopened_key(uid))?.is_none();
    let only_points =
        !study.modalities.is_empty() && study.modalities.iter().all(|modality| POINTERS.contains(&modality.as_str()));
    Ok(is_first_reception || only_points || (study.objects == 0 && !study.is_declared()))
}

pub(super) fn after(view: &dyn View, study: &StudyRecord, arriving: &ObjectRecord) -> Result<Ownership> {
    if arriving.receipt.site == study.site || !is_acquired(&arriving.description) || !lacks_images(view, study)? {
        return Ok(Ownership::Stays);
    }
    // A declared study would go on following its PACS.
    Ok(if !study.is_declared() && may_pass(view, study)? { Ownership::PassesToSender } else { Ownership::Disputed })
}

/// The same for a study that the PACS of `site` lists with its series.
pub(crate) fn after_listing(view: &dyn View, study: &StudyRecord, site: &str, listing: &Listing) -> Result<Ownership> {
    if site == study.site
        || !listing.series.iter().any(|series| is_acquired(&series.description))
        || !lacks_images(view, study)?
        || removal::is_emptied(view, &study.description.study)?
    {
        return Ok(Ownership::Stays);
    }
    let listed = summary::demographics(&listing.description);
    let is_same_patient = summary::is_same_patient(view, study, &listing.description)?
        && summary::demographics(&study.description).disagreements(&listed).is_empty();
    Ok(if is_same_patient && may_pass(view, study)? { Ownership::PassesToSender } else { Ownership::Disputed })
}

/// Gives a study to the site of its first image, and has any record of it withdrawn. The caller stores it.
pub(super) fn pass_to(site: &str, image: &Description, study: &mut StudyRecord, batch: &mut Batch) {
    let description = Description { issuer: image.issuer.clone(), ..image.with_patient_of(&study.description) };
    // The same patient ID may be another patient's at the new site, although the study's index key stays.
    Change::Left(study.patient.clone()).note(batch);
    summary::replace_description(study, description, batch);
    site.clone_into(&mut study.site);
    holds::add_correction(batch, &image.study);
}
