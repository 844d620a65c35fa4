//! One association from its first to its last byte.
//!
//! A finished object goes to the sink. While the sink works, as many further messages are read as the peer was granted,
//! which is usually none. Any other request is answered to its end before the next is read.
//!
//! Invariants: (1) success is sent only after the sink said so; (2) at most `window` objects are with the sink, and
//! one is being read; (3) an object given to the sink is waited for even when the peer has gone.

use std::net::SocketAddr;
use std::sync::Arc;

use dicom_ul::pdu::{AbortRQServiceProviderReason, AbortRQSource, Pdu};
use futures::StreamExt;
use futures::future::{BoxFuture, FutureExt};
use futures::stream::FuturesUnordered;
use tessera_base::connections::{Full, Place};
use tessera_dicom::dimse::{Arrival, Command, Context, Fragment, FramingError, Message, field};
use tessera_dicom::sink::{Sender, StoreOutcome};
use tessera_dicom::status::Outcome;
use tessera_services::dimse::wire::{Wire, WireError};
use tokio::net::TcpStream;

use super::Receiver;
use super::negotiate::{self, Agreement};
use super::object::{Body, UNKNOWN_OPERATION};
use super::reports::Reports;
use crate::dicom::services::{Exchange, ExchangeError, Services, service_of};

/// Room for the first object of an association, in bytes; later ones take the size of the one before.
const FIRST_OBJECT_BYTES: usize = 1 << 20;

