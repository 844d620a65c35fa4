//! C-STORE of a list of objects, in order, over as many associations as their presentation contexts need.

use std::collections::VecDeque;
use std::sync::Arc;

use tessera_dicom::dimse::status::{CLASS_NOT_SUPPORTED, PROCESSING_FAILURE};
use tessera_dicom::dimse::{Command, Context, field};
use tessera_dicom::identifiers::AeTitle;
use tessera_dicom::syntax::JPEG_LS_LOSSLESS;

use super::association::{Association, CONTEXTS_MAX, Proposal};
use super::outgoing::{Chunks, Outgoing, chunks};
use super::{Peer, ScuError, Status, in_jpeg_ls};

/// Objects that are read while an earlier one is sent or awaits its response.
const READ_AHEAD_MAX: usize = 2;

/// The C-MOVE that the objects are sent for.
pub struct Originator {
    pub title: AeTitle,
    pub message_id: u16,
}

struct Queued {
    object: Arc<dyn Outgoing>,
    reading: Option<Chunks>,
}

pub struct Storer {
    peer: Peer,
    originator: Option<Originator>,
    queue: VecDeque<Queued>,
    association: Option<Association>,
    /// How many objects at the front of the queue the association was negotiated for.
    negotiated: usize,
    prefers_jpeg_ls: bool,
}

impl Storer {
    pub fn new(peer: Peer, objects: Vec<Arc<dyn Outgoing>>, originator: Option<Originator>) -> Self {
        let queue = objects.into_iter().map(|object| Queued { object, reading: None }).collect();
        Self { peer, originator, queue, association: None, negotiated: 0, prefers_jpeg_ls: false }
    }

    /// Whether to propose JPEG-LS Lossless too, and use it for the objects that it suits.
    pub fn preferring_jpeg_ls(self, prefers_jpeg_ls: bool) -> Self {
        Self { prefers_jpeg_ls, ..self }
    }

    /// Sends the next object and returns its status. An error ends the transfer. Not safe to cancel.
    pub async fn next(&mut self) -> Option<Result<(Arc<dyn Outgoing>, Status), ScuError>> {
        let object = self.queue.front()?.object.clone();
        let sent = self.send_first().await;
        if sent.is_err() {
            self.queue.clear();
            if let Some(association) = self.association.take() {
                association.abort().await;
            }
        }
        Some(sent.map(|status| (object, status)))
    }

    pub async fn release(self) {
        if let Some(association) = self.association {
            association.release().await;
        }
    }

    async fn send_first(&mut self) -> Result<Status, ScuError> {
        if let Some(finished) = self.association.take_if(|_| self.negotiated == 0) {
            finished.release().await;
        }
        let association = match self.association.take() {
            Some(association) => association,
            None => {
                let (proposals, covered) =
                    propose(self.queue.iter().map(|queued| &*queued.object), self.prefers_jpeg_ls);
                self.negotiated = covered;
                Association::open(&self.peer, &proposals).await?
            }
        };
        let association = self.association.insert(association);
        for queued in self.queue.iter_mut().take(self.negotiated.min(1 + READ_AHEAD_MAX)) {
            // A conversion that ran ahead could hold the decoding memory that the current object waits for.
            let stored = choose(&association.contexts, &*queued.object)
                .filter(|(_, is_stored)| *is_stored && !self.prefers_jpeg_ls);
            if let (None, Some((context, _))) = (&queued.reading, stored) {
                queued.reading = Some(chunks(queued.object.clone(), context.transfer_syntax.to_string()));
            }
        }
        self.negotiated -= 1;
        let not_sent = |code, comment: &str| Ok(Status { code, comment: comment.to_owned() });
        let Some(Queued { object, reading }) = self.queue.pop_front() else { return not_sent(PROCESSING_FAILURE, "") };
        let usual = choose(&association.contexts, &*object).map(|(context, _)| context);
        let encoded = in_jpeg_ls(&association.contexts, &*object, usual, self.prefers_jpeg_ls).await;
        let read =
            |it: &Context| (it.id, reading.unwrap_or_else(|| chunks(object.clone(), it.transfer_syntax.to_string())));
        let Some((id, mut reading)) = encoded.or_else(|| usual.map(read)) else {
            return not_sent(CLASS_NOT_SUPPORTED, "the device does not accept its SOP class or transfer syntax");
        };
        let (first, mut is_last) = match reading.next().await {
            Ok(chunk) => chunk,
            Err(error) => {
                object.check().map_err(ScuError::Source)?;
                tracing::warn!(%error, sop_instance = object.sop_instance(), "failed to read an object for C-STORE");
                return not_sent(PROCESSING_FAILURE, "it cannot be read or converted; see the node's log");
            }
        };
        let request = Command {
            sop_instance: object.sop_instance().to_owned(),
            move_originator: self.originator.as_ref().map(|it| (it.title.as_str().to_owned(), it.message_id)),
            ..association.request(field::C_STORE, object.sop_class())
        };
        if is_last {
            association.send(id, &request, &first).await?;
        } else {
            association.wire.queue_command(id, &request);
            association.wire.send_data(id, &first, false).await.map_err(|error| association.interrupted(error))?;
        }
        while !is_last {
            let bytes;
            (bytes, is_last) = reading.next().await.map_err(ScuError::Source)?;
            association.wire.send_data(id, &bytes, is_last).await.map_err(|error| association.interrupted(error))?;
        }
        Ok(Status::of(&association.response(&request).await?.command))
    }
}

/// The contexts for as many of the first objects as one association can carry, and their number. A stored syntax gets
/// a context of its own, so that a device cannot choose a conversion where none is needed.
fn propose<'a>(objects: impl Iterator<Item = &'a dyn Outgoing>, with_jpeg_ls: bool) -> (Vec<Proposal>, usize) {
    let (mut proposals, mut covered) = (Vec::new(), 0);
    for object in objects {
        let syntaxes = object.syntaxes();
        let (stored, converted) = syntaxes.split_at(syntaxes.len().min(1));
        let can_encode = with_jpeg_ls && !converted.is_empty() && stored != [JPEG_LS_LOSSLESS];
        let encoded = can_encode.then_some(JPEG_LS_LOSSLESS);
        let wanted = [stored, converted, encoded.as_slice()].into_iter().filter(|syntaxes| !syntaxes.is_empty());
        let wanted = wanted.map(|syntaxes| Proposal::new(object.sop_class(), syntaxes));
        let new: Vec<_> = wanted.filter(|proposal| !proposals.contains(proposal)).collect();
        if proposals.len() + new.len() > CONTEXTS_MAX {
            break;
        }
        proposals.extend(new);
        covered += 1;
    }
    (proposals, covered)
}

/// The best accepted context for an object, and whether it has the stored syntax.
fn choose<'a>(contexts: &'a [Context], object: &dyn Outgoing) -> Option<(&'a Context, bool)> {
    object.syntaxes().into_iter().enumerate().find_map(|(rank, syntax)| {
        let fits =
            |it: &&Context| it.abstract_syntax.as_str() == object.sop_class() && it.transfer_syntax.as_str() == syntax;
        contexts.iter().find(fits).map(|context| (context, rank == 0))
    })
}
