//! The old node's steps: it assigns the site's ledger records, exports its data, and finally deletes it.

use std::collections::BTreeSet;
use std::io::{self, Read};

use tessera_consensus::keys::SigningKey;
use tessera_consensus::wire::encode;
use tessera_consensus::{SiteId, kernel};
use tessera_federation::blind::envelope::{Envelope, seal_to};
use tessera_federation::wire::v1::Tag;
use tessera_policy::ConsentId;
use tessera_storage::engine::Batch;
use zeroize::Zeroizing;

use super::folder::{self, Item, Joined, KEY_CONTEXT, MANIFEST, Manifest, RECEIPT, Receipt, Sealed};
use super::walk::{Sink, normalised};
use super::{Contents, DEPARTURES, Departure, Digest, Folder, Handover, Pixels, refused};
use crate::catalogue::ObjectRecord;
use crate::catalogue::handover::{Object, Place, Study};
use crate::features::former::{CARRIED_DENIALS, FORMER_FEDERATIONS};
use crate::ports::ImageError;
use crate::store::moving::{LeftOut, Record};
use crate::{Caller, Result, SiteError, message};

const PAGE_BYTES: usize = if cfg!(test) { 1024 } else { 1 << 20 };
const NAMED_STUDIES_MAX: usize = 20;
const GROUP_OBJECTS: usize = 128;

#[derive(Default)]
struct LedgerRecords(BTreeSet<Tag>, BTreeSet<ConsentId>);

impl Sink for LedgerRecords {
    fn ledger_records(&mut self, tags: Vec<Tag>, consents: Vec<ConsentId>) {
        self.0.extend(tags);
        self.1.extend(consents);
    }
}

struct Writer<'a> {
    folder: Sealed<'a>,
    pixels: &'a dyn Pixels,
    skips_unreadable: bool,
    page: Vec<Item>,
    page_bytes: usize,
    pages: Vec<Digest>,
    contents: Contents,
    left_out: LeftOut,
}

impl<'a> Writer<'a> {
    fn push(&mut self, item: Item) -> Result<()> {
        self.page_bytes += encode(&item).len();
        self.page.push(item);
        if self.page_bytes >= PAGE_BYTES { self.end_page() } else { Ok(()) }
    }

    fn end_page(&mut self) -> Result<()> {
        let bytes = Zeroizing::new(encode(&std::mem::take(&mut self.page)));
        let id = self.folder.id(&bytes);
        let name = folder::file_name(&id, 0);
        self.page_bytes = 0;
        self.pages.push(id);
        if self.folder.has(&name, bytes.len() as u64) { Ok(()) } else { self.folder.write(&name, &bytes) }
    }

    fn open(&self, object: &Object) -> Result<Box<dyn Read + 'a>> {
        Ok(self.pixels.open(&object.record)?.ok_or_else(|| ImageError("not stored".into()))?)
    }

    fn write_bytes(&self, group: &[Object]) -> Result<()> {
        let chunks = self.folder.chunks(group);
        if chunks.iter().all(|(name, size)| self.folder.has(name, *size)) {
            return Ok(());
        }
        let mut bytes = Joined::new(group.iter().filter(|it| it.has_bytes).map(|it| self.open(it)));
        for (name, size) in chunks {
            let (mut chunk, study) = (vec![0; size as usize], &group[0].record.description.study);
            bytes.read_exact(&mut chunk).map_err(|error| {
                refused(message!(
                    "cannot read an image of the study {study} ({error}): run `tessera repair`, or leave it out with \
                     --skip-unreadable"
                ))
            })?;
            self.folder.write(&name, &chunk)?;
        }
        Ok(())
    }

    fn write_group(&mut self, mut group: Vec<Object>) -> Result<()> {
        // An image that its PACS dropped may have been evicted from the cache before.
        for it in group.iter_mut().filter(|it| it.place == Place::Superseded) {
            it.has_bytes = !matches!(self.pixels.open(&it.record), Ok(None));
        }
        match self.write_bytes(&group) {
            Err(_) if self.skips_unreadable => {
                for it in group.iter_mut().filter(|it| it.has_bytes) {
                    it.has_bytes = self.open(it).is_ok_and(|mut bytes| io::copy(&mut bytes, &mut io::sink()).is_ok());
                    self.contents.unreadable += u64::from(!it.has_bytes);
                    self.left_out.studies.extend((!it.has_bytes).then(|| it.record.description.study.clone()));
                }
                self.write_bytes(&group)?;
            }
            written => written?,
        }
        for it in group.iter().filter(|it| it.has_bytes) {
            self.contents.objects += 1;
            self.contents.bytes += it.record.size;
        }
        self.push(Item::Objects(group))
    }
}