/// How an association ended otherwise than by release.
#[derive(Debug, thiserror::Error)]
pub enum SessionError {
    #[error(transparent)]
    Wire(#[from] WireError),
    /// The ARTIM timer ran out (PS3.8 section 9.1.5).
    #[error("timed out waiting for an association request")]
    NoRequest,
    #[error("the association was rejected")]
    Refused,
    #[error("the device is registered with TLS, and must call the port of [dicom] tls_listen")]
    NeedsTls,
    #[error(transparent)]
    Exchange(ExchangeError),
    #[error("the association was rejected temporarily: {0}")]
    Full(Full),
    #[error("the peer aborted the association")]
    Aborted,
    #[error("protocol violation by the peer: {0}")]
    Protocol(&'static str),
    #[error("this node is shutting down")]
    Stopped,
}

impl From<FramingError> for SessionError {
    fn from(error: FramingError) -> Self {
        Self::Wire(error.into())
    }
}

impl From<ExchangeError> for SessionError {
    fn from(error: ExchangeError) -> Self {
        match error {
            ExchangeError::Wire(error) => Self::Wire(error),
            ExchangeError::Aborted => Self::Aborted,
            error => Self::Exchange(error),
        }
    }
}

impl SessionError {
    /// What the peer is told, where it still listens.
    fn abort(&self) -> Option<AbortRQSource> {
        use AbortRQServiceProviderReason::*;
        match self {
            Self::Wire(WireError::Framing(_)) => Some(AbortRQSource::ServiceProvider(InvalidPduParameter)),
            Self::Wire(WireError::Silent) => Some(AbortRQSource::ServiceProvider(ReasonNotSpecified)),
            Self::Protocol(_) => Some(AbortRQSource::ServiceProvider(UnexpectedPdu)),
            Self::Stopped | Self::Exchange(_) => Some(AbortRQSource::ServiceUser),
            // Whoever did not ask is told nothing (PS3.8 table 9-10, state 2).
            Self::Wire(_) | Self::NoRequest | Self::Refused | Self::NeedsTls | Self::Full(_) | Self::Aborted => None,
        }
    }
}

/// Serves one connection to its end. `waiting` is its place among those that have not asked for an association yet.
pub async fn run(stream: TcpStream, peer: SocketAddr, receiver: Arc<Receiver>, waiting: Place) {
    let mut wire = match connect(stream, &receiver).await {
        Ok(wire) => wire,
        Err(error) => return tracing::info!(%peer, %error, "failed to set up a DICOM connection"),
    };
    let agreed = tokio::select! {
        agreed = establish(&mut wire, peer, &receiver) => agreed,
        () = receiver.stop.cancelled() => Err(SessionError::Stopped),
    };
    drop(waiting);
    let (mut session, ended) = match agreed {
        Ok((agreement, _place)) => {
            let mut session = Session::new(wire, agreement, peer, &receiver);
            let ended = session.serve().await;
            session.settle().await;
            (session, ended)
        }
        Err(error) => {
            match &error {
                SessionError::Full(full) => receiver.turned_away.tell(peer, full),
                error => tracing::info!(%peer, %error, "DICOM association not established"),
            }
            return end(&mut wire, &error).await;
        }
    };
    let Counts { stored, refused, bytes } = session.counts;
    let calling = &session.sender.calling_ae;
    match ended {
        Ok(()) => tracing::info!(%peer, %calling, stored, refused, bytes, "DICOM association released"),
        Err(error) => {
            tracing::warn!(%peer, %calling, stored, refused, bytes, %error, "DICOM association ended");
            end(&mut session.wire, &error).await;
        }
    }
}

async fn connect(stream: TcpStream, receiver: &Receiver) -> std::io::Result<Wire> {
    let Some(acceptor) = &receiver.config.tls else { return Wire::new(stream) };
    tokio::select! {
        wire = tokio::time::timeout(receiver.config.request_patience, Wire::accept_tls(stream, acceptor)) => wire?,
        () = receiver.stop.cancelled() => Err(std::io::ErrorKind::Interrupted.into()),
    }
}

async fn end(wire: &mut Wire, error: &SessionError) {
    if let Some(source) = error.abort() {
        // The association is over whether the peer hears it or not.
        let _ = wire.send(&Pdu::AbortRQ { source }).await;
    }
    wire.close().await;
}

/// A place is taken for what asked for one and is agreed, never for a connection alone.
async fn establish(wire: &mut Wire, peer: SocketAddr, receiver: &Receiver) -> Result<(Agreement, Place), SessionError> {
    let request = match wire.next(receiver.config.request_patience).await {
        Ok(Arrival::Control(Pdu::AssociationRQ(request))) => request,
        Ok(_) => return Err(SessionError::Protocol("the first PDU is not an association request")),
        Err(WireError::Silent) => return Err(SessionError::NoRequest),
        Err(error) => return Err(error.into()),
    };
    let (config, peer_items) = (&receiver.config, request.user_variables.clone());
    let (title, address) = (request.calling_ae_title.trim_matches([' ', '\0']), peer.ip().to_canonical());
    let device = config.services.as_ref().and_then(|services| services.device(title, address));
    let agreed = match device {
        Some(device) if device.tls.is_some() && config.tls.is_none() => {
            Err((negotiate::needs_tls(), SessionError::NeedsTls))
        }
        device => {
            let allowed = device.map(|device| device.allow.clone()).unwrap_or_default();
            let proposed = request.presentation_contexts.iter();
            let proposed =
                Vec::from_iter(proposed.filter_map(|it| service_of(it.abstract_syntax.trim_end_matches('\0'))));
            let is_forbidden = !proposed.is_empty() && !proposed.iter().any(|it| allowed.contains(it));
            if let Some(services) = config.services.as_ref().filter(|_| is_forbidden) {
                services.record_forbidden(title, address, request.called_ae_title.trim_matches([' ', '\0']));
            }
            negotiate::agree(request, &config.called_ae_titles, &allowed).map_err(|it| (it, SessionError::Refused))
        }
    };
    let agreed = agreed.and_then(|agreement| {
        let place = receiver.places.take(peer.ip());
        place.map(|place| (agreement, place)).map_err(|full| (negotiate::full(), SessionError::Full(full)))
    });
    match agreed {
        Ok((agreement, place)) => {
            wire.send(&Pdu::AssociationAC(agreement.reply.clone())).await?;
            wire.associated(&peer_items);
            Ok((agreement, place))
        }
        Err((rejection, error)) => {
            wire.send(&Pdu::AssociationRJ(rejection)).await?;
            Err(error)
        }
    }
}

/// A request outside the services whose data set is arriving.
struct DataSet {
    context: u8,
    request: Command,
    body: Body,
}

/// An object that the sink has answered for.
struct Done {
    context: u8,
    request: Command,
    outcome: StoreOutcome,
}

#[derive(Debug, Default, Clone, Copy)]
struct Counts {
    stored: u64,
    refused: u64,
    bytes: u64,
}

struct Session<'a> {
    wire: Wire,
    receiver: &'a Receiver,
    sender: Sender,
    agreement: Agreement,
    data_set: Option<Box<DataSet>>,
    in_flight: FuturesUnordered<BoxFuture<'a, Done>>,
    reports: Reports,
    last_object_bytes: usize,
    counts: Counts,
}

impl<'a> Session<'a> {
    fn new(wire: Wire, agreement: Agreement, peer: SocketAddr, receiver: &'a Receiver) -> Self {
        let (calling_ae, called_ae) = (agreement.calling_ae.clone(), agreement.called_ae.clone());
        Self {
            wire,
            receiver,
            sender: Sender { calling_ae, called_ae, address: peer.ip().to_canonical() },
            agreement,
            data_set: None,
            in_flight: FuturesUnordered::new(),
            reports: Reports::default(),
            last_object_bytes: FIRST_OBJECT_BYTES,
            counts: Counts::default(),
        }
    }

