//! An examination leaves the federation's ledger for good: `tessera erase`.
//!
//! What this hospital registered of it, in all revisions and amendments, is erased at every hospital; that something was there, and
//! who erased it, stays. From the first moment on the node gives the examination to nobody, whether or not the core can be reached,
//! and copies at other hospitals close when the entry reaches them. Not here: this hospital's own images, which its archive keeps for
//! as long as it must.

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::{Context, bail, ensure};
use serde::{Deserialize, Serialize};
use tessera_consensus::kernel::erasure;
use tessera_consensus::{Lane, UnixMillis};
use tessera_federation::history;
use tessera_federation::machine;
use tessera_federation::outbox::Draft;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, ErasurePublic, Tag};
use tessera_storage::engine::Batch;

use super::registrar::{Registration, matter_of_nothing};
use super::vault::Shelf;
use super::{Member, locked};
use crate::control::wire::{EraseCall, EraseDone};

/// Characters of the reason and of a name.
const TEXT_CHARS_MAX: usize = 1_000;
/// The operator's decision; the machine knows no other reason.
const BY_DECISION: u16 = 1;

/// Who decided it, when and why.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Decided {
    by: String,
    reason: String,
    at: UnixMillis,
}

impl Member {
    /// Whether an examination of this hospital is withdrawn or erased, here or by the ledger's word.
    pub(super) fn is_taken_out(&self, study: &str) -> anyhow::Result<bool> {
        let decided: Option<Decided> = self.vault.get(&**self.archive.engine(), Shelf::Erased, study.as_bytes())?;
        if decided.is_some() {
            return Ok(true);
        }
        let Some(known) = self.registration(study)? else { return Ok(false) };
        Ok(machine::tag(self.replica.view(), &known.tag)?.is_some_and(|record| record.withdrawn.is_some()))
    }

    /// Whether an operator erased a study, here or by the ledger's record. A withdrawal alone is no erasure.
    pub(super) fn was_erased(&self, known: &Registration) -> anyhow::Result<bool> {
        let decided: Option<Decided> =
            self.vault.get(&**self.archive.engine(), Shelf::Erased, known.study.as_bytes())?;
        let Some(record) = machine::tag(self.replica.view(), &known.tag)? else { return Ok(decided.is_some()) };
        Ok(decided.is_some() || erasure::erased_by(self.replica.view(), record.index)?.is_some())
    }

    /// Erases what was registered of one examination.
    pub async fn erase(self: &Arc<Self>, call: EraseCall) -> anyhow::Result<EraseDone> {
        let EraseCall { study, reason, by } = call;
        ensure!(!reason.trim().is_empty(), "a reason is required: it is recorded with the decision");
        let is_short = |text: &str| text.chars().count() <= TEXT_CHARS_MAX;
        ensure!(
            is_short(&reason) && is_short(&by),
            "the reason and the user name must each have at most {TEXT_CHARS_MAX} characters"
        );
        let known = self.registration(&study)?;
        let known = known.with_context(|| format!("this hospital has not registered study {study}"))?;
        self.give_no_more(&study, Decided { by, reason, at: self.recorded_now() }).await?;
        // What follows may need the core. Whoever asks again goes on here.
        let mut records = self.withdrawn_records(&study)?;
        records.push((known.identifier, known.record));
        let mut keys = Vec::new();
        for identifier in records.iter().map(|(identifier, _)| identifier).collect::<BTreeSet<_>>() {
            keys.extend(self.keys_of(identifier, true).await?);
        }
        let (records, ticket) = {
            // Nobody registers anything meanwhile.
            let _placing = locked(&self.placing);
            let known = self.registration(&study)?.context("the registration no longer exists")?;
            ensure!(
                !self.is_on_its_way(&known.tag)?,
                "the study is no longer disclosed to anyone, but its registration is still pending: retry when it is \
                 certified (`tessera status`)"
            );
            let found = history::look_up(&self.replica, &keys)?;
            let tags = records.iter().map(|(_, record)| found.records_of(&known.site, *record));
            let tags = tags.collect::<Result<Vec<_>, _>>().map(|tags| tags.concat()).map_err(|problem| {
                anyhow::anyhow!(
                    "cannot read all of this hospital's records for the patient; retry later: {}",
                    problem.cause
                )
            })?;
            ensure!(!tags.is_empty(), "all ledger records of the study are already erased");
            for tag in &tags {
                if let Some(foreign) = self.foreign(tag)? {
                    bail!("this node no longer discloses the study to anyone, but cannot erase it: {foreign}");
                }
            }
            (tags.len() as u64, self.outbox.enqueue(tags.into_iter().map(draft).collect(), Batch::new())?)
        };
        self.durable(ticket).await?;
        self.wake_sender();
        Ok(EraseDone { records })
    }

    /// From here on, whether or not the core can be reached.
    async fn give_no_more(&self, study: &str, decided: Decided) -> anyhow::Result<()> {
        let mut batch = Batch::new();
        self.vault.put(&mut batch, Shelf::Erased, study.as_bytes(), &decided);
        let ticket = self.archive.engine().submit(batch)?;
        self.durable(ticket).await?;
        // What is on its way is decided again.
        self.refuses_more();
        Ok(())
    }
}

fn draft(tag: Tag) -> Draft {
    let public = ErasurePublic { version: v1::VERSION, tag, reason: BY_DECISION }.to_bytes();
    Draft { lane: Lane::Urgent, kind: v1::ERASURE, public, sealed: None, matter: matter_of_nothing() }
}
