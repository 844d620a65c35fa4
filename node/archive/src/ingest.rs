//! What happens to one received object: durable first, then filed, then answered.
//!
//! Order: the data set and its receipt go to the packs (one group-committed sync); when they are durable, the
//! catalogue is changed without waiting for its own sync, and the sender hears success. After a crash the packs hand
//! over every record whose filing may have been lost (`Archive::open`), so an answered object is always found
//! again (P1): [`crate::missed`]. What is not a data set is refused before anything is kept.

use std::sync::Arc;

use tessera_base::internal::spawn_blocking;
use tessera_base::time::now_ms;
use tessera_consensus::SiteId;
use tessera_consensus::wire::encode;
use tessera_dicom::charset::CharsetVerdict;
use tessera_dicom::report::appraise;
use tessera_dicom::source::Source;
use tessera_site::catalogue::{self, Description, Disposition, ObjectRecord, Receipt, algorithms, outside};
use tessera_site::features::reports::is_from_algorithm;
use tessera_site::message;
use tessera_storage::engine::Batch;
use tessera_storage::pixels::{Receipt as PackReceipt, ReceiptId, StoreError};

use crate::charsets::ASSUMED;

pub use crate::charsets::charset_policy;
use tessera_dicom::charset::Observation;
use tessera_dicom::dataset::DataSetError;
use tessera_dicom::facts::{Damage, ObjectFacts};
use tessera_dicom::identifiers::{ReceivedUid, Uid};
use tessera_dicom::source::{in_file, in_memory};
use tessera_dicom::syntax::TransferSyntax;

use crate::{Archive, ArchiveError, describe, flags, missing};

/// Version of the receipts in the packs.
const RECEIPT_VERSION: u8 = 1;
/// The address in the receipt of a cloud's object. Its called AE title is then the issuer that the study was assigned,
/// which a rebuilt catalogue could not find anywhere else.
const CLOUD_ADDRESS: &str = "DICOMweb";

/// Objects that are parsed, compressed and sealed at once. More would only add threads and their buffers.
pub(crate) fn sealing_max() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from).max(8)
}

/// The SOP class and instance that a C-STORE request named.
pub type Announced = (ReceivedUid, ReceivedUid);

/// Where an object comes from.
#[derive(Clone, Debug)]
pub enum Origin {
    /// A DICOM association.
    Association { calling_ae: String, called_ae: String, address: std::net::IpAddr },
    /// A PACS that answers this node's C-GET. It need not be allowed to store.
    Retrieval { calling_ae: String, called_ae: String, address: std::net::IpAddr },
    /// An operator on this machine.
    Import,
    /// A user or program, over STOW-RS.
    Upload { site: SiteId },
    /// An algorithm's token, over STOW-RS.
    Algorithm { site: SiteId, user: String },
    /// A cloud that answers this node's WADO-RS request, with the site and issuer that the study was assigned.
    Cloud { name: String, site: String, issuer: String },
}

