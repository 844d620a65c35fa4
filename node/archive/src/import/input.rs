//! Recognises and reads one input of an import. It only reads forward, so a file and a ZIP entry are handled alike.

use std::io::{Chain, Cursor, Read};

use anyhow::{Context, ensure};
use tessera_dicom::dicomdir::{self, FileId};
use tessera_dicom::identifiers::Uid;
use tessera_dicom::part10::{HEAD_BYTES, Part10, Part10Error};
use tessera_dicom::source::in_memory;
use tessera_dicom::syntax::TransferSyntax;
use tessera_storage::pixels::LargeWriter;

use crate::Archive;
use crate::ingest::IngestError;

/// Objects up to this size are read into memory; larger ones are encrypted to disk in pieces.
const WHOLE_BYTES_MAX: u64 = 8 << 20;
const PIECE_BYTES: u64 = 1 << 20;
/// Enough for about 200,000 images.
const DICOMDIR_BYTES_MAX: u64 = 64 << 20;
/// How a ZIP archive begins: with an entry, or with its end if it is empty.
const ZIP_SIGNATURES: [&[u8]; 2] = [b"PK\x03\x04", b"PK\x05\x06"];

pub enum Input<R> {
    Object(DicomFile<R>),
    Dicomdir(DicomFile<R>),
    Zip,
}

/// A DICOM file, positioned at its data set.
pub struct DicomFile<R> {
    syntax: Uid,
    data_set: Chain<Cursor<Vec<u8>>, R>,
}

/// A data set that has been read to its end, with its transfer syntax.
pub enum Object {
    Whole(Uid, Vec<u8>),
    Large(Uid, Box<LargeWriter>),
}

impl<R: Read> Input<R> {
    pub fn open(mut reader: R) -> Result<Self, Part10Error> {
        let mut head = Vec::with_capacity(HEAD_BYTES);
        reader.by_ref().take(HEAD_BYTES as u64).read_to_end(&mut head).map_err(Part10Error::Read)?;
        // A ZIP's first entry may put `DICM` where a DICOM file has it.
        if ZIP_SIGNATURES.iter().any(|signature| head.starts_with(signature)) {
            return Ok(Self::Zip);
        }
        let part10 = Part10::locate(&head)?;
        let (is_directory, mut head) = (part10.is_directory(), Cursor::new(head));
        head.set_position(part10.data_set_offset);
        let file = DicomFile { syntax: part10.transfer_syntax, data_set: head.chain(reader) };
        Ok(if is_directory { Self::Dicomdir(file) } else { Self::Object(file) })
    }
}

impl<R: Read> DicomFile<R> {
    pub fn read_object(mut self, archive: &Archive) -> anyhow::Result<Object> {
        let mut piece = self.read_up_to(WHOLE_BYTES_MAX + 1)?;
        if piece.len() as u64 <= WHOLE_BYTES_MAX {
            return Ok(Object::Whole(self.syntax, piece));
        }
        let mut writer = archive.pixels().begin_large(&[]).map_err(IngestError::from)?;
        while !piece.is_empty() {
            writer.write(&piece).map_err(IngestError::from)?;
            piece = self.read_up_to(PIECE_BYTES)?;
        }
        Ok(Object::Large(self.syntax, Box::new(writer)))
    }

    /// Returns the files that a DICOMDIR lists, and an error if the list is incomplete.
    pub fn read_file_ids(mut self) -> anyhow::Result<(Vec<FileId>, Option<anyhow::Error>)> {
        let bytes = self.read_up_to(DICOMDIR_BYTES_MAX + 1)?;
        let syntax = TransferSyntax::of(&self.syntax);
        ensure!(
            bytes.len() as u64 <= DICOMDIR_BYTES_MAX && !syntax.is_deflated(),
            "cannot follow the DICOMDIR: it is compressed or larger than {} MiB; import its subdirectories instead",
            DICOMDIR_BYTES_MAX >> 20
        );
        let (files, damage) = dicomdir::referenced_files(in_memory(&bytes, &syntax), &syntax);
        let explain =
            |why| anyhow::anyhow!("cannot read all of the DICOMDIR: {why}; import its subdirectories instead");
        Ok((files, damage.map(explain)))
    }

    fn read_up_to(&mut self, bytes_max: u64) -> anyhow::Result<Vec<u8>> {
        let mut bytes = Vec::with_capacity(HEAD_BYTES);
        self.data_set.by_ref().take(bytes_max).read_to_end(&mut bytes).context("cannot read the file")?;
        Ok(bytes)
    }
}
