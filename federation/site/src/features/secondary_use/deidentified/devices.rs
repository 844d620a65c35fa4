//! The devices whose images need no review, and the withdrawal of such a release.

use serde::{Deserialize, Serialize};
use tessera_clinical::deidentification::Mask;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_storage::engine::Batch;

use super::review::is_reviewer;
use super::screening::RELEASED_LAYOUTS;
use super::{Cause, Copies, CopyError, Group, Origin};
use crate::features::audit::{Action, Concerning};
use crate::store::tables;
use crate::{Caller, Result, message};

tables! {
    /// Device and image size: the masks with which a person released it from review.
    pub(super) RELEASED_DEVICES: Table<[u8; 32], ReleasedDevice> {
        number: Prefix::ReleasedDevices, scope: Node, key: By(|it| it.to_vec()), format: Frozen, indexes: [],
        owner: Node, restore: Restriction, correction: Impersonal, deletion: When("the release is withdrawn"),
    }
}

/// One device and image size. It is stored as postcard.
#[derive(Serialize, Deserialize)]
pub struct ReleasedDevice {
    pub id: [u8; 32],
    site: SiteId,
    /// The modality, maker, model and image size.
    pub name: String,
    pub(super) masks: Vec<Mask>,
    pub by: String,
    pub since: UnixMillis,
}

impl ReleasedDevice {
    pub(super) fn new(caller: &Caller, it: &Group, masks: Vec<Mask>, since: UnixMillis) -> Self {
        let name = format!("{} {} {}×{}", it.modality, it.device_name, it.columns, it.rows);
        Self { id: it.device, site: caller.site.clone(), name, masks, by: caller.user.clone(), since }
    }
}

impl Copies {
    pub(super) fn released_device(&self, id: &[u8; 32]) -> Result<Option<ReleasedDevice>> {
        RELEASED_DEVICES.get(&self.store, id)
    }

    /// Those of the caller's site, newest first. Blocks for the disk.
    pub fn released_devices(&self, caller: &Caller) -> Result<Vec<ReleasedDevice>> {
        let mut all = RELEASED_DEVICES.select(&self.store, |it| it.site == caller.site)?;
        all.sort_by_key(|it| std::cmp::Reverse(it.since));
        Ok(all)
    }

    /// Whether a copy has images that nobody has seen, of a device that is no longer released.
    pub(super) fn lacks_release(&self, origin: &Origin) -> Result<bool> {
        for group in origin.groups.iter().filter(|it| it.approval.is_none() && !it.may_have_text) {
            if group.modality != "SEG" && self.released_device(&group.device)?.is_none() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether a copy has images that nobody has seen, with other masks than their device now has.
    pub(super) fn has_outdated_masks(&self, origin: &Origin) -> Result<bool> {
        for group in origin.groups.iter().filter(|it| it.approval.is_none() && !it.may_have_text && !it.may_show_face) {
            if self.released_device(&group.device)?.is_some_and(|it| it.masks != group.masks) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Has a device's images reviewed again, and closes the copies that rest on its release. `id` is hexadecimal.
    pub async fn withdraw_device(&self, caller: &Caller, id: &str) -> Result<()> {
        let device = self.released_devices(caller)?.into_iter().find(|it| hex::encode(it.id) == id);
        let device = device.filter(|_| is_reviewer(caller)).ok_or(CopyError::NotFound)?;
        let (detail, mut batch) = (message!("withdrew the release of the device {}", device.name), Batch::new());
        self.holder.audit.stage(&mut batch, caller, Action::CopyReviewed, &Concerning::Nobody, &detail)?;
        RELEASED_DEVICES.delete(&self.store, &mut batch, &device.id);
        RELEASED_LAYOUTS.delete(&self.store, &mut batch, &device.id);
        let ticket = self.store.submit(batch)?;
        self.holder.validity.changes.local_change();
        self.holder.audit.durable(ticket).await?;
        for key in self.select_open(|it| it.is_at_holder().then_some(it.key))? {
            if self.origin(&key)?.map_or(Ok(false), |it| self.lacks_release(&it))? {
                self.close(&key, Cause::Corrected)?;
            }
        }
        self.store.sync().await
    }
}
