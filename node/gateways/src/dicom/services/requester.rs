//! The device behind a request, and the studies that it may be shown.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tessera_api::devices::Service;
use tessera_archive::access::Access;
use tessera_dicom::charset::CharacterSets;
use tessera_dicom::dimse::status;
use tessera_dicom::sink::Sender;
use tessera_policy::Role;
use tessera_services::Node;
use tessera_site::features::accounts::Work;
use tessera_site::features::audit::Concerning;
use tessera_site::features::disclosure::Holding;
use tessera_site::{Caller, SiteError};

use super::exchange::Outcome;
use super::keys::PatientKeys;

pub(super) struct Requester {
    pub node: Arc<Node>,
    pub sender: Sender,
    /// The device as the audit trail names it, confined to its site.
    pub caller: Caller,
    pub access: Arc<Access>,
    /// The sets in which the operator says that the device writes.
    pub character_sets: Option<CharacterSets>,
    service: Service,
}

fn not_authorised() -> Outcome {
    Outcome::new(status::NOT_AUTHORISED, "this AE may not use this service; see tessera ae list")
}

impl Requester {
    pub fn identify(node: &Arc<Node>, sender: &Sender, service: Service) -> Result<Arc<Self>, Outcome> {
        let devices = node.archive.devices();
        let device = devices.identify(sender.calling_ae.as_str(), sender.address);
        let device = device.filter(|device| device.allows(service)).ok_or_else(not_authorised)?;
        let (site, name) = (devices.site_of(&device, sender.called_ae.as_str()), format!("AE {}", device.title));
        let caller = Caller { is_confined: true, ..Caller::operator(site, &name, Role::Service) };
        Ok(Arc::new(Self {
            node: node.clone(),
            sender: sender.clone(),
            access: node.access.for_device(&caller),
            caller,
            character_sets: device.character_set.as_deref().and_then(|sets| CharacterSets::parse(sets).ok()),
            service,
        }))
    }

    /// Refuses what must wait in restricted mode.
    pub fn admit(&self) -> Result<(), Outcome> {
        let (work, status) = match self.service {
            Service::Worklist | Service::Commit => (Work::Ingest, status::UNABLE_TO_PROCESS),
            Service::Find => (Work::Other, status::OUT_OF_RESOURCES),
            _ => (Work::Other, status::CANNOT_PERFORM_SUB_OPERATIONS),
        };
        let admitted = self.node.site.users.accounts.admit(Some(&self.caller), work);
        admitted.map_err(|_| Outcome::new(status, "restricted mode after a restore; needs the core or the operator"))
    }

    /// Fails once the device has been removed or has lost the permission.
    pub fn recheck(&self) -> Result<(), Outcome> {
        let device = self.node.archive.devices().identify(self.sender.calling_ae.as_str(), self.sender.address);
        if device.is_some_and(|device| device.allows(self.service)) { Ok(()) } else { Err(not_authorised()) }
    }

    /// Audits a request for a study that the device does not get.
    pub fn record_withheld(&self, study: &str) {
        self.access.record_refusal(Concerning::uid(study), "the study is not available to this device");
    }

    /// The issuers that a patient ID without one can mean: the site's own, and those of its HL7 senders.
    pub fn issuers(&self) -> BTreeSet<&str> {
        let (config, site) = (&self.node.config, &self.caller.site);
        let own = config.site.iter().filter(|it| it.id == *site).map(|it| it.issuer.as_str());
        let senders = config.hl7.iter().flat_map(|hl7| &hl7.sender);
        let senders = senders.filter(|sender| sender.site.as_ref().is_none_or(|it| it == site));
        own.chain(senders.filter_map(|sender| sender.issuer.as_deref())).collect()
    }

    /// Blocks for the disk.
    pub fn holding(&self, study: &str) -> Result<Holding, SiteError> {
        let site = &self.node.site;
        site.disclosure.copies.holding(&site.identity.input, &self.caller, study)
    }

    /// The UIDs of the selected patients' working copies, each with its local issuer. Blocks for the disk.
    pub fn copies_of(&self, patient: &PatientKeys) -> Result<BTreeMap<String, String>, SiteError> {
        let (site, mut issuers, [id, issuer]) = (&self.node.site, self.issuers(), patient.exact());
        issuers.extend(issuer);
        let (exact, is_selected) = (id.map(|id| (id, &issuers)), |id: &str, issuer: &str| patient.matches(id, issuer));
        site.disclosure.copies.shown_to_device(&site.identity.input, &self.caller, exact, is_selected)
    }
}
