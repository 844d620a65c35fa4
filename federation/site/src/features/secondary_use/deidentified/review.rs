//! A person's review of what headers cannot decide: burned-in text, and volumes from which a face can be rebuilt.

use serde::{Deserialize, Serialize};
use tessera_clinical::deidentification::Mask;
use tessera_consensus::wire::encode;
use tessera_policy::Role;
use tessera_storage::engine::Batch;

use super::devices::RELEASED_DEVICES;
use super::{Copies, CopyError, CopyKey, DEIDENTIFIED_COPIES, DeidentifiedCopy, Origin, ReleasedDevice, State};
use crate::catalogue::{Description, ObjectRecord};
use crate::features::audit::{Action, Concerning};
use crate::store::OwnStudy;
use crate::store::moving::moves;
use crate::store::{Ordered, Page, Paging, tables};
use crate::text::Message;
use crate::{Caller, Result, lock, message};

tables! {
    /// Series UID: that it needs its own review in every de-identified copy.
    pub(super) DEVICE_MASKS: Table<str, Vec<Mask>> {
        number: Prefix::DeviceMasks, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Study, restore: Restriction, correction: Impersonal,
        deletion: Never("it also holds if the series is sent again"),
    }
}

moves! {
    find [DEVICE_MASKS] |packer, study: &OwnStudy| {
        for series in crate::catalogue::series_of(&**packer.store.engine(), &study.0)? {
            packer.take(&DEVICE_MASKS, &series.description.series)?;
        }
    }
}

/// Each site's copies that wait for review, oldest first.
pub(super) static HELD: Ordered<DeidentifiedCopy> = Ordered {
    name: "held",
    terms: |it| Vec::from_iter((it.state == State::Held).then(|| encode(&it.holder))),
    position: |it| it.since.0,
};

const MASKS_MAX: usize = 16;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Approval {
    /// With these masks, which may be none.
    Release(Vec<Mask>),
    Exclude,
}

/// The images of one series that have the same device and size.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Group {
    /// The new UID.
    pub series: String,
    pub(super) device: [u8; 32],
    pub device_name: String,
    pub modality: String,
    pub rows: u32,
    pub columns: u32,
    /// The new UIDs, while it waits.
    pub instances: Vec<String>,
    /// Those that are applied already.
    pub masks: Vec<Mask>,
    pub may_have_text: bool,
    pub may_show_face: bool,
    /// Its text is in no fixed place, so no mask is remembered for it.
    pub is_capture: bool,
    pub approval: Option<Approval>,
}

impl Group {
    pub(super) fn new(series: String, device: [u8; 32], it: &Description) -> Self {
        let device_name = format!("{} {}", it.manufacturer, it.device_model).trim().to_owned();
        let (modality, rows, columns) = (it.modality.clone(), it.rows, it.columns);
        Self { series, device, device_name, modality, rows, columns, ..Self::default() }
    }

    pub fn is_waiting(&self) -> bool {
        self.approval.is_none() && !self.instances.is_empty() && (self.may_have_text || self.may_show_face)
    }

    /// Whether its masks can stand for later images of its device.
    pub fn can_remember(&self) -> bool {
        !self.is_capture && !self.device_name.is_empty()
    }

    fn fits(&self, mask: &Mask) -> bool {
        let fits = |start: u16, length: u16, size: u32| length > 0 && u32::from(start) + u32::from(length) <= size;
        fits(mask.x, mask.width, self.columns) && fits(mask.y, mask.height, self.rows)
    }
}

pub(super) fn device_of(ObjectRecord { description: it, receipt, .. }: &ObjectRecord) -> [u8; 32] {
    let names =
        [&receipt.site, &receipt.calling_ae, &it.institution, &it.manufacturer, &it.device_model, &it.sop_class];
    blake3::hash(&encode(&(names, &it.modality, it.rows, it.columns))).into()
}

pub(super) fn is_reviewer(caller: &Caller) -> bool {
    matches!(caller.role, Role::Physician | Role::Radiologist | Role::LegalOfficer)
}

impl Copies {
    pub(super) fn needs_own_review(&self, series: &str) -> Result<bool> {
        DEVICE_MASKS.contains(&self.store, series)
    }

