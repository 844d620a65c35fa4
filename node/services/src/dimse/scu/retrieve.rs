//! C-MOVE and C-GET in the study root. Identifiers are in Implicit VR Little Endian.

use bytes::{Bytes, BytesMut};
use dicom_dictionary_std::uids::{
    STUDY_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_GET as GET, STUDY_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_MOVE as MOVE,
};
use tessera_dicom::dimse::{Arrival, Command, Fragment, field, status};
use tessera_dicom::identifiers::AeTitle;
use tessera_dicom::sink::{BUFFERED_BYTES_MAX, Incoming, Sender, StoreOutcome, StoreSink};
use tessera_dicom::syntax::{EXPLICIT_LITTLE, IMPLICIT_LITTLE};

use super::association::{Association, CONTEXTS_MAX, Proposal};
use super::{Peer, ScuError, Status};

const STORAGE_ROOT: &str = "1.2.840.10008.5.1.4.1.1.";
/// Below [`STORAGE_ROOT`]. Those that are most often compressed come first.
const USUAL_CLASSES: &str = "2 4 1 1.1 1.2 6.1 3.1 7 12.1 1.1.1 1.2.1 1.3 2.1 4.1 4.2 4.3 7.2 7.3 7.4 9.1.1 9.1.2 11.1 \
                             11.2 12.2 13.1.1 13.1.3 20 66 66.1 66.4 77.1.1 77.1.1.1 77.1.4 77.1.5.1 88.11 88.22 88.33 \
                             88.59 88.67 104.1 128 130 481.1 481.2 481.3 481.5";
const SYNTAX_ROOT: &str = "1.2.840.10008.1.2";
/// After [`SYNTAX_ROOT`]: JPEG lossless, JPEG 2000 and JPEG-LS, lossy ones, RLE, implicit VR, big endian and video.
const OTHER_SYNTAXES: [&str; 14] = [
    ".4.70", ".4.90", ".4.80", ".4.50", ".4.91", ".4.57", ".4.51", ".4.81", ".5", "", ".2", ".4.102", ".4.100",
    ".4.107",
];
/// So many classes get all their syntaxes before the next ones get any.
const CLASSES_PER_ROUND: usize = 9;

/// The final response, which may be a failure.
#[derive(Debug)]
pub struct Retrieved {
    pub status: Status,
    pub completed: u16,
    pub failed: u16,
    pub warnings: u16,
}

impl Retrieved {
    /// `None` for a pending response.
    fn of(response: &Command) -> Option<Self> {
        let (answer, counts) = (Status::of(response), response.counts.unwrap_or_default());
        let (completed, failed, warnings) = (counts.completed, counts.failed, counts.warning);
        (!status::is_pending(answer.code)).then_some(Self { status: answer, completed, failed, warnings })
    }
}

pub async fn move_to(peer: &Peer, destination: &AeTitle, identifier: &[u8]) -> Result<Retrieved, ScuError> {
    let mut association = Association::open(peer, &[Proposal::plain(MOVE)]).await?;
    let context = association.context_for(MOVE, "study root C-MOVE")?;
    let move_destination = destination.as_str().to_owned();
    let request = Command { move_destination, ..association.request(field::C_MOVE, MOVE) };
    association.send(context, &request, identifier).await?;
    loop {
        if let Some(retrieved) = Retrieved::of(&association.response(&request).await?.command) {
            association.release().await;
            return Ok(retrieved);
        }
    }
}

