//! Decides which series of a copy are held, and keeps the reasons for the reviewer.
//!
//! A device's release covers only the layouts that a reviewer saw, with text only where it was then.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tessera_clinical::deidentification::Mask;
use tessera_clinical::screening::{
    Appearance, Coverage, Reason, TextCells, VOLUME_SLICES_MIN, is_faceless, names_head,
};
use tessera_storage::engine::Batch;

use super::{Approval, Copies, CopyKey, Group};
use crate::Result;
use crate::catalogue::{Description, ObjectRecord};
use crate::store::tables;

tables! {
    /// A de-identified copy at its holder: why each series is held. A copy that release 0.3 made has no record.
    pub(super) COPY_SCREENINGS: Table<CopyKey, Vec<Screening>> {
        number: 692, scope: Node, key: By(CopyKey::bytes), format: Frozen, indexes: [],
        owner: Copy, restore: Backup, correction: Impersonal, deletion: When("its copy closes"),
    }
    /// Device and image size: the layouts that its release covers, oldest first.
    pub(super) RELEASED_LAYOUTS: Table<[u8; 32], Vec<(LayoutId, TextCells)>> {
        number: 693, scope: Node, key: By(|it| it.to_vec()), format: Frozen, indexes: [],
        owner: Node, restore: Restriction, correction: Impersonal, deletion: When("the release is withdrawn"),
    }
}

/// Of one device. An evicted layout is held again.
const LAYOUTS_MAX: usize = 64;

type LayoutId = [u8; 8];
/// The originals of a group that were copied, with what each showed.
pub(super) type Seen<'a> = Vec<(&'a Description, Appearance)>;

/// Of one [`Group`]. It is stored as postcard, and is empty unless the group waits.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Screening {
    reasons: BTreeSet<Reason>,
    layouts: BTreeMap<LayoutId, TextCells>,
}

fn is_labelled_head(it: &Description) -> bool {
    !is_faceless(&it.body_part) || names_head(&it.study_description) || names_head(&it.series_description)
}

fn is_volumetric(it: &Description) -> bool {
    matches!(&*it.modality, "CT" | "MR" | "PT" | "NM" | "XA")
}