    /// Every page of [`Self::held_page`].
    pub fn held(&self, caller: &Caller) -> Result<Vec<(DeidentifiedCopy, Origin)>> {
        Ok(self.held_page(caller, Paging::ALL)?.items)
    }

    /// The copies of the caller's site that wait for review, oldest first. Blocks for the disk.
    pub fn held_page(&self, caller: &Caller, paging: Paging) -> Result<Page<(DeidentifiedCopy, Origin)>> {
        let with_origin = |copy: DeidentifiedCopy| Ok(self.origin(&copy.key)?.map(|origin| (copy, origin)));
        DEIDENTIFIED_COPIES.page(&self.store, (&HELD, vec![encode(&caller.site)]), paging, with_origin)
    }

    /// Decides the group with this position in [`Origin::groups`]. With `remember`, its masks also release the device's
    /// other images of this size and layout, now and later. A head volume always needs its own decision.
    pub async fn review(
        &self,
        caller: &Caller,
        uid: &str,
        group: usize,
        approval: Approval,
        remember: bool,
    ) -> Result<()> {
        self.decide_group(caller, uid, group, approval, remember)?;
        self.sync().await
    }

    fn decide_group(&self, caller: &Caller, uid: &str, at: usize, approval: Approval, remember: bool) -> Result<()> {
        let (_updating, key, mut batch) = (lock(&self.updating), CopyKey::new(uid, &caller.site), Batch::new());
        let copy = self.get(&key)?.filter(|it| it.state == State::Held && is_reviewer(caller));
        let (mut copy, mut origin) = copy.zip(self.origin(&key)?).ok_or(CopyError::NotFound)?;
        let group = origin.groups.get_mut(at).filter(|it| it.is_waiting()).ok_or(CopyError::NotFound)?;
        let detail = match &approval {
            Approval::Exclude => Message::from("excluded a series from a de-identified copy"),
            Approval::Release(it) if remember => message!("released a device's images with {} masks", it.len()),
            Approval::Release(it) => message!("released a series with {} masks", it.len()),
        };
        let about = Concerning::Study(origin.source.clone());
        self.holder.audit.stage(&mut batch, caller, Action::CopyReviewed, &about, &detail)?;
        let mut remembered = None;
        group.approval = Some(match approval {
            Approval::Exclude => Approval::Exclude,
            Approval::Release(added) => {
                // The reviewer has not seen what lies under the earlier ones.
                let masks = [group.masks.as_slice(), added.as_slice()].concat();
                if masks.len() > MASKS_MAX || !masks.iter().all(|it| group.fits(it)) {
                    return Err(CopyError::InvalidMask.into());
                }
                if remember && group.can_remember() {
                    self.release_layouts(&mut batch, &key, at, group, &added)?;
                    let device = ReleasedDevice::new(caller, group, masks.clone(), self.holder.clock.now());
                    RELEASED_DEVICES.put(&self.store, &mut batch, &group.device, &device);
                    remembered = Some(group.device);
                }
                Approval::Release(masks)
            }
        });
        if remembered.is_none() {
            // A device's masks must not replace this decision in a later copy, for any set.
            let (secret, images) = (self.secret(&copy.holder, copy.set), self.images_of(&origin.source)?);
            if let Some(it) = images.iter().find(|it| secret.uid(&it.description.series) == group.series) {
                DEVICE_MASKS.put(&self.store, &mut batch, &it.description.series, &Vec::new());
            }
        }
        if !origin.groups.iter().any(Group::is_waiting) {
            copy.state = State::Making;
        }
        self.save(&copy, Some(&origin), batch)?;
        remembered.map_or(Ok(()), |device| self.remake_held(&device))
    }

    fn remake_held(&self, device: &[u8; 32]) -> Result<()> {
        let is_affected = |it: &Group| it.is_waiting() && it.device == *device && !it.is_capture;
        for copy in self.select_open(|it| (it.state == State::Held).then_some(it))? {
            if self.origin(&copy.key)?.is_some_and(|it| it.groups.iter().any(is_affected)) {
                self.save(&DeidentifiedCopy { state: State::Making, ..copy }, None, Batch::new())?;
            }
        }
        Ok(())
    }
}
