//! How a retrieval names a study, and which manifest that name stands for.
//!
//! A hidden study has no ledger record, and a new one has none yet. Its reference is then derived from its objects with
//! this node's secret key, so nothing need be stored, and nobody can form it without the holder's offer.

use tessera_federation::RecordId;
use tessera_federation::retrieve::wire::v1::StudyRef;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{Manifest, ObjectStatus};
use tessera_federation::wire::v2::UNREGISTERED;

use super::registrations::MANIFESTS;
use super::{Registrations, record};
use crate::Result;
use crate::catalogue::{self, StudyRecord};

type Salt = [u8; 16];

/// How many successive existence-only records of one study get a derived ID.
const GENERATIONS: u8 = 16;

impl Registrations {
    /// The study's newest revision if the ledger has all of its objects, and otherwise an unregistered one.
    pub(crate) fn reference_to(&self, study: &StudyRecord) -> Result<StudyRef> {
        let uid = &study.description.study;
        let known = self.get(uid)?.filter(|_| !self.is_awaited(uid).unwrap_or(true));
        let stored = known.map(|known| self.stored_manifest(known.record, known.revision)).transpose()?.flatten();
        let is_current = |manifest: &Manifest| match manifest.status() {
            ObjectStatus::Declared => study.is_declared(),
            ObjectStatus::Verified => manifest.objects.len() == study.objects as usize,
        };
        let (manifest, salt) = match stored.filter(|(manifest, _)| is_current(manifest)) {
            Some(stored) => stored,
            None => self.unregistered_manifest(study)?,
        };
        let (commitment, Manifest { site, study_uid, record, revision, .. }) = (manifest.commitment(&salt), manifest);
        Ok(StudyRef { site, record, revision, study_uid, commitment })
    }

    /// `None` if this node no longer has that version of the study.
    pub(crate) fn manifest_for(&self, wanted: &StudyRef) -> Result<Option<(Manifest, Salt)>> {
        if wanted.revision != UNREGISTERED {
            return self.stored_manifest(wanted.record, wanted.revision);
        }
        let study = catalogue::study(self.catalogue.view(), wanted.study_uid.as_str())?;
        let present = study.map(|study| self.unregistered_manifest(&study)).transpose()?;
        Ok(present.filter(|(manifest, _)| manifest.record == wanted.record))
    }

    pub(crate) fn stored_manifest(&self, record: RecordId, revision: u32) -> Result<Option<(Manifest, Salt)>> {
        self.manifest(record, revision)?.map(|it| Ok((Manifest::from_bytes(&it.manifest)?, it.salt))).transpose()
    }

    fn unregistered_manifest(&self, study: &StudyRecord) -> Result<(Manifest, Salt)> {
        let objects = catalogue::objects_of(self.catalogue.view(), &study.description.study, None)?;
        let unnamed =
            record::manifest(study, &objects, &study.site.parse()?, RecordId::from_bytes([0; 16]), UNREGISTERED)?;
        let (record, salt) = self.local_record_id(&unnamed.to_bytes());
        Ok((Manifest { record, ..unnamed }, salt))
    }

    /// The IDs for a study's existence-only records, in the order of their use. Such a record shows no UID, so only its
    /// ID lets this node find it again after a restore.
    pub(super) fn concealed_record_ids(&self, uid: &str) -> Vec<RecordId> {
        let id =
            |generation| self.local_record_id(&[b"concealed\0".as_slice(), &[generation], uid.as_bytes()].concat()).0;
        (0..GENERATIONS).map(id).collect()
    }

    /// A record ID and a salt that only this node can derive from `content`.
    pub(crate) fn local_record_id(&self, content: &[u8]) -> (RecordId, Salt) {
        let secret = MANIFESTS.vault_key(&self.store, content);
        let (mut record, mut salt) = ([0; 16], [0; 16]);
        let mut output =
            blake3::Hasher::new_derive_key("tessera 2026-12 unregistered record").update(&secret).finalize_xof();
        output.fill(&mut record);
        output.fill(&mut salt);
        (RecordId::from_bytes(record), salt)
    }
}