/// For each group. Slices are counted over the study, because some devices give each its own series.
fn face_reasons(groups: &[Seen<'_>], study: &[ObjectRecord]) -> Vec<BTreeSet<Reason>> {
    let (mut coverage, mut frames, mut slices) = (Coverage::default(), BTreeMap::<&str, u64>::new(), 0_u64);
    for it in study.iter().map(|it| &it.description).filter(|it| is_volumetric(it)) {
        *frames.entry(it.modality.as_str()).or_default() += u64::from(it.frames.max(1));
    }
    let sources = || groups.iter().flatten().filter(|it| it.0.modality != "SEG");
    for (it, image) in sources() {
        coverage.add(&it.body_part, image);
        slices = slices.saturating_add(image.slices);
    }
    let of_image = |it: &Description, image: &Appearance| {
        let mut reasons = BTreeSet::from_iter(image.is_recognisable.then_some(Reason::Recognisable));
        let is_volume = frames.get(it.modality.as_str()).is_some_and(|it| *it >= VOLUME_SLICES_MIN)
            || (image.slices > 0 && slices >= VOLUME_SLICES_MIN);
        if is_volume {
            reasons.extend(coverage.face_reasons(&it.body_part, image));
            reasons.extend(is_labelled_head(it).then_some(Reason::BodyPart));
        }
        reasons
    };
    // A segmentation may trace the skin, so it is as doubtful as its images, or as their absence.
    let are_sources_doubtful = || {
        sources().next().is_none()
            || sources().any(|(it, image)| !of_image(it, image).is_empty())
            || study.iter().any(|it| it.description.modality != "SEG" && is_labelled_head(&it.description))
    };
    let mut all = Vec::new();
    for seen in groups {
        all.push(if seen.iter().any(|it| it.0.modality == "SEG") {
            BTreeSet::from_iter(are_sources_doubtful().then_some(Reason::Segmentation))
        } else {
            seen.iter().flat_map(|(it, image)| of_image(it, image)).collect()
        });
    }
    all
}

impl Copies {
    /// Marks the groups that must wait. They come with `may_have_text` if their device was not released when they were
    /// written, and with `may_show_face` if their reviewer was told so.
    pub(super) fn screen(
        &self,
        groups: &mut [Group],
        seen: &[Seen<'_>],
        study: &[ObjectRecord],
    ) -> Result<Vec<Screening>> {
        let mut all = Vec::new();
        for ((group, seen), faces) in groups.iter_mut().zip(seen).zip(face_reasons(seen, study)) {
            let mut screening = self.screen_text(group, seen)?;
            if !faces.is_empty() && !group.may_show_face && matches!(group.approval, Some(Approval::Release(_))) {
                group.approval = None;
            }
            group.may_have_text |= !screening.reasons.is_empty();
            group.may_show_face |= !faces.is_empty();
            screening.reasons.extend(faces);
            if !group.is_waiting() {
                group.instances.clear();
                screening = Screening::default();
            }
            all.push(screening);
        }
        Ok(all)
    }

    fn screen_text(&self, group: &Group, seen: &Seen<'_>) -> Result<Screening> {
        let Screening { mut reasons, mut layouts } = Screening::default();
        for (_, image) in seen {
            let id: LayoutId = blake3::hash(&image.layout).as_bytes().first_chunk().copied().unwrap_or_default();
            layouts.entry(id).or_default().add(&image.text);
        }
        if group.is_capture {
            reasons.insert(Reason::Capture);
        } else if group.may_have_text {
            reasons.insert(Reason::NewDevice);
        } else if group.modality != "SEG" {
            let released = RELEASED_LAYOUTS.get(&self.store, &group.device)?.unwrap_or_default();
            reasons.extend(layouts.iter().filter_map(|(id, text)| match released.iter().find(|it| it.0 == *id) {
                Some((_, known)) => (!known.covers(text)).then_some(Reason::NewText),
                None => Some(Reason::NewLayout),
            }));
            // A layout that was released meanwhile may need masks that these images lack.
            let has_other_masks = self.released_device(&group.device)?.is_some_and(|it| it.masks != group.masks);
            reasons.extend((has_other_masks && group.approval.is_none()).then_some(Reason::NewLayout));
        }
        if let Some((first, _)) = seen.first() {
            reasons.extend(self.needs_own_review(&first.series)?.then_some(Reason::DecidedSingly));
        }
        Ok(Screening { reasons, layouts: layouts.into_iter().take(LAYOUTS_MAX).collect() })
    }

    /// Extends a device's release to the layouts of a copy's group. Text that the reviewer has just masked is not
    /// accepted, so a longer name that juts out of its mask is held.
    pub(super) fn release_layouts(
        &self,
        batch: &mut Batch,
        key: &CopyKey,
        position: usize,
        group: &Group,
        added: &[Mask],
    ) -> Result<()> {
        let screening = COPY_SCREENINGS.get(&self.store, key)?.and_then(|it| it.into_iter().nth(position));
        let mut released = RELEASED_LAYOUTS.get(&self.store, &group.device)?.unwrap_or_default();
        // Earlier layouts were released with the device's masks, which this decision replaces.
        if self.released_device(&group.device)?.is_none_or(|it| it.masks != group.masks) {
            released.clear();
        }
        for (id, mut text) in screening.unwrap_or_default().layouts {
            added.iter().for_each(|mask| text.remove(mask, group.rows as usize, group.columns as usize));
            if let Some(at) = released.iter().position(|it| it.0 == id) {
                text.add(&released.remove(at).1);
            }
            released.push((id, text));
        }
        released.drain(..released.len().saturating_sub(LAYOUTS_MAX));
        RELEASED_LAYOUTS.put(&self.store, batch, &group.device, &released);
        Ok(())
    }

    /// Why each of a held copy's groups waits, by its position. It is empty if release 0.3 made the copy.
    pub fn hold_reasons(&self, key: &CopyKey) -> Result<Vec<BTreeSet<Reason>>> {
        Ok(COPY_SCREENINGS.get(&self.store, key)?.into_iter().flatten().map(|it| it.reasons).collect())
    }
}
