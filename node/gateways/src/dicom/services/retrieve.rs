//! C-MOVE and C-GET (PS3.4 sections C.4.2 and C.4.3): the sub-operations, their counts and the final status.

use std::sync::Arc;
use std::time::Duration;

use dicom_dictionary_std::tags;
use dicom_object::InMemDicomObject;
use tessera_dicom::dimse::identifier::{self, Identifier, TextEncoding};
use tessera_dicom::dimse::{Command, Context, SubOperations, field, status};
use tessera_dicom::syntax::JPEG_LS_LOSSLESS;
use tessera_services::dimse::scu::{self, Chunks, Originator, Outgoing, Peer, Storer};

use super::exchange::{End, Exchange, ExchangeError, Outcome};
use super::keys::Model;
use super::plan::{Plan, Selection};
use super::requester::Requester;

/// How often a requester hears that its objects are still being gathered, as from a harvested PACS.
const PENDING_INTERVAL: Duration = Duration::from_secs(10);

pub(super) async fn answer(
    exchange: &mut Exchange<'_>,
    requester: Arc<Requester>,
    model: Model,
    request: Identifier,
) -> Result<Outcome, End> {
    let selection = Selection::of(&request.data, model)?;
    let is_move = exchange.request.field == field::C_MOVE;
    let peer = is_move.then(|| destination(&requester, &exchange.request.move_destination)).transpose()?;
    let title = peer.as_ref().map(|peer| peer.called.to_string());
    let mut planning = std::pin::pin!(selection.plan(requester.clone(), title));
    let Plan { objects, omission } = loop {
        if let Ok(plan) = exchange.unless_cancelled(tokio::time::timeout(PENDING_INTERVAL, &mut planning)).await? {
            break plan?;
        }
        exchange.queue_progress(None);
        exchange.wire.flush().await?;
    };
    let mut tally = Tally { objects: &objects, done: 0, failed: Vec::new(), warnings: 0, problem: omission };
    let ended = match peer {
        Some(peer) => move_to(exchange, &requester, peer, &mut tally).await,
        None => get(exchange, &requester, &mut tally).await,
    };
    match ended {
        Ok(()) => tally.outcome(&exchange.context, false),
        Err(End::Final(outcome)) if outcome.status == status::CANCEL => tally.outcome(&exchange.context, true),
        Err(End::Final(outcome)) => {
            tally.fail_the_rest(outcome.comment);
            tally.outcome(&exchange.context, false)
        }
        Err(broken) => Err(broken),
    }
}

/// A registered device of the requester's own site.
fn destination(requester: &Requester, title: &str) -> Result<Peer, Outcome> {
    let devices = requester.node.archive.devices();
    let device = devices.named(title);
    if device.is_none_or(|it| devices.site_of(&it, requester.sender.called_ae.as_str()) != requester.caller.site) {
        return Err(Outcome::new(status::UNKNOWN_DESTINATION, "unknown destination; register it with tessera ae add"));
    }
    tessera_services::devices::peer(devices, title).map_err(|error| {
        tracing::warn!(%error, "cannot call the destination of a C-MOVE");
        Outcome::new(status::CANNOT_PERFORM_SUB_OPERATIONS, "cannot call the destination; see the node's log")
    })
}

/// The results of the sub-operations so far, which run in the order of `objects`.
struct Tally<'a> {
    objects: &'a [Arc<dyn Outgoing>],
    done: usize,
    failed: Vec<&'a str>,
    warnings: usize,
    /// The first reason for which something was not delivered.
    problem: Option<String>,
}

impl Tally<'_> {
    fn add(&mut self, status: u16) {
        let Some(object) = self.objects.get(self.done) else { return };
        self.done += 1;
        if status::is_warning(status) {
            self.warnings += 1;
        } else if status != status::SUCCESS {
            self.failed.push(object.sop_instance());
            self.problem.get_or_insert_with(|| match status {
                status::CLASS_NOT_SUPPORTED => "the receiver accepts no transfer syntax for a SOP class".to_owned(),
                status => format!("a sub-operation failed with status 0x{status:04X}"),
            });
        }
    }

    fn fail_the_rest(&mut self, problem: String) {
        self.problem = Some(problem);
        while !self.is_finished() {
            self.add(status::PROCESSING_FAILURE);
        }
    }

    fn is_finished(&self) -> bool {
        self.done == self.objects.len()
    }

    fn counts(&self, with_remaining: bool) -> SubOperations {
        let count = |number: usize| u16::try_from(number).unwrap_or(u16::MAX);
        SubOperations {
            remaining: with_remaining.then_some(count(self.objects.len() - self.done)),
            completed: count(self.done - self.failed.len() - self.warnings),
            failed: count(self.failed.len()),
            warning: count(self.warnings),
        }
    }

    fn outcome(self, context: &Context, is_cancelled: bool) -> Result<Outcome, End> {
        let status = match self.problem {
            _ if is_cancelled => status::CANCEL,
            _ if self.failed.len() == self.done => status::CANNOT_PERFORM_SUB_OPERATIONS,
            None if self.warnings == 0 => status::SUCCESS,
            _ => status::PARTLY_DONE,
        };
        let mut data_set = Vec::new();
        if !self.failed.is_empty() {
            let list = identifier::text_element(tags::FAILED_SOP_INSTANCE_UID_LIST, &self.failed.join("\\"));
            let list = InMemDicomObject::from_element_iter([list]);
            data_set = identifier::encode(&list, &context.transfer_syntax, TextEncoding::Utf8)?;
        }
        let counts = Some(self.counts(is_cancelled));
        Ok(Outcome { status, comment: self.problem.unwrap_or_default(), counts, data_set })
    }
}

