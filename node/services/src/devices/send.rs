//! "Send to PACS": opens a study in a user's name, records the export, and stores the study on a device.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tessera_api::devices::{FailedObject, SendCall, SendDone};
use tessera_api::internal::WITHHELD_STATUS;
use tessera_api::progress::{Progress, Reporter};
use tessera_archive::access::{Access, RequestContext};
use tessera_archive::devices::Devices;
use tessera_archive::internal::withheld_reports;
use tessera_base::locked;
use tessera_policy::{Purpose, Uid};
use tessera_site::features::audit::Action;
use tessera_site::features::disclosure::require_care;
use tessera_site::{Caller, Site, message};

use super::outgoing::{Export, ExportError, blocking};
use super::{DeviceError, Registry};
use crate::dimse::scu::{ScuError, Storer};

const SENDS_MAX: usize = 8;
/// Failed objects that a result names.
const FAILURES_LISTED_MAX: usize = 20;

#[derive(Debug, thiserror::Error)]
pub enum SendError {
    #[error("you are already sending this study; wait until that has finished")]
    AlreadyRunning,
    #[error("{}", message!("{SENDS_MAX} studies are being sent, which is the limit; retry later"))]
    Busy,
    #[error(transparent)]
    Device(#[from] DeviceError),
    #[error(transparent)]
    Export(#[from] ExportError),
    #[error("{}", message!("{cause} ({sent} of {objects} objects were sent)"))]
    Transfer { cause: ScuError, sent: u64, objects: u64 },
}

/// The user and the Study Instance UID.
type Key = (String, String);

/// The sends that are running.
pub struct Sends {
    site: Arc<Site>,
    devices: Arc<Devices>,
    registry: Arc<Registry>,
    running: Mutex<BTreeMap<Key, Progress>>,
}

/// Lists a send's progress until it is dropped.
struct Running<'a> {
    sends: &'a Sends,
    key: Key,
    reporter: Reporter,
}

impl Running<'_> {
    fn report(&self, done: &SendDone) {
        let (objects_done, objects_total) = (done.sent + done.failed, done.objects);
        let progress = Progress { stage: "sending".into(), objects_done, objects_total, ..Progress::default() };
        locked(&self.sends.running).insert(self.key.clone(), progress.clone());
        self.reporter.step(progress);
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        locked(&self.sends.running).remove(&self.key);
    }
}

impl Sends {
    pub fn new(site: Arc<Site>, devices: Arc<Devices>, registry: Arc<Registry>) -> Self {
        Self { site, devices, registry, running: Mutex::default() }
    }

    pub fn progress(&self, caller: &Caller, study: &str) -> Option<Progress> {
        locked(&self.running).get(&(caller.user.clone(), study.to_owned())).cloned()
    }

