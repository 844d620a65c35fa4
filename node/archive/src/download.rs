//! Stores a DICOM file that arrives in pieces in answer to a request for one study.

use std::sync::Arc;

use bytes::Bytes;
use tessera_base::internal::spawn_blocking;
use tessera_dicom::charset::CharsetPolicy;
use tessera_dicom::facts::ObjectFacts;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::part10::Part10;
use tessera_dicom::syntax::TransferSyntax;
use tessera_storage::pixels::LargeWriter;
use tokio::task::JoinError;

use crate::Archive;
use crate::ingest::{Filed, IngestError, Origin};
use crate::upload::UploadError;

/// A longer file goes to the disk in pieces of this size.
const BUFFERED_BYTES_MAX: usize = 8 << 20;

/// Nothing is kept of a file that is dropped unfinished.
pub struct Download {
    archive: Arc<Archive>,
    origin: Origin,
    study: String,
    buffer: Vec<u8>,
    large: Option<(Uid, LargeWriter)>,
}

fn interrupted(error: JoinError) -> UploadError {
    UploadError::Interrupted(error.to_string())
}

impl Download {
    pub fn new(archive: Arc<Archive>, origin: Origin, study: &str) -> Self {
        Self { archive, origin, study: study.to_owned(), buffer: Vec::new(), large: None }
    }

    pub async fn write(mut self, piece: &[u8]) -> Result<Self, UploadError> {
        self.buffer.extend_from_slice(piece);
        if self.buffer.len() < BUFFERED_BYTES_MAX {
            return Ok(self);
        }
        let spill = move || -> Result<Self, UploadError> {
            self.large = Some(self.spill()?);
            Ok(self)
        };
        spawn_blocking(spill).await.map_err(interrupted)?
    }

    /// Returns when the object is durable.
    pub async fn finish(mut self) -> Result<Filed, UploadError> {
        if self.large.is_none() {
            let (syntax, data_set) = self.beginning()?;
            return Ok(self.archive.take(self.origin.clone(), syntax, None, data_set).await?);
        }
        let finish = move || -> Result<Filed, UploadError> {
            let (syntax, writer) = self.spill()?;
            Ok(self.archive.finish_large(self.origin.clone(), &syntax, None, writer)?)
        };
        spawn_blocking(finish).await.map_err(interrupted)?
    }

    /// Empties the buffer into the file's writer. Blocks for the disk.
    fn spill(&mut self) -> Result<(Uid, LargeWriter), UploadError> {
        let ((syntax, bytes), mut writer) = match self.large.take() {
            Some((syntax, writer)) => ((syntax, Bytes::from(std::mem::take(&mut self.buffer))), writer),
            None => (self.beginning()?, self.archive.pixels().begin_large(&[]).map_err(IngestError::from)?),
        };
        writer.write(&bytes).map_err(IngestError::from)?;
        Ok((syntax, writer))
    }

    /// Takes the data set's beginning from the buffer. Another study's is refused, because it may be another hospital's.
    fn beginning(&mut self) -> Result<(Uid, Bytes), UploadError> {
        let bytes = Bytes::from(std::mem::take(&mut self.buffer));
        let file = Part10::locate(&bytes)?;
        let (syntax, data_set) = (file.transfer_syntax, bytes.slice(file.data_set_offset as usize..));
        if !TransferSyntax::is_storable(&syntax) {
            return Err(UploadError::Syntax(syntax));
        }
        let facts = ObjectFacts::of(&data_set, &TransferSyntax::of(&syntax), &CharsetPolicy::Detect);
        match facts.map_err(IngestError::from)?.study_instance.as_str() == self.study {
            true => Ok((syntax, data_set)),
            false => Err(UploadError::OtherStudy),
        }
    }
}

#[cfg(test)]
mod tests {
    use tessera_site::catalogue;

    use super::*;
    use crate::testing::{Bench, data_set};

    #[test]
    fn a_large_file_is_stored_whole_and_only_for_its_study() {
        let (bench, pixels) = (Bench::default(), vec![0; BUFFERED_BYTES_MAX + (2 << 20)]);
        let mut file = data_set("1.2", "1.2.1.1", "large");
        file.extend_from_slice(b"\xe0\x7f\x10\0OB\0\0");
        file.extend((pixels.len() as u32).to_le_bytes());
        file.extend(pixels);
        let download = |study: &str| {
            let origin = Origin::Cloud { name: "CLOUD".into(), site: "county-a".into(), issuer: "RIS".into() };
            let mut open = Download::new(bench.archive.clone(), origin, study);
            for piece in file.chunks(1 << 20) {
                open = bench.runtime.block_on(open.write(piece))?;
            }
            bench.runtime.block_on(open.finish())
        };
        assert!(matches!(download("1.3"), Err(UploadError::OtherStudy)));
        assert!(download("1.2").is_ok_and(|it| !it.is_damaged));
        let stored = catalogue::objects_of(bench.view(), "1.2", None).expect("the catalogue");
        assert_eq!((stored[0].hash, &*stored[0].description.issuer), (*blake3::hash(&file).as_bytes(), "RIS"));
    }
}