    /// Until the peer releases, or something ends the association.
    async fn serve(&mut self) -> Result<(), SessionError> {
        let Receiver { config, stop, .. } = self.receiver;
        loop {
            let may_read = self.in_flight.len() < self.agreement.window.into();
            if may_read && let Some(arrival) = self.wire.inbox().next()? {
                match arrival {
                    Arrival::Fragment(fragment) => self.fragment(fragment).await?,
                    Arrival::Control(Pdu::ReleaseRQ) => return self.release().await,
                    Arrival::Control(Pdu::AbortRQ { .. }) => return Err(SessionError::Aborted),
                    Arrival::Control(_) => return Err(SessionError::Protocol("unexpected PDU")),
                }
                continue;
            }
            let is_idle = self.data_set.is_none() && self.wire.assembler().is_idle();
            let timeout = if is_idle { config.idle_patience } else { config.message_patience };
            tokio::select! {
                biased;
                Some(done) = self.in_flight.next(), if !self.in_flight.is_empty() => self.answer(done).await?,
                () = stop.cancelled(), if self.in_flight.is_empty() => return Err(SessionError::Stopped),
                filled = self.wire.fill(timeout), if may_read => filled?,
                () = self.reports.due(), if is_idle && may_read => self.reports.send_next(&mut self.wire).await?,
            }
        }
    }

    async fn release(&mut self) -> Result<(), SessionError> {
        while let Some(done) = self.in_flight.next().await {
            self.answer(done).await?;
        }
        self.wire.send(&Pdu::ReleaseRP).await?;
        self.wire.close().await;
        Ok(())
    }

    /// Invariant 3: waits for what the sink still works on, after the association.
    async fn settle(&mut self) {
        while self.in_flight.next().await.is_some() {}
    }

    async fn answer(&mut self, done: Done) -> Result<(), SessionError> {
        let Done { context, request, outcome } = done;
        self.respond(context, &request, outcome.outcome(), outcome.reason()).await
    }

    async fn respond(
        &mut self,
        context: u8,
        request: &Command,
        outcome: Outcome,
        reason: &str,
    ) -> Result<(), SessionError> {
        let mut response = request.response(outcome.dimse());
        if outcome.dimse() != 0 {
            self.counts.refused += 1;
            tracing::warn!(calling = %self.sender.calling_ae, ?outcome, reason, "object not stored");
            reason.clone_into(&mut response.comment);
        } else if request.field == field::C_STORE {
            self.counts.stored += 1;
        }
        Ok(self.wire.send_command(context, &response).await?)
    }

