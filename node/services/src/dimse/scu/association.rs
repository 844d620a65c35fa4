//! Requests an association (PS3.8 section 7.1), and pairs its requests with their responses.

use std::io::ErrorKind;
use std::net::IpAddr;
use std::time::Duration;

use dicom_ul::pdu::{
    AbortRQSource, AssociationAC, AssociationRQ, Pdu, PresentationContextProposed, PresentationContextResultReason,
    RequestorRoles, UserVariableItem,
};
use tessera_base::config::address::Endpoint;
use tessera_dicom::dimse::{Arrival, Command, Context, Message};
use tessera_dicom::identifiers::Uid;
use tessera_dicom::part10::{IMPLEMENTATION_CLASS_UID, IMPLEMENTATION_VERSION};
use tessera_dicom::syntax::IMPLICIT_LITTLE;
use tessera_site::message;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::rustls::pki_types::ServerName;

use super::{Peer, ScuError, Status};
use crate::dimse::wire::{PDU_BYTES_ADVERTISED, Received, Wire, WireError};

/// Context IDs are the odd numbers below 256.
pub const CONTEXTS_MAX: usize = 128;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const ASSOCIATE_TIMEOUT: Duration = Duration::from_secs(30);
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);
const APPLICATION_CONTEXT: &str = "1.2.840.10008.3.1.1.1";

/// A presentation context to propose.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposal {
    pub class: String,
    pub syntaxes: Vec<String>,
    is_provided_here: bool,
}

impl Proposal {
    pub fn new(class: &str, syntaxes: &[&str]) -> Self {
        let syntaxes = syntaxes.iter().map(|syntax| (*syntax).to_owned()).collect();
        Self { class: class.to_owned(), syntaxes, is_provided_here: false }
    }

    /// With the one transfer syntax that every device supports.
    pub fn plain(class: &str) -> Self {
        Self::new(class, &[IMPLICIT_LITTLE])
    }

    /// This node takes the SCP role (PS3.7 D.3.3.4).
    pub fn provided_here(self) -> Self {
        Self { is_provided_here: true, ..self }
    }
}

pub struct Association {
    pub peer: Peer,
    pub address: IpAddr,
    pub wire: Wire,
    /// The accepted ones.
    pub contexts: Vec<Context>,
    last_message_id: u16,
}

impl Association {
    /// Proposes at most [`CONTEXTS_MAX`] contexts.
    pub async fn open(peer: &Peer, proposals: &[Proposal]) -> Result<Self, ScuError> {
        let (wire, address) = connect(peer).await?;
        let mut this = Self { peer: peer.clone(), address, wire, contexts: Vec::new(), last_message_id: 0 };
        let request = association_request(peer, proposals);
        let answer = async {
            this.wire.send(&Pdu::AssociationRQ(request.clone())).await?;
            this.wire.next(ASSOCIATE_TIMEOUT).await
        };
        match answer.await {
            Ok(Arrival::Control(Pdu::AssociationAC(answer))) => {
                this.wire.associated(&answer.user_variables);
                this.contexts = accepted(&request, &answer);
                Ok(this)
            }
            Ok(Arrival::Control(Pdu::AssociationRJ(rejection))) => Err(ScuError::rejected(peer, &rejection)),
            Ok(Arrival::Control(pdu)) => Err(this.unexpected(&pdu)),
            Ok(Arrival::Fragment(_)) => Err(this.interrupted("it sent data before accepting the association")),
            // In TLS 1.3 a server refuses the client's certificate only after the handshake.
            Err(WireError::Io(error)) if peer.tls.is_some() && error.kind() == ErrorKind::InvalidData => {
                Err(ScuError::Tls { title: peer.called.clone(), cause: error.to_string() })
            }
            Err(error) => Err(this.interrupted(
                message!("no answer to the association request ({error}); the port may expect TLS or another protocol")
                    .carried(),
            )),
        }
    }

    /// The first accepted context of a SOP class. `service` names it for people.
    pub fn context_for(&self, class: &str, service: &'static str) -> Result<u8, ScuError> {
        let context = self.contexts.iter().find(|context| context.abstract_syntax.as_str() == class);
        context.map(|it| it.id).ok_or_else(|| ScuError::NotSupported { title: self.peer.called.clone(), service })
    }

    /// A request with a new message ID.
    pub fn request(&mut self, field: u16, class: &str) -> Command {
        self.last_message_id = self.last_message_id.wrapping_add(1).max(1);
        Command::request(field, self.last_message_id, class)
    }

    pub async fn send(&mut self, context: u8, command: &Command, data_set: &[u8]) -> Result<(), ScuError> {
        self.wire.send_message(context, command, data_set).await.map_err(|error| self.interrupted(error))
    }

    /// The next message, which must answer `request`.
    pub async fn response(&mut self, request: &Command) -> Result<Message, ScuError> {
        match self.wire.receive(self.peer.response_timeout).await {
            Ok(Received::Message(message)) => self.check_answers(&message.command, request).map(|()| message),
            Ok(Received::Control(pdu)) => Err(self.unexpected(&pdu)),
            Err(error) => Err(self.interrupted(error)),
        }
    }

    pub fn check_answers(&self, response: &Command, request: &Command) -> Result<(), ScuError> {
        match response.is_response() && response.message_id == request.message_id {
            true => Ok(()),
            false => Err(self.interrupted("it sent a message that does not answer the request")),
        }
    }

