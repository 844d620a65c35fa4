//! A case's attachments. They are stored encrypted in parts, and a site asks for them once it has an assignment.

use serde_bytes::ByteBuf;
use tessera_consensus::SiteId;
use tessera_consensus::wire::encode;
use tessera_federation::ConsultationId;
use tessera_storage::engine::Batch;

use super::wire::{Attachment, Body, Digest};
use super::writer::Change;
use super::{Case, CaseState, ConsultationError, Consultations, invalid, required};
use crate::features::audit::Action;
use crate::store::Prefix;
use crate::{Caller, Result, SiteError};

pub const ATTACHMENT_BYTES_MAX: usize = 5 << 20;
const CASE_BYTES_MAX: usize = 16 << 20;
const ATTACHMENTS_MAX: usize = 10;
const NAME_CHARS_MAX: usize = 120;
const PART_BYTES: usize = 128 * 1024;

#[derive(Clone)]
pub struct File {
    pub name: String,
    pub bytes: Vec<u8>,
}

fn part_name(case: ConsultationId, hash: &Digest, part: u32) -> Vec<u8> {
    encode(&(case, hash, part))
}

fn parts(attachment: &Attachment) -> u32 {
    (attachment.bytes as usize).min(ATTACHMENT_BYTES_MAX).div_ceil(PART_BYTES) as u32
}

/// Checks new files against the limits. One that the case already has is left out.
pub(super) fn describe(known: &[Attachment], files: &[File]) -> Result<Vec<Attachment>> {
    let mut all = known.to_vec();
    for File { name, bytes } in files {
        let name = required("attachments", name.rsplit(['/', '\\']).next().unwrap_or_default(), NAME_CHARS_MAX)?;
        if bytes.is_empty() {
            return Err(invalid("attachments", format!("{name} is empty")));
        }
        let hash = *blake3::hash(bytes).as_bytes();
        if all.iter().all(|it| it.hash != hash) {
            all.push(Attachment { name: name.replace(['\n', '\t'], " "), bytes: bytes.len() as u32, hash });
        }
        let total: usize = all.iter().map(|it| it.bytes as usize).sum();
        if bytes.len() > ATTACHMENT_BYTES_MAX || all.len() > ATTACHMENTS_MAX || total > CASE_BYTES_MAX {
            return Err(ConsultationError::AttachmentTooLarge.into());
        }
    }
    Ok(all.split_off(known.len()))
}

impl Consultations {
    pub(super) fn put_files(&self, change: &mut Change, files: &[File]) {
        for File { bytes, .. } in files {
            let hash = *blake3::hash(bytes).as_bytes();
            for (part, bytes) in (0..).zip(bytes.chunks(PART_BYTES)) {
                let name = part_name(change.record.id, &hash, part);
                self.store.put(&mut change.batch, Prefix::Attachments, &name, &ByteBuf::from(bytes));
            }
        }
    }

    fn part(&self, case: ConsultationId, hash: &Digest, part: u32) -> Result<Option<ByteBuf>> {
        self.store.get(Prefix::Attachments, &part_name(case, hash, part))
    }

    /// The parts arrive in order, so the last one tells.
    pub fn has_attachment(&self, case: &Case, attachment: &Attachment) -> Result<bool> {
        Ok(case.is_own() || self.part(case.id(), &attachment.hash, parts(attachment).saturating_sub(1))?.is_some())
    }

    /// `name` is the attachment's hash in hexadecimal.
    pub async fn attachment(&self, caller: &Caller, id: &str, name: &str) -> Result<File> {
        let case = self.find(caller, id)?;
        let found = case.state.attachments.iter().find(|it| hex::encode(it.hash) == name);
        let (attachment, mut bytes) = (found.ok_or(ConsultationError::NotFound)?, Vec::new());
        if caller.is_confined
            && !case.is_requested_by(caller)
            && !case.assignment_to(caller).is_some_and(|it| it.has_access)
        {
            return Err(ConsultationError::NotAllowed("open attachments").into());
        }
        for part in 0..parts(attachment) {
            bytes.extend(self.part(case.id(), &attachment.hash, part)?.ok_or(ConsultationError::AttachmentPending)?);
        }
        if *blake3::hash(&bytes).as_bytes() != attachment.hash {
            return Err(SiteError::inconsistent("an attachment differs from what the requesting site announced"));
        }
        let detail = format!("attachment of consultation {}", case.id());
        self.audit.record_access(caller, Action::Export, case.subject(), detail).await?;
        Ok(File { name: attachment.name.clone(), bytes })
    }

    /// At an expert's site: asks for what it has not asked for since its last assignment began.
    pub(super) fn want_attachments(&self, change: &mut Change, state: &CaseState, site: &SiteId) -> Result<()> {
        if !state.assignments.iter().any(|it| it.has_access && it.offer.expert.site == *site) {
            change.record.wanted.retain(|(by, _)| by != site);
            return Ok(());
        }
        for Attachment { hash, .. } in state.attachments.iter().take(ATTACHMENTS_MAX) {
            if change.record.wanted.insert((site.clone(), *hash)) {
                self.writer.send(
                    &mut change.batch,
                    (site, state.owner()),
                    change.record.id,
                    Body::WantAttachment(*hash),
                )?;
            }
        }
        Ok(())
    }

    /// At the owner: queues an attachment, once, for a site that has an assignment.
    pub(super) fn send_attachment(
        &self,
        change: &mut Change,
        state: &CaseState,
        to: &SiteId,
        hash: Digest,
    ) -> Result<()> {
        let is_assigned = state.assignments.iter().any(|it| it.has_access && it.offer.expert.site == *to);
        let attachment = state.attachments.iter().find(|it| it.hash == hash && is_assigned);
        let Some(attachment) = attachment.filter(|_| change.record.wanted.insert((to.clone(), hash))) else {
            return Ok(());
        };
        for part in 0..parts(attachment) {
            let bytes = self.part(change.record.id, &hash, part)?.unwrap_or_default();
            let body = Body::AttachmentPart { hash, part, bytes };
            self.writer.send(&mut change.batch, (state.owner(), to), change.record.id, body)?;
        }
        Ok(())
    }

    /// Returns whether the case has such a part.
    pub(super) fn put_part(
        &self,
        batch: &mut Batch,
        case: &Case,
        (hash, part): (Digest, u32),
        bytes: &ByteBuf,
    ) -> bool {
        let mut attachments = case.state.attachments.iter().take(ATTACHMENTS_MAX);
        let fits = bytes.len() <= PART_BYTES && attachments.any(|it| it.hash == hash && part < parts(it));
        if fits {
            self.store.put(batch, Prefix::Attachments, &part_name(case.id(), &hash, part), bytes);
        }
        fits
    }
}