/// Why an object was not taken. Nothing was kept.
#[derive(Debug, thiserror::Error)]
pub enum IngestError {
    #[error(transparent)]
    NotUnderstood(#[from] DataSetError),
    // A DICOM sender sees the first 64 characters.
    #[error("{}", message!("{what} differs between command and data set: {announced}, {data_set}"))]
    Mismatch { what: &'static str, announced: String, data_set: String },
    #[error("{}", message!("unregistered sender; quarantine full ({bytes_max} bytes)"))]
    UnlistedFull { bytes_max: u64 },
    #[error(transparent)]
    Archive(#[from] ArchiveError),
}

impl IngestError {
    /// The disk is at its watermark or full: it is so for every object, and may be otherwise later.
    pub fn is_for_want_of_room(&self) -> bool {
        matches!(self, Self::Archive(error) if error.is_full())
    }

    /// It will be refused whenever it comes: the bytes themselves are the reason.
    pub(super) fn is_of_the_bytes(&self) -> bool {
        match self {
            Self::NotUnderstood(error) => error.is_of_the_bytes(),
            Self::Mismatch { .. } => true,
            Self::UnlistedFull { .. } | Self::Archive(_) => false,
        }
    }
}

impl From<StoreError> for IngestError {
    fn from(error: StoreError) -> Self {
        IngestError::Archive(error.into())
    }
}

/// What became of an object that was kept.
#[derive(Clone, Debug)]
pub struct Filed {
    pub disposition: Disposition,
    /// It is kept as it came, cut off or broken, whatever else is said of it.
    pub is_damaged: bool,
    /// It counts as damaged because of how deep its sequences nest.
    pub is_too_deep: bool,
    pub bytes: u64,
}

impl Archive {
    /// Reads the facts of one of this site's objects. If its text is ambiguous, records the choice in `receipt`.
    pub(super) fn read_facts(
        &self,
        source: Box<dyn Source + '_>,
        syntax: &TransferSyntax,
        receipt: &mut Receipt,
    ) -> Result<ObjectFacts, IngestError> {
        let facts = ObjectFacts::read(source, syntax, &self.policy_for(receipt).map_err(ArchiveError::from)?)?;
        if let CharsetVerdict::Assumed { used, .. } = &facts.charset {
            receipt.character_set = Some(format!("{ASSUMED}{used}"));
        }
        Ok(facts)
    }

    /// Takes a data set that is in memory. `announced` is what the association said it would be. Goes on whether or not the
    /// caller looks at it: a sender that reads no answers holds up nobody else.
    pub async fn take(
        self: &Arc<Self>,
        origin: Origin,
        transfer_syntax: Uid,
        announced: Option<Announced>,
        data_set: bytes::Bytes,
    ) -> Result<Filed, IngestError> {
        let archive = self.clone();
        let taking = tokio::spawn(async move { archive.take_in(origin, transfer_syntax, announced, data_set).await });
        taking.await.map_err(|error| died(&error.to_string()))?
    }

    async fn take_in(
        self: Arc<Self>,
        origin: Origin,
        transfer_syntax: Uid,
        announced: Option<Announced>,
        data_set: bytes::Bytes,
    ) -> Result<Filed, IngestError> {
        let _keeping = self.keeping.read().await;
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let (archive, bytes) = (self.clone(), data_set.len() as u64);
        let turn = self.sealing.acquire().await.map_err(|error| died(&error.to_string()))?;
        let begun = spawn_blocking(move || archive.begin(origin, &transfer_syntax, announced, &data_set, sender));
        let Some((record, facts)) = begun.await.map_err(|error| died(&error.to_string()))?? else {
            return Ok(Filed { disposition: Disposition::Known, is_damaged: false, is_too_deep: false, bytes });
        };
        drop(turn);
        let receipt: PackReceipt = receiver.await.map_err(|_| died("the pack writer stopped"))??;
        let (archive, is_damaged) = (self.clone(), record.is_damaged);
        let (is_too_deep, observation) = (facts.damage == Some(Damage::TooDeep), facts.charset_observation);
        // Whoever closes a study holds the catalogue for as long as it takes to read it.
        let filed = spawn_blocking(move || archive.file_received(&record, receipt.id, observation));
        let disposition = filed.await.map_err(|error| died(&error.to_string()))??;
        Ok(Filed { disposition, is_damaged, is_too_deep, bytes })
    }

    /// Reads, checks, hashes, seals and queues: the part that costs processor time. `None` for a returned object.
    fn begin(
        &self,
        origin: Origin,
        transfer_syntax: &Uid,
        announced: Option<Announced>,
        data_set: &[u8],
        done: tokio::sync::oneshot::Sender<Result<PackReceipt, StoreError>>,
    ) -> Result<Option<(ObjectRecord, ObjectFacts)>, IngestError> {
        let syntax = TransferSyntax::of(transfer_syntax);
        let mut receipt = self.receipt(origin, transfer_syntax);
        let Some((description, facts)) =
            self.examine(|| in_memory(data_set, &syntax), &syntax, announced, &mut receipt)?
        else {
            return Ok(None);
        };
        // The receiver only goes away when the association did; the object is filed by the next start then.
        let done = Box::new(move |result| drop(done.send(result)));
        let hash = self.pixels.store(data_set, &encode(&receipt), done)?;
        let size = data_set.len() as u64;
        let is_damaged = describe::is_damaged(&facts);
        let record = ObjectRecord { description, receipt, hash: *hash.digest(), size, is_damaged };
        self.prepare_metadata(&record, &syntax, data_set);
        Ok(Some((record, facts)))
    }

    /// Reads and checks an object before it is stored, and completes its receipt. `None` for a returned object.
    fn examine<'a>(
        &self,
        open: impl Fn() -> Box<dyn Source + 'a>,
        syntax: &TransferSyntax,
        announced: Option<Announced>,
        receipt: &mut Receipt,
    ) -> Result<Option<(Description, ObjectFacts)>, IngestError> {
        // The site's release would delete it.
        if self.catalogue.moved_to(&receipt.site).is_some() {
            return Err(StoreError::BrokenOff.into());
        }
        let facts = self.read_facts(open(), syntax, receipt)?;
        check_announced(announced, &facts)?;
        receipt.sop_class = facts.sop_class.as_str().to_owned();
        receipt.sop_instance = facts.sop_instance.as_str().to_owned();
        let description = self.describe_received(receipt, &facts).map_err(ArchiveError::from)?;
        if self.is_returned(&description)? {
            return Ok(None);
        }
        let view = self.catalogue.view();
        // An unreadable document may be generated.
        let seems_generated = |it: &ObjectRecord| {
            is_from_algorithm(view, it).unwrap_or(true)
                || !(algorithms::is_picture(it) || appraise(open(), syntax).is_ok_and(|it| it.is_doctors))
        };
        algorithms::mark_receipt(view, receipt, &description, &facts.instance.image_type, seems_generated)
            .map_err(ArchiveError::from)?;
        Ok(Some((description, facts)))
    }

    /// Ends an object that came in pieces. Nothing is kept of one that is refused. Blocks for the disk.
    pub fn finish_large(
        &self,
        origin: Origin,
        transfer_syntax: &Uid,
        announced: Option<Announced>,
        mut writer: tessera_storage::pixels::LargeWriter,
    ) -> Result<Filed, IngestError> {
        let _keeping = self.keeping.blocking_read();
        let mut receipt = self.receipt(origin, transfer_syntax);
        let (syntax, bytes) = (TransferSyntax::of(transfer_syntax), writer.object_bytes());
        let open = || in_file(writer.preview(), bytes, &syntax);
        let Some((description, facts)) = self.examine(open, &syntax, announced, &mut receipt)? else {
            return Ok(Filed { disposition: Disposition::Known, is_damaged: false, is_too_deep: false, bytes });
        };
        writer.set_envelope(&encode(&receipt))?;
        let done = writer.finish()?;
        let (hash, size) = (*done.hash.digest(), done.object_bytes);
        let record = ObjectRecord { description, receipt, hash, size, is_damaged: describe::is_damaged(&facts) };
        let is_too_deep = facts.damage == Some(Damage::TooDeep);
        let disposition = self.file_received(&record, done.id, facts.charset_observation)?;
        Ok(Filed { disposition, is_damaged: record.is_damaged, is_too_deep, bytes: done.object_bytes })
    }

    /// The receipt of what this node itself brings in.
    pub(super) fn receipt_here(&self, transfer_syntax: &Uid) -> Receipt {
        let served = self.config.site.iter().find(|it| self.catalogue.moved_to(it.id.as_str()).is_none());
        Receipt {
            version: RECEIPT_VERSION,
            calling_ae: String::new(),
            called_ae: String::new(),
            address: String::new(),
            received_ms: now_ms(),
            sop_class: String::new(),
            sop_instance: String::new(),
            transfer_syntax: transfer_syntax.as_str().to_owned(),
            site: served.unwrap_or_else(|| self.config.default_site()).id.as_str().to_owned(),
            known_sender: true,
            character_set: None,
            fetched_from: None,
        }
    }

    pub(super) fn receipt(&self, origin: Origin, transfer_syntax: &Uid) -> Receipt {
        let (mut receipt, is_listed) = (self.receipt_here(transfer_syntax), self.is_listed(&origin));
        match origin {
            Origin::Import => {}
            Origin::Cloud { name, site, issuer } => {
                (receipt.calling_ae, receipt.site, receipt.called_ae) = (name, site, issuer);
                receipt.address = CLOUD_ADDRESS.to_owned();
            }
            Origin::Algorithm { site, user } => (receipt.site, receipt.calling_ae) = (site.as_str().to_owned(), user),
            Origin::Upload { site } => receipt.site = site.as_str().to_owned(),
            Origin::Association { calling_ae, called_ae, address }
            | Origin::Retrieval { calling_ae, called_ae, address } => {
                receipt.known_sender = is_listed;
                let device = self.devices.sender(&calling_ae, address);
                let device = device.or_else(|| self.devices.identify(&calling_ae, address));
                receipt.character_set = device.as_ref().and_then(|device| device.character_set.clone());
                let site = device.and_then(|device| device.site.clone());
                let site = site.or_else(|| self.moved_site_of(&calling_ae, &called_ae, address));
                receipt.site = site.as_ref().unwrap_or(&self.config.site_for(&called_ae).id).as_str().to_owned();
                receipt.address = address.to_string();
                (receipt.calling_ae, receipt.called_ae) = (calling_ae, called_ae);
            }
        }
        receipt
    }

    /// The moved site for which a device sends. The configuration may no longer have it.
    fn moved_site_of(&self, calling_ae: &str, called_ae: &str, address: std::net::IpAddr) -> Option<SiteId> {
        let device = self.devices.registered().get(calling_ae.trim()).cloned();
        let site = device.filter(|it| it.addresses.contains(&address.to_canonical())).and_then(|it| it.site.clone());
        let is_unclaimed = self.config.site.iter().all(|it| it.ae_title != called_ae);
        site.filter(|it| self.catalogue.moved_to(it.as_str()).is_some())
            .or_else(|| self.catalogue.moved_first_site().filter(|_| is_unclaimed))
    }

    /// Whether an object is another site's that this node sent to a device. Its holder keeps it, so it is dropped.
    fn is_returned(&self, description: &Description) -> Result<bool, ArchiveError> {
        Ok(outside::is_returned(self.catalogue.view(), description)?)
    }

    fn admits(&self, calling_ae: &str, address: std::net::IpAddr) -> bool {
        self.config.dicom.accept_unknown_senders || self.devices.sender(calling_ae, address).is_some()
    }

    /// Whether what comes from there is indexed.
    pub(super) fn is_listed(&self, origin: &Origin) -> bool {
        match origin {
            Origin::Import
            | Origin::Upload { .. }
            | Origin::Algorithm { .. }
            | Origin::Retrieval { .. }
            | Origin::Cloud { .. } => true,
            Origin::Association { calling_ae, address, .. } => self.admits(calling_ae, *address),
        }
    }

    /// Describes an object that is about to be filed, and notes an infant's age, which no description holds.
    pub(super) fn describe_received(
        &self,
        receipt: &Receipt,
        facts: &ObjectFacts,
    ) -> Result<Description, catalogue::CatalogueError> {
        let description = match receipt.address == CLOUD_ADDRESS {
            true => Description { issuer: receipt.called_ae.clone(), ..describe::from_facts(facts, "") },
            false => self.describe_at(&receipt.site, facts)?,
        };
        // An unlisted sender must not unlink a study that is already here.
        if receipt.known_sender || catalogue::study(self.catalogue.view(), &description.study)?.is_none() {
            self.catalogue.note_infant_age(&description, &facts.patient.age)?;
        }
        Ok(description)
    }

    /// Describes a site's object. Without an issuer of its own, it gets the one that the site had at its study date.
    pub fn describe_at(&self, site: &str, facts: &ObjectFacts) -> Result<Description, catalogue::CatalogueError> {
        let mut description = describe::from_facts(facts, self.issuer_of(site));
        if facts.patient.issuer.is_empty()
            && !self.config.former_issuer.is_empty()
            && let Some(former) = catalogue::numberings::implied(self.catalogue.view(), site, &description)?
        {
            description.issuer = former;
        }
        Ok(description)
    }

    pub fn issuer_of(&self, site: &str) -> &str {
        let site = self.config.site.iter().find(|known| known.id.as_str() == site);
        &site.unwrap_or_else(|| self.config.default_site()).issuer
    }

    /// Files an object that has just arrived, and remembers what its text proved about its sender.
    fn file_received(
        &self,
        record: &ObjectRecord,
        receipt: ReceiptId,
        observation: Option<Observation>,
    ) -> Result<Disposition, ArchiveError> {
        // Nobody would repeat a filed report, what the viewer saves, or an algorithm's result.
        let ObjectRecord { description: it, receipt: sent, .. } = record;
        if (sent.address.is_empty() && missing::may_be_made_here(it)) || algorithms::is_result_receipt(sent) {
            self.carry(record)?;
        }
        let disposition = self.file(record, receipt)?;
        self.learn_charset(&record.receipt, observation)?;
        Ok(disposition)
    }

    /// Files a durable object in the catalogue, and tells the packs that it is filed.
    pub fn file(&self, record: &ObjectRecord, receipt: ReceiptId) -> Result<Disposition, ArchiveError> {
        let disposition = self.file_with(record, Batch::new())?;
        self.pixels.settled(receipt);
        Ok(disposition)
    }

    /// As `file`, in one write with `batch`; the packs are not told.
    pub(super) fn file_with(&self, record: &ObjectRecord, mut batch: Batch) -> Result<Disposition, ArchiveError> {
        let _writing = self.catalogue.lock();
        let disposition =
            catalogue::classify_and_record(self.catalogue.view(), record, record.receipt.received_ms, &mut batch)?;
        if disposition == Disposition::New {
            flags::note(self.catalogue.view(), record, &mut batch)?;
        }
        self.catalogue.submit(batch)?;
        Ok(disposition)
    }
}

fn died(why: &str) -> IngestError {
    StoreError::Dead { cause: why.to_owned() }.into()
}

/// The data set is what the association said it would be.
pub(super) fn check_announced(announced: Option<Announced>, facts: &ObjectFacts) -> Result<(), IngestError> {
    let Some((class, instance)) = announced else { return Ok(()) };
    check("SOP Class UID", &class, &facts.sop_class)?;
    check("SOP Instance UID", &instance, &facts.sop_instance)
}

/// What a receipt says that was announced; nothing for an import.
pub(super) fn announced_in(receipt: &Receipt) -> Option<Announced> {
    ReceivedUid::from_value(receipt.sop_class.as_bytes()).zip(ReceivedUid::from_value(receipt.sop_instance.as_bytes()))
}

/// Invalid UIDs are not compared: toolkits shorten or replace them in the command, and the object must still be kept.
fn check(what: &'static str, announced: &ReceivedUid, data_set: &ReceivedUid) -> Result<(), IngestError> {
    if announced == data_set || !announced.is_valid() || !data_set.is_valid() {
        return Ok(());
    }
    let (announced, data_set) = (announced.as_str().to_owned(), data_set.as_str().to_owned());
    Err(IngestError::Mismatch { what, announced, data_set })
}
