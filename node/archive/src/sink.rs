//! The archive behind the DICOM receiver: what a sender hears of each object.
//!
//! Variants and what is quarantined are success to the sender, whose queue must never jam (with a warning where the
//! object came damaged); a full disk, what is no data set, and more of unlisted senders than may be kept are not.

use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use tessera_base::internal::spawn_blocking;
use tessera_dicom::sink::{Incoming, LargeObject, Sender, StoreOutcome, StoreSink};
use tessera_site::catalogue::{Disposition, Quarantine};
use tessera_storage::pixels::LargeWriter;

use crate::Archive;
use crate::aside::Room;
use crate::ingest::{Filed, IngestError, Origin};
use crate::messages::{TOO_DEEP, quarantine_sentence};

/// The archive as the receiver sees it.
pub struct ArchiveSink(pub Arc<Archive>);

pub fn outcome(result: Result<Filed, IngestError>) -> StoreOutcome {
    match result {
        Ok(filed) if filed.is_too_deep => StoreOutcome::Damaged { reason: TOO_DEEP.into() },
        // Whatever it is put aside for besides: the sender may hold a whole one.
        Ok(filed) if filed.is_damaged => {
            StoreOutcome::Damaged { reason: quarantine_sentence(Quarantine::Damaged).into() }
        }
        Ok(filed) => match filed.disposition {
            Disposition::New | Disposition::Known => StoreOutcome::Stored,
            Disposition::Variant => StoreOutcome::Variant,
            Disposition::Quarantined(_) => StoreOutcome::Quarantined,
        },
        Err(error) => refused(&error),
    }
}

fn refused(error: &IngestError) -> StoreOutcome {
    let reason = error.to_string();
    match error {
        IngestError::NotUnderstood(error) if error.is_of_the_bytes() => StoreOutcome::NotUnderstood { reason },
        IngestError::Mismatch { .. } => StoreOutcome::Mismatch { reason },
        IngestError::UnlistedFull { .. } => StoreOutcome::NotAuthorised { reason },
        _ if error.is_for_want_of_room() => StoreOutcome::OutOfResources { reason },
        IngestError::NotUnderstood(_) | IngestError::Archive(_) => StoreOutcome::Failed { reason },
    }
}

/// The refusal for a sender whose site has left this node.
fn moved(archive: &Archive, origin: &Origin, incoming: &Incoming) -> Option<StoreOutcome> {
    let receipt = || archive.receipt(origin.clone(), &incoming.transfer_syntax);
    let site = archive.catalogue().has_moved_sites().then(receipt)?.site;
    let node = archive.catalogue().moved_to(&site)?.to_owned();
    Some(StoreOutcome::NotAuthorised { reason: tessera_site::InputError::SiteMoved { site, node }.to_string() })
}

fn origin(incoming: &Incoming) -> Origin {
    Origin::Association {
        calling_ae: incoming.sender.calling_ae.as_str().to_owned(),
        called_ae: incoming.sender.called_ae.as_str().to_owned(),
        address: incoming.sender.address,
    }
}

/// The archive as a PACS sees it that answers this node's C-GET.
pub struct RetrievalSink(pub Arc<Archive>);

fn retrieval_origin(incoming: &Incoming) -> Origin {
    let Sender { calling_ae, called_ae, address } = &incoming.sender;
    Origin::Retrieval { calling_ae: calling_ae.to_string(), called_ae: called_ae.to_string(), address: *address }
}

impl StoreSink for ArchiveSink {
    fn store(&self, incoming: Incoming, data_set: Bytes) -> BoxFuture<'_, StoreOutcome> {
        store(&self.0, origin(&incoming), incoming, data_set).boxed()
    }

    fn begin_large(&self, incoming: Incoming) -> Result<Box<dyn LargeObject>, StoreOutcome> {
        begin_large(&self.0, origin(&incoming), incoming)
    }
}

impl StoreSink for RetrievalSink {
    fn store(&self, incoming: Incoming, data_set: Bytes) -> BoxFuture<'_, StoreOutcome> {
        store(&self.0, retrieval_origin(&incoming), incoming, data_set).boxed()
    }

    fn begin_large(&self, incoming: Incoming) -> Result<Box<dyn LargeObject>, StoreOutcome> {
        begin_large(&self.0, retrieval_origin(&incoming), incoming)
    }
}