    /// Performs one operation that has one response, and releases the association.
    pub async fn call_once(mut self, context: u8, request: &Command, data_set: &[u8]) -> Result<Status, ScuError> {
        self.send(context, request, data_set).await?;
        let status = Status::of(&self.response(request).await?.command);
        self.release().await;
        Ok(status)
    }

    /// Every operation has been answered by now, so a failure changes nothing.
    pub async fn release(mut self) {
        let released = async {
            self.wire.send(&Pdu::ReleaseRQ).await?;
            self.wire.next(RELEASE_TIMEOUT).await?;
            self.wire.close().await;
            Ok::<_, WireError>(())
        };
        if !matches!(timeout(RELEASE_TIMEOUT, released).await, Ok(Ok(()))) {
            tracing::debug!(called = %self.peer.called, "a device did not confirm the release");
        }
    }

    /// Makes the device discard a partly sent object.
    pub async fn abort(mut self) {
        let abort = Pdu::AbortRQ { source: AbortRQSource::ServiceUser };
        // Closing the connection has the same effect.
        let _ = timeout(RELEASE_TIMEOUT, self.wire.send(&abort)).await;
    }

    pub fn interrupted(&self, cause: impl ToString) -> ScuError {
        ScuError::Interrupted { title: self.peer.called.clone(), cause: cause.to_string() }
    }

    pub fn unexpected(&self, pdu: &Pdu) -> ScuError {
        self.interrupted(if matches!(pdu, Pdu::AbortRQ { .. }) { "it aborted" } else { "it sent an unexpected PDU" })
    }
}

async fn connect(peer: &Peer) -> Result<(Wire, IpAddr), ScuError> {
    let address = Endpoint { host: peer.host.clone(), port: peer.port }.to_string();
    let unreachable = |cause| ScuError::Unreachable { title: peer.called.clone(), address: address.clone(), cause };
    let timed_out = |_| unreachable(message!("no answer within {CONNECT_TIMEOUT:?}").carried());
    let stream = timeout(CONNECT_TIMEOUT, TcpStream::connect((peer.host.as_str(), peer.port))).await;
    let stream = stream.map_err(timed_out)?.map_err(|error| unreachable(error.to_string()))?;
    let ip = stream.peer_addr().map_err(|error| unreachable(error.to_string()))?.ip().to_canonical();
    let Some(connector) = &peer.tls else {
        return Ok((Wire::new(stream).map_err(|error| unreachable(error.to_string()))?, ip));
    };
    let failed = |cause| ScuError::Tls { title: peer.called.clone(), cause };
    let name = ServerName::try_from(peer.host.clone()).map_err(|error| failed(error.to_string()))?;
    let wire = timeout(CONNECT_TIMEOUT, Wire::connect_tls(stream, connector, name)).await;
    Ok((
        wire.map_err(timed_out)?.map_err(|error| failed(tessera_base::tls::failure(&error, "--tls-ca").carried()))?,
        ip,
    ))
}

fn association_request(peer: &Peer, proposals: &[Proposal]) -> AssociationRQ {
    let mut user_variables = vec![
        UserVariableItem::MaxLength(PDU_BYTES_ADVERTISED),
        UserVariableItem::ImplementationClassUID(IMPLEMENTATION_CLASS_UID.into()),
    ];
    let mut presentation_contexts = Vec::new();
    for (id, proposal) in (1..=u8::MAX).step_by(2).zip(proposals) {
        let Proposal { class, syntaxes, is_provided_here } = proposal.clone();
        let role =
            UserVariableItem::ScuScpRoleSelectionSubItem(class.clone(), RequestorRoles { scu: false, scp: true });
        if is_provided_here && !user_variables.contains(&role) {
            user_variables.push(role);
        }
        let proposed = PresentationContextProposed { id, abstract_syntax: class, transfer_syntaxes: syntaxes };
        presentation_contexts.push(proposed);
    }
    user_variables.push(UserVariableItem::ImplementationVersionName(IMPLEMENTATION_VERSION.into()));
    AssociationRQ {
        protocol_version: 1,
        calling_ae_title: peer.calling.as_str().to_owned(),
        called_ae_title: peer.called.as_str().to_owned(),
        application_context_name: APPLICATION_CONTEXT.into(),
        presentation_contexts,
        user_variables,
    }
}

/// A context counts only if it was accepted with a transfer syntax that was proposed for it.
fn accepted(request: &AssociationRQ, answer: &AssociationAC) -> Vec<Context> {
    let context = |proposed: &PresentationContextProposed| {
        let result = answer.presentation_contexts.iter().find(|result| result.id == proposed.id)?;
        let transfer_syntax = Uid::from_value(result.transfer_syntax.as_bytes()).ok()?;
        let is_accepted = result.reason == PresentationContextResultReason::Acceptance
            && proposed.transfer_syntaxes.iter().any(|syntax| syntax == transfer_syntax.as_str());
        let abstract_syntax = Uid::parse(&proposed.abstract_syntax).ok()?;
        is_accepted.then_some(Context { id: proposed.id, abstract_syntax, transfer_syntax })
    };
    request.presentation_contexts.iter().filter_map(context).collect()
}