impl Sink for Writer<'_> {
    fn records(&mut self, records: Vec<Record>, _: Batch) -> Result<()> {
        self.contents.records += records.len() as u64;
        records.into_iter().try_for_each(|it| self.push(Item::Record(it)))
    }

    fn objects(&mut self, study: Option<Study>, objects: Vec<Object>) -> Result<()> {
        self.left_out.after_ms = own(&objects).fold(self.left_out.after_ms, |ms, it| ms.max(it.receipt.received_ms));
        let mut rest = &objects[..];
        while !rest.is_empty() {
            let totals = rest.iter().take(GROUP_OBJECTS).scan(0, |bytes, it| {
                *bytes += it.record.size;
                (*bytes <= folder::CHUNK_BYTES).then_some(())
            });
            let (group, later) = rest.split_at(totals.count().max(1));
            self.write_group(group.to_vec())?;
            rest = later;
        }
        self.contents.studies += u64::from(study.is_some());
        study.map_or(Ok(()), |it| self.push(Item::Study(Box::new(it))))
    }
}

fn own(objects: &[Object]) -> impl Iterator<Item = &ObjectRecord> {
    objects.iter().filter(|it| !matches!(it.place, Place::Evidence(_))).map(|it| &it.record)
}

/// Adds the studies with later objects. A restored node accepts those until it learns of the move again.
impl Sink for LeftOut {
    fn objects(&mut self, _: Option<Study>, objects: Vec<Object>) -> Result<()> {
        let later = own(&objects).filter(|it| it.receipt.received_ms > self.after_ms);
        self.studies.extend(later.map(|it| it.description.study.clone()));
        Ok(())
    }
}

struct Remover<'a>(&'a Handover, Contents);

impl Sink for Remover<'_> {
    fn records(&mut self, _: Vec<Record>, removal: Batch) -> Result<()> {
        if removal.is_empty() { Ok(()) } else { self.0.store.submit(removal).map(drop) }
    }

    fn objects(&mut self, study: Option<Study>, objects: Vec<Object>) -> Result<()> {
        self.1.studies += u64::from(study.is_some());
        Ok(self.0.catalogue.release(study.as_ref(), &objects)?)
    }
}

impl Handover {
    fn require_exportable(&self, site: &SiteId) -> Result<()> {
        self.departure(site)?;
        if DEPARTURES.get(&self.store, site)?.is_some_and(|it| it.is_released) {
            return Err(refused(message!("the site {site} was released, so this node no longer has its data")));
        }
        if self.store.may_lack_restrictions() {
            return Err(refused(message!(
                "this node was restored: run `tessera restrictions confirm --reason TEXT` first"
            )));
        }
        let is_undecided = FORMER_FEDERATIONS.all(&self.store)?.iter().any(|it| it.awaits_decision());
        if is_undecided || !CARRIED_DENIALS.is_empty(&self.store)? {
            return Err(refused(message!(
                "a former federation's denials are not carried over yet: see `tessera status`"
            )));
        }
        Ok(())
    }

    /// Queues the commands that let the new node change the site's ledger records, and returns their number. The
    /// commands that the outbox had at the move must be settled first, and these before the export.
    pub fn assign(&self, site: &SiteId) -> Result<usize> {
        self.require_exportable(site)?;
        let mut found = LedgerRecords::default();
        self.walk(site, &mut found)?;
        let drafts = self.assignments(site, found.0, found.1)?;
        let count = drafts.len();
        drafts.into_iter().try_for_each(|it| self.commands.enqueue(vec![it], Batch::new()).map(drop))?;
        Ok(count)
    }

