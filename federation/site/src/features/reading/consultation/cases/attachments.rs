//! A case's attachments. They are stored encrypted in parts, and a site asks for them once it has an assignment.

use std::sync::Arc;

use serde_bytes::ByteBuf;
use tessera_consensus::SiteId;
use tessera_federation::ConsultationId;
use tessera_storage::engine::Batch;

use super::Cases;
use crate::features::audit::Action;
use crate::features::consultation::log::writer::Change;
use crate::features::consultation::wire::{Attachment, Body, Digest};
use crate::features::consultation::{Case, CaseState, ConsultationError, invalid, required};
use crate::store::tables;
use crate::{Caller, Result, SiteError, message};

pub const ATTACHMENT_BYTES_MAX: usize = 5 << 20;
const CASE_BYTES_MAX: usize = 16 << 20;
const ATTACHMENTS_MAX: usize = 10;
const NAME_CHARS_MAX: usize = 120;
const PART_BYTES: usize = 128 * 1024;

tables! {
    /// Case, a file's hash and a number: that part of the attached file.
    ATTACHMENTS: Table<(ConsultationId, Digest, u32), ByteBuf> {
        number: Prefix::Attachments, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Case, restore: Recovered, correction: Kept, deletion: With(|case: &Case| parts_of(case)),
    }
}

#[derive(Clone)]
pub struct File {
    pub name: String,
    pub bytes: Vec<u8>,
}

fn parts_of(case: &Case) -> impl Iterator<Item = (ConsultationId, Digest, u32)> {
    case.state.attachments.iter().flat_map(|it| (0..parts(it)).map(|part| (case.id(), it.hash, part)))
}

fn parts(attachment: &Attachment) -> u32 {
    (attachment.bytes as usize).min(ATTACHMENT_BYTES_MAX).div_ceil(PART_BYTES) as u32
}

/// Checks new files against the limits. One that the case already has is left out.
pub(crate) fn describe(known: &[Attachment], files: &[File]) -> Result<Vec<Attachment>> {
    let mut all = known.to_vec();
    for File { name, bytes } in files {
        let name = required("attachments", name.rsplit(['/', '\\']).next().unwrap_or_default(), NAME_CHARS_MAX)?;
        if bytes.is_empty() {
            return Err(invalid("attachments", message!("{name} is empty").carried()));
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

impl Cases {
    pub(crate) fn put_files(&self, change: &mut Change, files: &[File]) {
        for File { bytes, .. } in files {
            let hash = *blake3::hash(bytes).as_bytes();
            for (part, bytes) in (0..).zip(bytes.chunks(PART_BYTES)) {
                let name = (change.record.id, hash, part);
                ATTACHMENTS.put(&self.store, &mut change.batch, &name, &ByteBuf::from(bytes));
            }
        }
    }

    fn part(&self, case: ConsultationId, hash: &Digest, part: u32) -> Result<Option<ByteBuf>> {
        ATTACHMENTS.get(&self.store, &(case, *hash, part))
    }

    /// `None` unless all parts are here and match the hash.
    pub(crate) fn whole(&self, case: ConsultationId, attachment: &Attachment) -> Result<Option<Vec<ByteBuf>>> {
        let read = (0..parts(attachment)).rev().map(|part| self.part(case, &attachment.hash, part));
        let Some(mut all) = read.map(Result::transpose).collect::<Option<Result<Vec<_>>>>().transpose()? else {
            return Ok(None);
        };
        all.reverse();
        let mut hasher = blake3::Hasher::new();
        all.iter().for_each(|part| _ = hasher.update(part));
        Ok((*hasher.finalize().as_bytes() == attachment.hash).then_some(all))
    }

    /// The parts arrive in order, so the last one tells.
    pub fn has_attachment(&self, case: &Case, attachment: &Attachment) -> Result<bool> {
        Ok(self.part(case.id(), &attachment.hash, parts(attachment).saturating_sub(1))?.is_some())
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
        let detail = message!("attachment of consultation {}", case.id());
        self.audit.log_access(caller, Action::Export, case.subject(), detail).await?;
        Ok(File { name: attachment.name.clone(), bytes })
    }

    /// At an expert's site: asks for what it has not asked for since its last assignment began.
    pub(crate) fn want_attachments(&self, change: &mut Change, state: &CaseState, site: &SiteId) -> Result<()> {
        if !state.assignments.iter().any(|it| it.has_access && it.offer.expert.site == *site) {
            change.record.wanted.retain(|(by, _)| by != site);
            return Ok(());
        }
        for it @ Attachment { hash, .. } in state.attachments.iter().take(2 * ATTACHMENTS_MAX) {
            if change.record.wanted.insert((site.clone(), *hash)) && self.whole(change.record.id, it)?.is_none() {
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

    /// At a restored owner: asks a party for the attachments that are not here.
    pub(crate) fn want_lost_attachments(&self, change: &mut Change, state: &CaseState, from: &SiteId) -> Result<()> {
        for it in &state.attachments {
            if self.whole(change.record.id, it)?.is_none() {
                self.writer.send(
                    &mut change.batch,
                    (state.owner(), from),
                    change.record.id,
                    Body::WantAttachment(it.hash),
                )?;
            }
        }
        Ok(())
    }

    /// Queues an attachment for the case's owner, or once for a site that has an assignment.
    pub(crate) fn send_attachment(
        &self,
        change: &mut Change,
        state: &CaseState,
        (from, to): (&SiteId, &SiteId),
        hash: Digest,
    ) -> Result<()> {
        let Some(attachment) = state.attachments.iter().find(|it| it.hash == hash) else { return Ok(()) };
        let is_assigned = state.assignments.iter().any(|it| it.has_access && it.offer.expert.site == *to)
            && !change.record.is_outlined_for(state, to);
        if to == state.owner() || (is_assigned && change.record.wanted.insert((to.clone(), hash))) {
            for (part, bytes) in (0..).zip(self.whole(change.record.id, attachment)?.unwrap_or_default()) {
                self.writer.send(
                    &mut change.batch,
                    (from, to),
                    change.record.id,
                    Body::AttachmentPart { hash, part, bytes },
                )?;
            }
        }
        Ok(())
    }

    /// Returns whether the case has such a part. A whole attachment is never overwritten.
    pub(crate) fn take_part(
        &self,
        mut batch: Batch,
        case: &Arc<Case>,
        (hash, part): (Digest, u32),
        bytes: &ByteBuf,
    ) -> Result<bool> {
        // A merged log may have the attachments of two.
        let found =
            case.state.attachments.iter().take(2 * ATTACHMENTS_MAX).find(|it| it.hash == hash && part < parts(it));
        let Some(attachment) = found.filter(|_| bytes.len() <= PART_BYTES) else { return Ok(false) };
        if self.whole(case.id(), attachment)?.is_some() {
            return Ok(true);
        }
        ATTACHMENTS.put(&self.store, &mut batch, &(case.id(), hash, part), bytes);
        self.store.submit(batch)?;
        if case.is_own() && self.whole(case.id(), attachment)?.is_some() {
            // These sites asked while it was missing.
            let mut change = Change::of(case);
            change.record.wanted.retain(|it| it.1 != hash);
            for (site, _) in case.record.wanted.iter().filter(|it| it.1 == hash) {
                self.send_attachment(&mut change, &case.state, (case.state.owner(), site), hash)?;
            }
            self.writer.commit(change)?;
        }
        Ok(true)
    }
}
