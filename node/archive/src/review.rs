//! What the command line asks about what was put aside: a list, one item, decisions made and to be made.
//! Names and numbers of patients are shown: the control socket is for people of this site.
//! Not here: what a decision does, which is [`crate::releasing`]'s.

use std::collections::BTreeSet;
use std::fs::File;
use std::sync::Arc;

use anyhow::Context;
use tessera_api::archive::{
    DecisionShown, QuarantineDecideCall, QuarantineDecideDone, QuarantineDecisionsCall, QuarantineDecisionsDone,
    QuarantineListCall, QuarantineListDone, QuarantineShowCall, QuarantineShowDone, QuarantineShown,
};
use tessera_api::progress::{Progress, Reporter};
use tessera_api::{Error, Result, require};
use tessera_base::internal::spawn_blocking;
use tessera_base::time::rfc3339;
use tessera_site::catalogue::quarantine::{self, Decision, Item, ItemId, Justification, Outcome, Reason, Selection};
use tessera_site::catalogue::{self, Description, Disposition, ObjectRecord, Quarantine};
use tessera_site::message;
use tessera_storage::pixels::ObjectHash;

use crate::Archive;
use crate::messages::{quarantine_sentence, reason_sentence};
use crate::releasing::Action;

/// Items that one call shows, or decides about.
pub const ITEMS_MAX: usize = 10_000;

fn ids(texts: &[String]) -> Result<BTreeSet<ItemId>> {
    let parsed: Result<BTreeSet<_>, _> = texts.iter().map(|text| ItemId::parse(text)).collect();
    let ids = parsed.map_err(|error| Error::refused(message!("{error}; `tessera quarantine` lists the IDs")))?;
    require!(ids.len() <= ITEMS_MAX, "at most {ITEMS_MAX} items at a time");
    Ok(ids)
}

impl Archive {
    pub async fn aside(self: &Arc<Self>, call: QuarantineListCall) -> Result<QuarantineListDone> {
        self.quarantined_at(None, call).await
    }

    /// The quarantined items of one site, or of all.
    pub async fn quarantined_at(
        self: &Arc<Self>,
        site: Option<String>,
        call: QuarantineListCall,
    ) -> Result<QuarantineListDone> {
        let selection = match (call.all_from, call.items.is_empty()) {
            (Some(title), true) => Selection::From(title),
            (Some(_), false) => return Err(Error::refused("specify items or a sender, not both")),
            (None, true) => Selection::All,
            (None, false) => Selection::Items(ids(&call.items)?),
        };
        let archive = self.clone();
        let limit = (call.limit as usize).min(ITEMS_MAX);
        let selected = move || {
            let view = archive.catalogue.view();
            let is_visible = |item: &Item| site.as_ref().is_none_or(|site| quarantine::is_of_site(view, item, site));
            quarantine::selected_where(view, &selection, limit, is_visible)
        };
        let (items, count) = spawn_blocking(selected).await??;
        Ok(QuarantineListDone { count, items: items.iter().map(shown).collect() })
    }

    pub async fn look(self: &Arc<Self>, call: QuarantineShowCall) -> anyhow::Result<QuarantineShowDone> {
        let archive = self.clone();
        spawn_blocking(move || {
            let item = archive.items(&[call.item])?.pop().context("no quarantined item has this ID")?;
            if let Some(to) = &call.to {
                let named = || to.display().to_string();
                archive.write_file(&item.record, to).with_context(named)?;
                let directory = to.parent().map_or(Ok(()), |directory| File::open(directory)?.sync_all());
                directory.with_context(named)?;
            }
            archive.shown_whole(&item)
        })
        .await?
    }

    fn items(&self, texts: &[String]) -> Result<Vec<Item>> {
        Ok(quarantine::selected(self.catalogue.view(), &Selection::Items(ids(texts)?), ITEMS_MAX)?.0)
    }

