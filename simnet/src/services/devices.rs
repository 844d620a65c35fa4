//! A DICOM device that asks for another hospital's study, and what must hold of the answer.

use tessera_policy::Role;
use tessera_site::catalogue::copies::{self, CopyRecord};
use tessera_site::features::disclosure::{EXPORT_PURPOSES, Holding};
use tessera_site::{Caller, Result};

use super::Services;
use crate::images::Examination;
use crate::journal::Promise;

impl Services {
    /// A device sees no copy that some user of its site may not open. It writes nothing and draws no randomness.
    pub(super) fn ask_as_device(&self, study: Examination) -> Result<()> {
        let (service, uid) = (&self.site.disclosure.copies, study.study_uid());
        let user = |name: &str, role| Caller { user: name.into(), role, ..self.radiologist() };
        let device = user("AE PACS", Role::Service);
        // Only the first of them has encounters and emergencies.
        let users = [self.radiologist(), user("radiologist-2", Role::Radiologist), user("nurse-1", Role::Nurse)];
        let is_open_to = |user: &Caller, copy: &CopyRecord| {
            EXPORT_PURPOSES.iter().any(|it| matches!(service.why_preview_closed_to(user, copy, Some(*it)), Ok(None)))
        };
        let is_open_to_all = |copy: &CopyRecord| users.iter().all(|user| is_open_to(user, copy));
        let held = copies::of_study(self.site.base.catalogue.view(), uid.as_str())?;
        for copy in &held {
            match service.why_closed_to_device(&device, copy) {
                Ok(None) if is_open_to_all(copy) => self.note("copy open to a device"),
                Ok(None) => self.breach(Promise::HolderDecides, format!("sends a device a limited copy of {study:?}")),
                _ if is_open_to(&users[0], copy) && !is_open_to_all(copy) => {
                    self.note("limited copy closed to a device")
                }
                _ => {}
            }
        }
        let holding = service.holding(&self.site.identity.input, &device, uid.as_str())?;
        if matches!(holding, Holding::Copy(_)) && !held.iter().any(is_open_to_all) {
            self.breach(Promise::HolderDecides, format!("lists a limited copy of {study:?} for a device"));
        }
        Ok(())
    }
}