    async fn fragment(&mut self, fragment: Fragment) -> Result<(), SessionError> {
        if let Some(mut data_set) = self.data_set.take() {
            if fragment.is_command || fragment.context != data_set.context {
                return Err(FramingError::Interleaved.into());
            }
            self.counts.bytes += fragment.bytes.len() as u64;
            data_set.body = data_set.body.append(&*self.receiver.sink, fragment.bytes).await;
            if fragment.is_last {
                return self.finish(*data_set).await;
            }
            self.data_set = Some(data_set);
            return Ok(());
        }
        let context = self.agreement.contexts.iter().find(|context| context.id == fragment.context).cloned();
        let context = context.ok_or(SessionError::Protocol("the presentation context was not negotiated"))?;
        let services = self.receiver.config.services.as_deref();
        let services = services.filter(|_| service_of(context.abstract_syntax.as_str()).is_some());
        if let Some(message) = self.wire.assembler().push(fragment)? {
            return self.message(message, context, services).await;
        }
        if let Some((_, request)) = self.wire.assembler().take_command(|_, it| services.is_none() && !it.is_response())
        {
            let body = Body::new(&request, &context, &self.sender, self.last_object_bytes);
            self.data_set = Some(Box::new(DataSet { context: context.id, request, body }));
        }
        Ok(())
    }

    /// Handles a message that is not an object. `services` is set if its context is for one of them.
    async fn message(
        &mut self,
        message: Message,
        context: Context,
        services: Option<&Services>,
    ) -> Result<(), SessionError> {
        let command = &message.command;
        let (outcome, reason) = match (command.field, services) {
            (code, _) if code == field::N_EVENT_REPORT | field::RESPONSE => {
                self.reports.answered(command);
                return Ok(());
            }
            _ if command.is_response() => return Err(SessionError::Protocol("a response without a request")),
            // Its request has been answered meanwhile.
            (field::C_CANCEL, _) => return Ok(()),
            (field::C_ECHO, _) => (Outcome::Success, ""),
            (_, Some(services)) => return self.service(services, message, context).await,
            (field::C_STORE, None) => (Outcome::NotUnderstood, "the message has no data set"),
            (_, None) => (Outcome::UnknownOperation, UNKNOWN_OPERATION),
        };
        self.respond(context.id, command, outcome, reason).await
    }

    async fn service(&mut self, services: &Services, message: Message, context: Context) -> Result<(), SessionError> {
        let (class, mut report_response) = (context.abstract_syntax.as_str(), None);
        let mut exchange = Exchange {
            wire: &mut self.wire,
            sender: &self.sender,
            storage_contexts: &self.agreement.storage_contexts,
            combines_date_and_time: self.agreement.combined_matching.iter().any(|combined| combined == class),
            context: context.clone(),
            request: message.command,
            is_cancelled: false,
            report_response: &mut report_response,
        };
        let transaction = tokio::select! {
            answered = services.answer(&mut exchange, message.data_set) => answered?,
            () = self.receiver.stop.cancelled() => return Err(SessionError::Stopped),
        };
        if let Some(response) = report_response {
            self.reports.answered(&response);
        }
        if let Some(transaction) = transaction {
            self.reports.add(context, transaction);
        }
        Ok(())
    }

    /// The data set is complete: hands it to the sink, or answers at once.
    async fn finish(&mut self, data_set: DataSet) -> Result<(), SessionError> {
        let DataSet { context, request, body } = data_set;
        let stored = match body {
            Body::Buffered { incoming, bytes } => {
                // The next one is rarely of just the same size, and growing would copy it.
                self.last_object_bytes = bytes.len() + bytes.len() / 16;
                self.receiver.sink.store(incoming, bytes.freeze())
            }
            Body::Large(object) => object.finish(),
            Body::Dropped { outcome, reason } => return self.respond(context, &request, outcome, &reason).await,
        };
        self.in_flight.push(stored.map(move |outcome| Done { context, request, outcome }).boxed());
        Ok(())
    }
}