    fn shown_whole(&self, item: &Item) -> anyhow::Result<QuarantineShowDone> {
        let record = &item.record;
        let current = catalogue::object(self.catalogue.view(), &record.description.sop_instance)?;
        Ok(QuarantineShowDone {
            item: shown(item),
            series_uid: record.description.series.clone(),
            transfer_syntax: record.receipt.transfer_syntax.clone(),
            hash: ObjectHash::blake3(record.hash).to_string(),
            called_ae: record.receipt.called_ae.clone(),
            differs: match (item.reason, &current) {
                (Reason::Variant, Some(current)) => differences(current, record),
                _ => Vec::new(),
            },
            release: self.release_would(item)?,
        })
    }

    fn release_would(&self, item: &Item) -> anyhow::Result<String> {
        if item.reason == Reason::Variant {
            return Ok(
                "it replaces the object with the same UID in a new revision of the study; that object is kept as \
                 superseded"
                    .into(),
            );
        }
        Ok(match catalogue::classify_by_content(self.catalogue.view(), &item.record)? {
            Disposition::New => "it is added to its study".into(),
            Disposition::Known => {
                "it only leaves the quarantine, because the archive already has an identical object".into()
            }
            Disposition::Variant => "it becomes a variant of an object that is in the archive".into(),
            Disposition::Quarantined(why) => format!("not possible: {}", quarantine_sentence(why)),
        })
    }

    pub async fn decide_on(
        self: &Arc<Self>,
        call: QuarantineDecideCall,
        reporter: Reporter,
    ) -> Result<QuarantineDecideDone> {
        let justification = Justification::new(&call.by, &call.reason).map_err(Error::refused)?;
        let action = if call.release { Action::Release } else { Action::Discard };
        let archive = self.clone();
        let done = spawn_blocking(move || archive.decide_all(&call.items, action, &justification, &reporter));
        done.await?
    }

    fn decide_all(
        &self,
        numbers: &[String],
        action: Action,
        justification: &Justification,
        reporter: &Reporter,
    ) -> Result<QuarantineDecideDone> {
        let mut done = QuarantineDecideDone::default();
        let mut items = self.items(numbers)?;
        // As they came, so that the first of several resends is the one that is filed.
        items.reverse();
        let here: BTreeSet<ItemId> = items.iter().map(Item::id).collect();
        for id in ids(numbers)?.into_iter().filter(|id| !here.contains(id)) {
            done.refused.push((id.as_str().to_owned(), "the item is not quarantined".into()));
        }
        let total = items.len() as u64;
        let mut count = 0;
        self.decide(&items, action, justification, |item, became| {
            match became {
                Ok(Outcome::Filed) => done.filed += 1,
                Ok(Outcome::KnownAlready) => done.known_already += 1,
                Ok(Outcome::Variant) => done.variants += 1,
                Ok(Outcome::InPlaceOf(_)) => done.replaced += 1,
                Ok(Outcome::Discarded) => done.discarded += 1,
                Err(error) => done.refused.push((item.id().as_str().to_owned(), error.to_string())),
            }
            count += 1;
            let stage = if action == Action::Release { "releasing" } else { "discarding" };
            let (objects_done, objects_total) = (count, total);
            reporter.step(Progress { stage: stage.into(), objects_done, objects_total, ..Progress::default() });
        })
        .map_err(Error::internal)?;
        let QuarantineDecideDone { filed, known_already, variants, replaced, discarded, refused } = &done;
        let stay = refused.len();
        tracing::info!(
            by = justification.by,
            filed,
            known_already,
            variants,
            replaced,
            discarded,
            stay,
            "quarantine decisions recorded"
        );
        Ok(done)
    }