    /// Writes the files that the folder lacks, and then its manifest. `signing` is this node's command key.
    pub fn export(
        &self,
        (caller, signing): (&Caller, &SigningKey),
        site: &SiteId,
        (folder, pixels): (&dyn Folder, &dyn Pixels),
        skips_unreadable: bool,
    ) -> Result<Contents> {
        let (to, fence) = self.require_exportable(site).and_then(|()| self.departure(site))?;
        if folder::read_signed::<Manifest>(&self.ledger, folder, MANIFEST).is_ok_and(|(it, _)| it.fence != fence) {
            return Err(refused(message!("the folder holds another move: use an empty folder")));
        }
        self.store.submit(self.audited(caller, message!("exported the site {site}"))?)?;
        // No record has this name, so the secret is not on disk.
        let secret = self.store.vault().key_in(&DEPARTURES.schema, &encode(&("folder-key", site, fence)));
        let key = Zeroizing::new(blake3::derive_key("tessera/v4/handover/key", &secret));
        let (page, page_bytes, pages, contents, left_out) = Default::default();
        let sealed = Sealed::new(self, folder, &key);
        let mut writer =
            Writer { folder: sealed, pixels, skips_unreadable, page, page_bytes, pages, contents, left_out };
        let issuers = self.walk(site, &mut writer)?;
        writer.end_page()?;
        let key = kernel::node(self.ledger.state(), &to)?
            .and_then(|it| {
                seal_to(&it.keys.sealing, Envelope::KeyShare, KEY_CONTEXT, &*key, &mut self.runtime.rng()).ok()
            })
            .ok_or_else(|| SiteError::inconsistent("the ledger has no such record"))?;
        let Writer { pages, contents, left_out, .. } = writer;
        let issuer = normalised(&self.config.site_or_default(site.as_str()).issuer);
        let ledger_size = self.ledger.replica().certified_size().0;
        let former = self.former_issuers(site)?;
        let manifest = Manifest {
            site: site.clone(),
            fence,
            ledger_size,
            key,
            pages,
            contents,
            left_out,
            issuer,
            former,
            issuers,
        };
        folder::write_signed((&self.ledger, signing), folder, MANIFEST, &manifest).map(|()| contents)
    }

    fn receipt(&self, site: &SiteId, folder: &dyn Folder) -> Result<Receipt> {
        let (to, fence) = self.departure(site)?;
        match folder::read_signed::<Receipt>(&self.ledger, folder, RECEIPT) {
            Ok((it, by)) if (&it.site, it.fence, by) == (site, fence, to) => Ok(it),
            _ => Err(refused(message!(
                "the folder has no valid receipt for {site}: run `tessera site import` with it at the new node"
            ))),
        }
    }

    /// Deletes the site's data, if the new node's receipt in the folder covers all of it. The node must then restart.
    pub fn release(&self, caller: &Caller, site: &SiteId, folder: &dyn Folder) -> Result<Contents> {
        let mut left_out = self.receipt(site, folder)?.left_out;
        self.walk(site, &mut left_out)?;
        if left_out.studies.is_empty() {
            return self.release_with_loss(caller, site, folder);
        }
        let count = left_out.studies.len();
        tracing::warn!(studies = ?left_out.studies, "these studies did not move completely");
        let uids = Vec::from_iter(left_out.studies.into_iter().take(NAMED_STUDIES_MAX)).join(", ");
        Err(refused(message!(
            "nothing was deleted, because {count} studies did not move completely ({uids}): check them and the \
             quarantine at the new node, have the devices send what is missing, then add --accept-loss"
        )))
    }

    /// The same, even if the new node lacks some of it.
    pub fn release_with_loss(&self, caller: &Caller, site: &SiteId, folder: &dyn Folder) -> Result<Contents> {
        let fence = self.receipt(site, folder)?.fence;
        self.store.submit(self.audited(caller, message!("released the site {site}"))?)?;
        let mut remover = Remover(self, Contents::default());
        let walked = self.walk(site, &mut remover);
        self.identities.rows.clear_cache();
        walked?;
        DEPARTURES.write(&self.store, site, &Departure { fence, is_released: true }).map(|_| remover.1)
    }
}
