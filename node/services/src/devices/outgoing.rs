//! Prepares stored objects for a device. Another site's study gets the local patient ID and the sharing mark.

use std::io::{self, Write};
use std::sync::Arc;

use tessera_archive::access::{Access, AccessError, StudyAccess};
use tessera_base::internal::spawn_blocking;
use tessera_consensus::SiteId;
use tessera_dicom::correction::Correction;
use tessera_dicom::pixels::Demand;
use tessera_dicom::syntax::DEFLATED;
use tessera_dicom::transcode::{Target, can_transcode};
use tessera_site::catalogue::{LocalPatient, ObjectRecord};
use tessera_site::text::Message;
use tessera_site::{Site, SiteError, message};
use tessera_storage::pixels::ObjectHash;

use crate::dimse::scu::Outgoing;

#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    #[error(transparent)]
    Access(#[from] AccessError),
    #[error(transparent)]
    Site(#[from] SiteError),
}

/// The objects as a device of `site` gets them. The caller records the export.
pub async fn prepare(
    services: &Arc<Site>,
    access: &Arc<Access>,
    proof: &StudyAccess,
    site: &SiteId,
    objects: Vec<ObjectRecord>,
) -> Result<Vec<Arc<dyn Outgoing>>, ExportError> {
    let (services, access, proof, site) = (services.clone(), access.clone(), proof.clone(), site.clone());
    blocking(move || Ok(Export::new(&services, access, proof, &site, None, &objects)?.outgoing(objects))).await
}

pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ExportError> + Send + 'static,
) -> Result<T, ExportError> {
    spawn_blocking(work).await.map_err(|error| AccessError::Internal(error.to_string()))?
}

/// What the objects of one study share on their way to a device.
pub(super) struct Export {
    access: Arc<Access>,
    proof: StudyAccess,
    /// `None` for an own study.
    pub rewriting: Option<Correction>,
    /// A PACS would match its accession number to another patient's order.
    is_number_taken: bool,
}

impl Export {
    /// Blocks for the disk.
    pub fn new(
        services: &Site,
        access: Arc<Access>,
        proof: StudyAccess,
        site: &SiteId,
        typed: Option<&str>,
        objects: &[ObjectRecord],
    ) -> Result<Self, ExportError> {
        let Some(copy) = proof.copy() else {
            return Ok(Self { access, proof, rewriting: None, is_number_taken: false });
        };
        let (copies, input) = (&services.disclosure.copies, &services.identity.input);
        let patient = copies.export_as(input, copy, site, typed)?;
        let is_number_taken =
            services.orders.is_number_of_another(site, &patient, &copy.study.description.accession)?;
        let LocalPatient { patient_id, issuer } = patient;
        let mark = access.sharing_mark(&proof, objects)?;
        let rewriting = mark.map(|mark| Correction { patient_id: Some(patient_id), issuer: Some(issuer), ..mark });
        Ok(Self { access, proof, rewriting, is_number_taken })
    }

    pub fn outgoing(self, objects: Vec<ObjectRecord>) -> Vec<Arc<dyn Outgoing>> {
        let export = Arc::new(self);
        objects
            .into_iter()
            .map(|record| Arc::new(Stored { export: export.clone(), record, jpeg_ls: None }) as _)
            .collect()
    }
}

struct Stored {
    export: Arc<Export>,
    record: ObjectRecord,
    jpeg_ls: Option<Demand>,
}

impl Outgoing for Stored {
    fn sop_class(&self) -> &str {
        &self.record.description.sop_class
    }

    fn sop_instance(&self) -> &str {
        &self.record.description.sop_instance
    }

    fn syntaxes(&self) -> Vec<&str> {
        let stored = self.record.receipt.transfer_syntax.as_str();
        let targets = [Target::ExplicitLittle, Target::ImplicitLittle].map(Target::uid).into_iter();
        std::iter::once(stored).chain(targets.filter(|target| *target != stored && can_transcode(stored))).collect()
    }

    fn write(&self, syntax: &str, out: &mut dyn Write) -> io::Result<()> {
        let unnumbered = self.export.rewriting.as_ref().filter(|_| self.export.is_number_taken);
        if let Some(demand) = self.jpeg_ls {
            if let Some(mark) = unnumbered {
                return self.export.access.archive().write_unnumbered(&self.record, None, Some(demand), mark, out);
            }
            return self.export.access.archive().write_jpeg_ls(
                &self.record,
                demand,
                self.export.rewriting.as_ref(),
                out,
            );
        }
        // DCMTK aborts on a data set of odd length. Conversion pads the values, and a deflate stream may be padded.
        let is_odd = !self.record.size.is_multiple_of(2);
        let target = match syntax == self.record.receipt.transfer_syntax {
            true => Target::of(syntax).filter(|_| is_odd),
            false => Some(Target::of(syntax).ok_or_else(|| failure(message!("cannot convert to {syntax}")))?),
        };
        if let Some(mark) = unnumbered {
            return self.export.access.archive().write_unnumbered(&self.record, target, None, mark, out);
        }
        let rewriting = self.export.rewriting.as_ref();
        self.export.access.archive().write_data_set(&self.record, target, rewriting, out)?;
        if is_odd && syntax == DEFLATED && rewriting.is_none() { out.write_all(&[0]) } else { Ok(()) }
    }

    fn read_whole(&self, syntax: &str, bytes_max: usize) -> Option<io::Result<Vec<u8>>> {
        let Self { export, record, .. } = self;
        let is_unchanged =
            syntax == record.receipt.transfer_syntax && record.size.is_multiple_of(2) && export.rewriting.is_none();
        let read = || export.access.archive().pixels().read(&ObjectHash::blake3(record.hash)).map_err(io::Error::other);
        (is_unchanged && record.size <= bytes_max as u64).then(read)
    }

    fn encoder(&self, demand: Demand) -> Option<Arc<dyn Outgoing>> {
        let encoder = Self { export: self.export.clone(), record: self.record.clone(), jpeg_ls: Some(demand) };
        can_transcode(&self.record.receipt.transfer_syntax).then(|| Arc::new(encoder) as _)
    }

    fn check(&self) -> io::Result<()> {
        let ended = |reason| failure(message!("access to the study has ended: {reason}"));
        self.export.access.recheck_audited(&self.export.proof).map_err(ended)
    }
}

/// An error that keeps the message's code.
fn failure(message: Message) -> io::Error {
    io::Error::other(anyhow::Error::msg(message))
}