async fn move_to(
    exchange: &mut Exchange<'_>,
    requester: &Requester,
    peer: Peer,
    tally: &mut Tally<'_>,
) -> Result<(), End> {
    let originator = Originator { title: requester.sender.calling_ae.clone(), message_id: exchange.request.message_id };
    let (title, devices) = (peer.called.clone(), requester.node.archive.devices());
    let mut storer = Storer::new(peer, tally.objects.to_vec(), Some(originator))
        .preferring_jpeg_ls(devices.prefers_jpeg_ls(title.as_str()));
    let sending = async {
        while !tally.is_finished() {
            exchange.queue_progress(Some(tally.counts(true)));
            exchange.wire.flush().await?;
            exchange.check_cancelled()?;
            requester.recheck()?;
            if devices.named(title.as_str()).is_none() {
                return Err(Outcome::new(status::UNKNOWN_DESTINATION, "the destination has been removed").into());
            }
            let Some(sent) = storer.next().await else { break };
            let (_, status) = sent.map_err(|error| {
                tracing::warn!(%error, "a C-MOVE ended early");
                Outcome::new(status::CANNOT_PERFORM_SUB_OPERATIONS, error)
            })?;
            tally.add(status.code);
        }
        Ok(())
    };
    let sent: Result<(), End> = sending.await;
    storer.release().await;
    sent
}

async fn get(exchange: &mut Exchange<'_>, requester: &Requester, tally: &mut Tally<'_>) -> Result<(), End> {
    let (objects, contexts) = (tally.objects, exchange.storage_contexts);
    let read = |object: &Arc<dyn Outgoing>, context: &Context| {
        scu::chunks(object.clone(), context.transfer_syntax.as_str().to_owned())
    };
    let mut ahead = None;
    for (message_id, (index, object)) in (1..=u16::MAX).zip(objects.iter().enumerate()) {
        exchange.queue_progress(Some(tally.counts(true)));
        exchange.check_cancelled()?;
        requester.recheck()?;
        let usual = choose(contexts, &**object).map(|(context, _)| context);
        let encoded = scu::in_jpeg_ls(contexts, &**object, usual, prefers_jpeg_ls(contexts, &**object)).await;
        let current = encoded.or_else(|| usual.map(|it| (it.id, ahead.take().unwrap_or_else(|| read(object, it)))));
        // A conversion that ran ahead could hold the decoding memory that the current object waits for.
        ahead = objects.get(index + 1).and_then(|next| match choose(contexts, &**next) {
            Some((context, true)) if !prefers_jpeg_ls(contexts, &**next) => Some(read(next, context)),
            _ => None,
        });
        let Some((context, chunks)) = current else {
            tally.add(status::CLASS_NOT_SUPPORTED);
            continue;
        };
        let request = Command::request(field::C_STORE, message_id, object.sop_class());
        let request = Command { sop_instance: object.sop_instance().to_owned(), ..request };
        tally.add(store(exchange, context, &request, chunks).await?);
    }
    Ok(())
}

/// Whether the requester's first context for the object's class has JPEG-LS.
fn prefers_jpeg_ls(contexts: &[Context], object: &dyn Outgoing) -> bool {
    let first = contexts.iter().find(|context| context.abstract_syntax.as_str() == object.sop_class());
    first.is_some_and(|context| context.transfer_syntax.as_str() == JPEG_LS_LOSSLESS)
}

/// The best context for an object, and whether it has the stored transfer syntax.
fn choose<'a>(contexts: &'a [Context], object: &dyn Outgoing) -> Option<(&'a Context, bool)> {
    let of_class = || contexts.iter().filter(|context| context.abstract_syntax.as_str() == object.sop_class());
    let with = |(rank, syntax)| Some((of_class().find(|it| it.transfer_syntax.as_str() == syntax)?, rank == 0));
    object.syntaxes().into_iter().enumerate().find_map(with)
}

/// Sends one object on the requester's own association, and returns the status.
async fn store(exchange: &mut Exchange<'_>, context: u8, request: &Command, mut chunks: Chunks) -> Result<u16, End> {
    let (mut bytes, mut is_last) = match chunks.next().await {
        Ok(first) => first,
        Err(error) => {
            tracing::warn!(%error, "failed to read an object for C-GET");
            return Ok(status::PROCESSING_FAILURE);
        }
    };
    exchange.wire.queue_command(context, request);
    loop {
        exchange.wire.send_data(context, &bytes, is_last).await?;
        if is_last {
            return Ok(exchange.store_status(request.message_id).await?);
        }
        (bytes, is_last) = chunks.next().await.map_err(ExchangeError::Unfinished)?;
    }
}
