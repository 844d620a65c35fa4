//! Pinned evidence: a reader never lacks images that their holder has not pinned.

use tessera_clinical::deidentification::Mask;
use tessera_site::Result;
use tessera_site::catalogue::ObjectRecord;
use tessera_site::catalogue::deidentified::CopyKey;
use tessera_site::features::deidentified::port::{CopyImages, Incoming, Job, Outcome};
use tessera_site::features::pinned_evidence::Place;
use tessera_site::ports::ImageError;

use super::Services;
use crate::images::Examination;
use crate::journal::Promise;

/// In place of a node's week, which takes many minutes to simulate.
pub(super) const OVERLAP_MS: u64 = 5_000;

/// Lets a holder read its objects back.
pub(super) struct GeneratedBytes;

impl CopyImages for GeneratedBytes {
    fn deidentify(&self, _: &ObjectRecord, _: &Job, _: &[Mask]) -> Result<Outcome, ImageError> {
        Ok(Outcome::Unsupported)
    }

    fn read(&self, object: &ObjectRecord, offset: u64, bytes: u64) -> Result<Vec<u8>, ImageError> {
        let generate = || {
            let study = Examination::of_uid(&object.description.study.parse().ok()?)?;
            let number: u32 = object.description.sop_instance.rsplit('.').next()?.parse().ok()?;
            study.object(number.checked_sub(1)?).get(offset as usize..(offset + bytes) as usize).map(<[u8]>::to_vec)
        };
        generate().ok_or_else(|| ImageError("it is not a generated image".into()))
    }

    fn receive(&self, _: &CopyKey) -> Result<Box<dyn Incoming>, ImageError> {
        Err(ImageError("the simulator stores no bytes".into()))
    }
}

impl Services {
    /// A reader notes what it lacks. From then on, the holder must have all of it pinned, also after a crash.
    pub(super) fn check_pins(&self) -> Result<()> {
        if !self.witness.pins_evidence {
            return Ok(());
        }
        let requested = self.witness.casebook().cases.requested.clone();
        for (id, holder) in requested {
            let Some(case) = self.consultations().book.get(&id)? else { continue };
            let all = self.site.pinned_evidence().locations(&self.caller(), &case)?;
            let lacking = all.iter().filter(|it| it.objects_here < it.objects).count();
            if holder == self.host {
                let dropped: usize = self.witness.casebook().dropped.entry(id).or_default().values().sum();
                if all.iter().filter(|it| it.place == Place::PinnedHere).count() < dropped {
                    self.breach(Promise::NothingLost, format!("has not pinned what a reader of {id} has dropped"));
                }
            } else if lacking > 0 {
                let known = self.witness.casebook().dropped.entry(id).or_default().insert(self.host, lacking);
                if known.is_none() {
                    self.note("pinned evidence dropped");
                }
            }
        }
        Ok(())
    }
}