    pub async fn decided(self: &Arc<Self>, call: QuarantineDecisionsCall) -> anyhow::Result<QuarantineDecisionsDone> {
        let archive = self.clone();
        let limit = (call.limit as usize).min(ITEMS_MAX);
        let (decisions, count) =
            spawn_blocking(move || quarantine::decisions(archive.catalogue.view(), limit)).await??;
        let decisions = decisions.into_iter().map(|(id, decision)| decision_shown(&id, &decision));
        Ok(QuarantineDecisionsDone { count, decisions: decisions.collect() })
    }
}

fn shown(item: &Item) -> QuarantineShown {
    shown_as(&item.id(), item.reason, &item.record)
}

fn shown_as(id: &ItemId, why: Reason, record: &ObjectRecord) -> QuarantineShown {
    let (d, receipt) = (&record.description, &record.receipt);
    QuarantineShown {
        item: id.as_str().to_owned(),
        received: rfc3339(receipt.received_ms),
        sender: match receipt.calling_ae.as_str() {
            "" => "an import".into(),
            token if receipt.address.is_empty() => token.into(),
            title => format!("{title} at {}", receipt.address),
        },
        sop_instance: d.sop_instance.clone(),
        study_uid: d.study.clone(),
        why: match why {
            Reason::Quarantined(Quarantine::Damaged) => reason_sentence(why).to_owned(),
            _ if record.is_damaged => format!("{}; {}", reason_sentence(why), quarantine_sentence(Quarantine::Damaged)),
            _ => reason_sentence(why).to_owned(),
        },
        bytes: record.size,
        patient: format!("{}/{}", d.issuer, d.patient_id),
        patient_name: d.patient_name.clone(),
        study_date: d.study_date.clone(),
        modality: d.modality.clone(),
        description: d.study_description.clone(),
    }
}

fn decision_shown(id: &ItemId, decision: &Decision) -> DecisionShown {
    let became = match decision.outcome {
        Outcome::Filed => "released into its study".into(),
        Outcome::KnownAlready => "released; the archive already had an identical object".into(),
        Outcome::Variant => "released as a variant".into(),
        Outcome::InPlaceOf(hash) => format!("released, replacing {}", ObjectHash::blake3(hash)),
        Outcome::Discarded => "discarded".into(),
    };
    let item = shown_as(id, decision.reason, &decision.record);
    let Justification { by, reason } = decision.justification.clone();
    DecisionShown { decided: rfc3339(decision.decided_ms), by, reason, became, item }
}

/// What a reviewer looks at: the words of both, where they differ, and their sizes.
fn differences(current: &ObjectRecord, variant: &ObjectRecord) -> Vec<(String, String, String)> {
    type Field = fn(&Description) -> &str;
    let fields: [(&str, Field); 16] = [
        ("patient's name", |d| &d.patient_name),
        ("sex", |d| &d.sex),
        ("birth date", |d| &d.birth_date),
        ("study date", |d| &d.study_date),
        ("study time", |d| &d.study_time),
        ("study description", |d| &d.study_description),
        ("accession number", |d| &d.accession),
        ("referring physician", |d| &d.referring_physician),
        ("institution", |d| &d.institution),
        ("modality", |d| &d.modality),
        ("body part", |d| &d.body_part),
        ("series", |d| &d.series),
        ("series description", |d| &d.series_description),
        ("instance number", |d| &d.instance_number),
        ("manufacturer", |d| &d.manufacturer),
        ("device", |d| &d.device_model),
    ];
    let (there, here) = (&current.description, &variant.description);
    let words = fields.iter().map(|(what, of)| ((*what).to_owned(), of(there).to_owned(), of(here).to_owned()));
    let size = |d: &Description| format!("{} x {} x {}", d.columns, d.rows, d.frames);
    let others = [
        ("columns x rows x frames".to_owned(), size(there), size(here)),
        (
            "transfer syntax".to_owned(),
            current.receipt.transfer_syntax.clone(),
            variant.receipt.transfer_syntax.clone(),
        ),
        ("bytes".to_owned(), current.size.to_string(), variant.size.to_string()),
    ];
    words.chain(others).filter(|(_, there, here)| there != here).collect()
}
