//! The DIMSE services that need a registered device: query, retrieve, modality worklist and storage commitment.
//!
//! A device is identified again for each request and while it is answered, so removing it takes effect at once.

mod commitment;
mod exchange;
mod find;
mod keys;
mod plan;
mod requester;
mod retrieve;
mod rows;
mod worklist;

use std::net::IpAddr;
use std::sync::Arc;

use dicom_dictionary_std::uids;
use tessera_base::internal::spawn_blocking;
use tessera_policy::Role;
use tessera_site::features::audit::Concerning;
use tessera_site::{Caller, message};

use self::commitment::Commitments;
pub use self::commitment::Transaction;
use self::exchange::{End, Outcome};
pub use self::exchange::{Exchange, ExchangeError};
use tessera_api::devices::Service;
use tessera_archive::devices::Device;
use tessera_dicom::dimse::{commitment as push_model, field, identifier, status};
use tessera_services::Node;

use self::keys::Model;
use self::requester::Requester;

/// The permission that a SOP class needs, unless it is for storage or verification.
pub fn service_of(sop_class: &str) -> Option<Service> {
    describe(sop_class).map(|(service, _)| service)
}

fn describe(sop_class: &str) -> Option<(Service, Model)> {
    Some(match sop_class {
        uids::PATIENT_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_FIND => (Service::Find, Model::PatientRoot),
        uids::PATIENT_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_MOVE => (Service::Move, Model::PatientRoot),
        uids::PATIENT_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_GET => (Service::Get, Model::PatientRoot),
        uids::STUDY_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_FIND => (Service::Find, Model::StudyRoot),
        uids::STUDY_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_MOVE => (Service::Move, Model::StudyRoot),
        uids::STUDY_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_GET => (Service::Get, Model::StudyRoot),
        uids::MODALITY_WORKLIST_INFORMATION_MODEL_FIND => (Service::Worklist, Model::StudyRoot),
        push_model::SOP_CLASS => (Service::Commit, Model::StudyRoot),
        _ => return None,
    })
}

pub struct Services {
    node: Arc<Node>,
    commitments: Arc<Commitments>,
}

impl Services {
    /// Also starts delivering the commitment reports that an earlier run left.
    pub fn start(node: &Arc<Node>) -> anyhow::Result<Arc<Self>> {
        let commitments = Commitments::new(node.clone());
        node.site.supervisor.spawn("storage commitment", &commitments, Commitments::deliver);
        Ok(Arc::new(Self { node: node.clone(), commitments }))
    }

    /// The registered device with this title at this address.
    pub fn device(&self, title: &str, address: IpAddr) -> Option<Arc<Device>> {
        self.node.archive.devices().identify(title, address)
    }

    /// Audits that a device may not use the service that it asked for. It has named no patient yet.
    pub fn record_forbidden(&self, title: &str, address: IpAddr, called: &str) {
        // Anybody can make up titles, so only a registered one is recorded.
        let (site, name) = match self.device(title, address) {
            Some(device) => (self.node.archive.devices().site_of(&device, called), format!("AE {}", device.title)),
            None => (self.node.config.site_for(called).id.clone(), String::new()),
        };
        let reason = message!("auth.forbidden: DICOM service from {address}");
        self.node.site.users.audit.log_refusal(
            &Caller::operator(site, &name, Role::Service),
            &Concerning::Nobody,
            &reason,
        );
    }

    /// Answers one request, up to its final response. Returns the commitment whose report is now due, if it was one.
    pub async fn answer(
        &self,
        exchange: &mut Exchange<'_>,
        data_set: Vec<u8>,
    ) -> Result<Option<Transaction>, ExchangeError> {
        let mut transaction = None;
        let outcome = match self.perform(exchange, data_set, &mut transaction).await {
            Ok(outcome) | Err(End::Final(outcome)) => outcome,
            Err(End::Broken(error)) => return Err(error),
        };
        if !matches!(outcome.status, status::SUCCESS | status::CANCEL) {
            let (calling, status) = (&exchange.sender.calling_ae, format!("0x{:04X}", outcome.status));
            tracing::warn!(%calling, status, comment = outcome.comment, "DICOM request not fulfilled");
        }
        exchange.finish(outcome).await?;
        Ok(transaction)
    }

    async fn perform(
        &self,
        exchange: &mut Exchange<'_>,
        data_set: Vec<u8>,
        transaction: &mut Option<Transaction>,
    ) -> Result<Outcome, End> {
        // The negotiated class decides, since the command's is only the peer's claim.
        let (service, model) = match (describe(exchange.context.abstract_syntax.as_str()), exchange.request.field) {
            (Some(found @ (Service::Find | Service::Worklist, _)), field::C_FIND)
            | (Some(found @ (Service::Move, _)), field::C_MOVE)
            | (Some(found @ (Service::Get, _)), field::C_GET)
            | (Some(found @ (Service::Commit, _)), field::N_ACTION) => found,
            _ => return Ok(Outcome::new(status::UNRECOGNISED_OPERATION, "this SOP class has no such operation")),
        };
        let sender = exchange.sender;
        let requester = Requester::identify(&self.node, sender, service).inspect_err(|_| {
            self.record_forbidden(sender.calling_ae.as_str(), sender.address, sender.called_ae.as_str())
        })?;
        requester.admit()?;
        let (syntax, sets) = (exchange.context.transfer_syntax.clone(), requester.character_sets.clone());
        let decoded = spawn_blocking(move || identifier::decode_as(&data_set, &syntax, sets)).await?;
        let invalid = if service == Service::Commit { status::INVALID_ARGUMENT } else { status::INVALID_IDENTIFIER };
        let request = decoded.map_err(|error| Outcome::new(invalid, error))?;
        match service {
            Service::Find => find::answer(exchange, requester, model, request).await,
            Service::Worklist => worklist::answer(exchange, requester, request).await,
            Service::Commit => {
                *transaction = Some(self.commitments.accept(&exchange.request, &requester, &request).await?);
                Ok(Outcome::success())
            }
            _ => retrieve::answer(exchange, requester, model, request).await,
        }
    }
}