async fn store(archive: &Arc<Archive>, origin: Origin, incoming: Incoming, data_set: Bytes) -> StoreOutcome {
    if let Some(refusal) = moved(archive, &origin, &incoming) {
        return refusal;
    }
    let announced = Some((incoming.sop_class.clone(), incoming.sop_instance.clone()));
    let is_pushed = matches!(origin, Origin::Association { .. });
    let mut room = archive.room_for(&origin);
    let taken = match room.take(data_set.len() as u64) {
        Ok(()) => archive.take(origin, incoming.transfer_syntax, announced, data_set).await,
        Err(error) => Err(error),
    };
    if let Err(error) = &taken {
        tracing::warn!(%error, "failed to ingest an object");
    } else if is_pushed {
        archive.await_copy_of(incoming.sop_class.as_str(), incoming.sop_instance.as_str()).await;
    }
    outcome(taken)
}

fn begin_large(
    archive: &Arc<Archive>,
    origin: Origin,
    incoming: Incoming,
) -> Result<Box<dyn LargeObject>, StoreOutcome> {
    moved(archive, &origin, &incoming).map_or(Ok(()), Err)?;
    let writer = archive.pixels().begin_large(&[]).map_err(|error| refused(&error.into()))?;
    let room = archive.room_for(&origin);
    Ok(Box::new(Large { archive: archive.clone(), origin, incoming, room, writer: Some(writer) }))
}

struct Large {
    archive: Arc<Archive>,
    origin: Origin,
    incoming: Incoming,
    room: Room,
    /// Taken out while a blocking write has it.
    writer: Option<LargeWriter>,
}

fn gone() -> StoreOutcome {
    StoreOutcome::Failed { reason: "an earlier write failed".into() }
}

impl LargeObject for Large {
    fn write(&mut self, piece: Bytes) -> BoxFuture<'_, Result<(), StoreOutcome>> {
        async move {
            self.room.take(piece.len() as u64).map_err(|error| refused(&error))?;
            let mut writer = self.writer.take().ok_or_else(gone)?;
            let written = spawn_blocking(move || {
                let result = writer.write(&piece);
                (writer, result)
            });
            let (writer, result) = written.await.map_err(|_| gone())?;
            result.map_err(|error| refused(&error.into()))?;
            self.writer = Some(writer);
            Ok(())
        }
        .boxed()
    }

    fn finish(mut self: Box<Self>) -> BoxFuture<'static, StoreOutcome> {
        async move {
            let Some(writer) = self.writer.take() else { return gone() };
            let (archive, origin, incoming) = (self.archive.clone(), self.origin.clone(), self.incoming.clone());
            let finished = spawn_blocking(move || {
                let announced = (incoming.sop_class.clone(), incoming.sop_instance.clone());
                archive.finish_large(origin, &incoming.transfer_syntax, Some(announced), writer)
            });
            let Ok(result) = finished.await else { return gone() };
            if result.is_ok() && matches!(self.origin, Origin::Association { .. }) {
                self.archive.await_copy_of(self.incoming.sop_class.as_str(), self.incoming.sop_instance.as_str()).await;
            }
            outcome(result)
        }
        .boxed()
    }
}

#[cfg(test)]
mod tests {
    use tessera_site::catalogue::CatalogueError;
    use tessera_storage::engine::EngineError;
    use tessera_storage::pixels::StoreError;

    use super::super::ArchiveError;
    use super::*;

    #[test]
    fn a_damaged_object_is_told_as_one_whatever_else_it_is_put_aside_for() {
        for (disposition, is_damaged, expected) in [
            (Disposition::New, false, 0x0000),
            (Disposition::Quarantined(Quarantine::UnknownSender), false, 0x0000),
            (Disposition::Quarantined(Quarantine::UnknownSender), true, 0xB007),
            (Disposition::Quarantined(Quarantine::Damaged), true, 0xB007),
        ] {
            let told = outcome(Ok(Filed { disposition, is_damaged, is_too_deep: false, bytes: 1 })).outcome();
            assert_eq!(told.dimse(), expected, "{told:?}");
        }
    }

    #[test]
    fn a_full_disk_is_told_as_one_whoever_noticed_it() {
        let full = EngineError::DiskFull { detail: String::new() };
        let dead = EngineError::Dead { cause: String::new() };
        let table = [
            (ArchiveError::from(full.clone()), true),
            (CatalogueError::from(full.clone()).into(), true),
            (StoreError::from(full).into(), true),
            (StoreError::DiskFull { detail: String::new() }.into(), true),
            (StoreError::WatermarkReached { free_bytes: 0, limit_bytes: 1 }.into(), true),
            (dead.into(), false),
        ];
        for (error, is_full) in table {
            let told = refused(&error.into());
            assert_eq!(matches!(told, StoreOutcome::OutOfResources { .. }), is_full, "{told:?}");
        }
    }
}
