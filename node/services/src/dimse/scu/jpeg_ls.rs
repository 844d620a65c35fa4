//! Decides whether an object of a C-STORE goes out as JPEG-LS Lossless.

use tessera_dicom::dimse::Context;
use tessera_dicom::pixels::Demand;
use tessera_dicom::syntax::{JPEG_LS_LOSSLESS, TransferSyntax};

use super::outgoing::{Chunks, Outgoing, chunks};

/// The object in JPEG-LS with its context's ID, or `None` if it takes its `usual` context. One that is stored
/// compressed keeps its bytes if the receiver accepts them.
pub async fn in_jpeg_ls(
    contexts: &[Context],
    object: &dyn Outgoing,
    usual: Option<&Context>,
    is_preferred: bool,
) -> Option<(u8, Chunks)> {
    let demand = match usual {
        None => Demand::Required,
        Some(it) if is_preferred && !TransferSyntax::of(&it.transfer_syntax).is_encapsulated() => Demand::Preferred,
        Some(_) => return None,
    };
    let fits = |it: &&Context| {
        it.abstract_syntax.as_str() == object.sop_class() && it.transfer_syntax.as_str() == JPEG_LS_LOSSLESS
    };
    let id = contexts.iter().find(fits)?.id;
    let mut reading = chunks(object.encoder(demand)?, JPEG_LS_LOSSLESS.to_owned());
    (usual.is_none() || reading.begins().await).then_some((id, reading))
}