/// Retrieves objects of these storage `classes`, or of the usual ones if there are none, into the sink.
pub async fn get(
    peer: &Peer,
    identifier: &[u8],
    classes: &[String],
    sink: &dyn StoreSink,
) -> Result<Retrieved, ScuError> {
    let mut association = Association::open(peer, &get_proposals(classes)).await?;
    let context = association.context_for(GET, "study root C-GET")?;
    let address = association.address;
    let sender = Sender { calling_ae: peer.called.clone(), called_ae: peer.calling.clone(), address };
    let request = association.request(field::C_GET, GET);
    association.send(context, &request, identifier).await?;
    loop {
        let fragment = next_fragment(&mut association).await?;
        let message = association.wire.assembler().push(fragment).map_err(|error| association.interrupted(error))?;
        if let Some(message) = message {
            association.check_answers(&message.command, &request)?;
            if let Some(retrieved) = Retrieved::of(&message.command) {
                association.release().await;
                return Ok(retrieved);
            }
        } else if let Some((id, store)) = association.wire.assembler().take_command(|_, it| it.field == field::C_STORE)
        {
            let context = association.contexts.iter().find(|context| context.id == id);
            let Some((context, (sop_class, sop_instance))) = context.zip(store.uids()) else {
                return Err(association.interrupted("it sent an object without its UIDs or presentation context"));
            };
            let transfer_syntax = context.transfer_syntax.clone();
            let incoming = Incoming { sender: sender.clone(), sop_class, sop_instance, transfer_syntax };
            let outcome = receive_object(&mut association, id, incoming, sink).await?;
            let response =
                Command { comment: outcome.reason().to_owned(), ..store.response(outcome.outcome().dimse()) };
            association.send(id, &response, &[]).await?;
        }
    }
}

/// A device accepts one syntax for each context, so only a context for each syntax lets it send what it has stored.
fn get_proposals(classes: &[String]) -> Vec<Proposal> {
    let usual: Vec<_> = USUAL_CLASSES.split_whitespace().map(|class| format!("{STORAGE_ROOT}{class}")).collect();
    let classes = if classes.is_empty() { &usual } else { classes };
    let mut storage: Vec<_> = classes.iter().map(|it| Proposal::new(it, &[EXPLICIT_LITTLE, IMPLICIT_LITTLE])).collect();
    for round in classes.chunks(CLASSES_PER_ROUND) {
        for syntax in OTHER_SYNTAXES.map(|syntax| format!("{SYNTAX_ROOT}{syntax}")) {
            storage.extend(round.iter().map(|class| Proposal::new(class, &[&syntax])));
        }
    }
    let storage = storage.into_iter().map(Proposal::provided_here);
    std::iter::once(Proposal::plain(GET)).chain(storage).take(CONTEXTS_MAX).collect()
}

async fn next_fragment(association: &mut Association) -> Result<Fragment, ScuError> {
    match association.wire.next(association.peer.response_timeout).await {
        Ok(Arrival::Fragment(fragment)) => Ok(fragment),
        Ok(Arrival::Control(pdu)) => Err(association.unexpected(&pdu)),
        Err(error) => Err(association.interrupted(error)),
    }
}

/// The next piece of a data set, and whether it is the last.
async fn next_piece(association: &mut Association, context: u8) -> Result<(Bytes, bool), ScuError> {
    match next_fragment(association).await? {
        fragment if fragment.context == context && !fragment.is_command => Ok((fragment.bytes, fragment.is_last)),
        _ => Err(association.interrupted("it interleaved two messages")),
    }
}

/// Reads a data set to its end, even if the sink refuses it halfway.
async fn receive_object(
    association: &mut Association,
    context: u8,
    incoming: Incoming,
    sink: &dyn StoreSink,
) -> Result<StoreOutcome, ScuError> {
    let (mut buffer, mut is_last) = (BytesMut::new(), false);
    while buffer.len() <= BUFFERED_BYTES_MAX {
        if is_last {
            return Ok(sink.store(incoming, buffer.freeze()).await);
        }
        let piece;
        (piece, is_last) = next_piece(association, context).await?;
        buffer.extend_from_slice(&piece);
    }
    let (mut large, mut piece) = (sink.begin_large(incoming), buffer.freeze());
    loop {
        if let Ok(object) = &mut large
            && let Err(refusal) = object.write(piece).await
        {
            large = Err(refusal);
        }
        if is_last {
            return Ok(match large {
                Ok(object) => object.finish().await,
                Err(refusal) => refusal,
            });
        }
        (piece, is_last) = next_piece(association, context).await?;
    }
}