    fn begin(&self, key: Key, reporter: Reporter) -> Result<Running<'_>, SendError> {
        let mut running = locked(&self.running);
        if running.contains_key(&key) {
            return Err(SendError::AlreadyRunning);
        }
        if running.len() >= SENDS_MAX {
            return Err(SendError::Busy);
        }
        running.insert(key.clone(), Progress { stage: "opening".into(), ..Progress::default() });
        Ok(Running { sends: self, key, reporter })
    }

    /// Fetches the study if necessary. The node's operator acts for the device's site.
    pub async fn send(
        &self,
        access: &Access,
        caller: Caller,
        call: SendCall,
        reporter: Reporter,
    ) -> Result<SendDone, SendError> {
        validate(&call)?;
        let SendCall { study, device, patient, purpose, holder } = call;
        let device = self.registry.get(&caller, &device)?;
        let peer = crate::devices::peer(&self.devices, device.title.as_str())?;
        let caller = Caller { site: self.devices.site_of(&device, ""), ..caller };
        let running = self.begin((caller.user.clone(), study.clone()), reporter)?;

        let (access, typed) = (access.for_caller(&caller), self.site.identity.input.qualify(&caller, &patient));
        let context = RequestContext { patient, purpose, user: caller.user.clone(), holder };
        let proof = access.open_to_send(&study, &context).await.map_err(ExportError::from)?;
        // A PACS would keep a de-identified copy after it is closed.
        if proof.deidentified().is_some() {
            require_care(Purpose::Research).map_err(ExportError::from)?;
        }
        self.site.users.accounts.admit_study_export(&caller, proof.study_uid()).await.map_err(ExportError::from)?;
        let (about, sent) = (proof.concerning(), (access.clone(), proof.clone()));
        let (services, site) = (self.site.clone(), caller.site.clone());
        let (export, objects, withheld) = blocking(move || {
            let objects = access.objects(&proof, None, None)?;
            let withheld = withheld_reports(&access, &proof)?;
            Ok((Export::new(&services, access, proof, &site, Some(&typed), &objects)?, objects, withheld))
        })
        .await?;

        let rewriting = export.rewriting.clone().unwrap_or_default();
        let mut done = SendDone {
            device: device.title.to_string(),
            objects: objects.len() as u64,
            patient_id: rewriting.patient_id,
            issuer: rewriting.issuer,
            sharing_id: rewriting.sharing_id,
            ..SendDone::default()
        };
        count_withheld(&mut done, withheld);
        let (audit, destination) = (&self.site.users.audit, message!("to {} at {}", device.title, device.address()));
        let detail = message!("{destination}: {} objects", done.objects);
        audit.log_export(&caller, &about, detail).await.map_err(ExportError::from)?;
        let storer = Storer::new(peer, export.outgoing(objects), None);
        let storer = storer.preferring_jpeg_ls(self.devices.prefers_jpeg_ls(device.title.as_str()));
        let transferred = transfer(storer, &mut done, &running).await;
        if done.sent > 0 {
            sent.0.note_image_sent(&sent.1);
        }
        if done.sent < done.objects {
            let detail = message!("{destination}: incomplete, {} of {} objects were stored", done.sent, done.objects);
            audit.log_change(&caller, Action::Export, about, detail).await;
        }
        let (sent, objects) = (done.sent, done.objects);
        transferred.map(|()| done).map_err(|cause| SendError::Transfer { cause, sent, objects })
    }
}

fn validate(call: &SendCall) -> Result<(), SendError> {
    Uid::parse(&call.study).map_err(|error| DeviceError::invalid("study", error))?;
    let purpose: Purpose = call.purpose.parse().map_err(|error| DeviceError::invalid("purpose", error))?;
    Ok(require_care(purpose).map_err(ExportError::from)?)
}

/// Counts them as objects that failed, so that no client takes the study for sent in full.
fn count_withheld(done: &mut SendDone, reports: Vec<String>) {
    done.objects += reports.len() as u64;
    done.failed += reports.len() as u64;
    for sop_instance in reports.into_iter().take(FAILURES_LISTED_MAX) {
        done.failures.push(FailedObject { sop_instance, status: WITHHELD_STATUS.into(), comment: String::new() });
    }
}

async fn transfer(mut storer: Storer, done: &mut SendDone, running: &Running<'_>) -> Result<(), ScuError> {
    running.report(done);
    while let Some((object, status)) = storer.next().await.transpose()? {
        if status.is_success() || status.is_warning() {
            done.sent += 1;
            done.warnings += u64::from(status.is_warning());
        } else {
            done.failed += 1;
            let sop_instance = object.sop_instance().to_owned();
            let failure =
                FailedObject { sop_instance, status: format!("0x{:04X}", status.code), comment: status.comment };
            done.failures.extend((done.failures.len() < FAILURES_LISTED_MAX).then_some(failure));
        }
        running.report(done);
    }
    storer.release().await;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{SendDone, count_withheld};

    #[test]
    fn a_send_without_its_report_is_incomplete_and_says_why() {
        let mut done = SendDone { objects: 3, ..SendDone::default() };
        count_withheld(&mut done, vec!["1.2.4".into()]);
        assert_eq!((done.objects, done.failed), (4, 1));
        // The console knows this status.
        assert_eq!(done.failures[0].status, "withheld");
    }
}
