//! Journals merges of patient IDs, and undoes them.
//!
//! The journal holds what each patient had before the merge, and an undo gives that back. Whatever else the two have
//! may be either's, so it fails safe: what opens images ends, denials hold for both, and the rest is listed. A merge
//! that only a crosswalk row attests has an empty journal.

mod journal;
mod record;
mod replay;
mod rows;
mod undo;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use tessera_consensus::UnixMillis;
use tessera_policy::Identifier;

use self::record::Merge;
pub use self::record::{Listed, Undone};
use super::{CrosswalkLoader, Identities, IdentityError, IdentityReview, PatientInput, PatientRecord};
use crate::catalogue::quarantine::Justification;
use crate::features::audit::{Action, Audit, Concerning};
use crate::features::consent::Consents;
use crate::features::orders::Orders;
use crate::retry::Trigger;
use crate::store::{Ordered, Store, tables};
use crate::{Caller, Result};

/// An older merge is found by its patient.
const LISTED_MAX: usize = 100;

/// Lists a merge under each of its patient IDs, and under the empty term.
static NEWEST: Ordered<Merge> = Ordered {
    name: "newest",
    terms: |it| vec![Vec::new(), it.retired.id.canonical_bytes(), it.survivor.id.canonical_bytes()],
    position: |it| !it.made.as_ref().map_or(0, |(at, _)| at.0),
};

tables! {
    /// Retired and surviving patient ID: what each had before their merge.
    MERGES: Table<[u8], Merge> {
        number: Prefix::Merges, scope: Node, key: By(<[u8]>::to_vec), format: Frozen, indexes: [NEWEST], owner: Patient,
        restore: Backup, correction: Follows, deletion: When("the merge is undone"),
    }
    /// Retired and surviving patient ID: their merge and its undo.
    UNDONE_MERGES: Table<[u8], Merge> {
        number: Prefix::UndoneMerges, scope: Node, key: By(<[u8]>::to_vec), format: Frozen, indexes: [], owner: Patient,
        restore: Restriction, correction: Kept, deletion: When("an operator allows the merge again"),
    }
}

/// A merge as it is listed, with each patient as they were known before it.
pub struct MergeEntry {
    pub retired: (Identifier, PatientRecord),
    pub survivor: (Identifier, PatientRecord),
    /// When and by whom, if it was journalled.
    pub made: Option<(UnixMillis, String)>,
    pub undone: Option<Undone>,
}

pub struct Merges {
    pub(crate) identities: Arc<Identities>,
    pub(crate) input: Arc<PatientInput>,
    pub(crate) crosswalk: Arc<CrosswalkLoader>,
    pub(crate) review: Arc<IdentityReview>,
    pub(crate) orders: Arc<Orders>,
    pub(crate) consents: Arc<Consents>,
    pub(crate) audit: Arc<Audit>,
    pub(crate) store: Arc<Store>,
    /// Held while a merge is made or undone, but not while keys are awaited.
    pub(crate) changing: futures::lock::Mutex<()>,
    pub(crate) retry: Trigger,
}

impl From<Merge> for MergeEntry {
    fn from(Merge { retired, survivor, made, undo, .. }: Merge) -> Self {
        let [retired, survivor] = [retired, survivor].map(|party| (party.id, party.shown));
        Self { retired, survivor, made, undone: undo.map(|undo| undo.report) }
    }
}

impl Merges {
    /// The merges of one patient, or the latest of all. Those that were made or undone last come first.
    pub async fn list(self: &Arc<Self>, caller: &Caller, patient: Option<&str>) -> Result<Vec<MergeEntry>> {
        let qualified = patient.map(|text| self.input.qualify(caller, text));
        let patient = qualified.as_deref();
        let about = patient.map_or(Concerning::Nobody, |text| Concerning::Patient(text.to_owned()));
        self.audit.record_access(caller, Action::Search, about, "merges".into()).await?;
        let aliases = patient.map(|text| self.input.aliases(&self.input.parse(text)?)).transpose()?;
        let (review, user, ids) = (self.review.clone(), caller.clone(), aliases.clone());
        let is_wanted = move |retired: &Identifier, survivor: &Identifier| {
            aliases.as_ref().is_none_or(|ids| ids.contains(retired) || ids.contains(survivor))
                && [retired, survivor].into_iter().all(|id| review.manages(&user, id).unwrap_or(false))
        };
        let this = self.clone();
        let read = move || {
            let undone = UNDONE_MERGES.select(&this.store, |it| is_wanted(&it.retired.id, &it.survivor.id))?;
            Result::<Vec<_>>::Ok(
                this.standing(ids.as_deref(), is_wanted)?.into_iter().chain(undone).map(MergeEntry::from).collect(),
            )
        };
        let mut all = self.review.runtime.offload(read).await?;
        all.sort_by_key(|it| Reverse(it.undone.as_ref().map(|undone| undone.at).or(it.made.as_ref().map(|it| it.0))));
        all.truncate(LISTED_MAX);
        let patients = all.iter().flat_map(|it| [&it.retired.0, &it.survivor.0]);
        let patients = patients.map(|id| Concerning::Local(caller.site.clone(), id.clone())).collect();
        self.audit.record_listed(caller, "merges", patients).await?;
        Ok(all)
    }

    /// Forgets that the merges of a retired ID were undone, so that the feed may make them again.
    pub async fn allow(&self, caller: &Caller, retired: &str, reason: &str) -> Result<()> {
        let (why, id) = (Justification::new(&caller.user, reason)?, self.patient_id(caller, retired)?);
        let _changing = self.changing.lock().await;
        let undone = UNDONE_MERGES.select(&self.store, |it| it.retired.id == id)?;
        if undone.is_empty() {
            return Err(IdentityError::NotMerged.into());
        }
        if undone.iter().any(Merge::is_being_undone) {
            return Err(IdentityError::UndoPending.into());
        }
        for merge in undone {
            for side in merge.undo.iter().flat_map(|undo| &undo.sides) {
                self.identities.change_separations(&side.ids, |it| it.refused.clear())?;
            }
            UNDONE_MERGES.remove(&self.store, &merge.name())?;
            self.record_for_both(caller, &merge, Action::IdentityDecided, format!("allow merge: {}", why.reason)).await;
        }
        self.store.sync().await
    }

    /// A retired ID, unless it or an ID that it is merged into is another site's.
    fn patient_id(&self, caller: &Caller, typed: &str) -> Result<Identifier> {
        let id = self.identities.issuers.of_typed(&self.input.parse(&self.input.qualify(caller, typed))?);
        let rows = self.identities.rows.of(&id)?;
        for party in rows.iter().filter(|row| row.is_merge()).map(|row| row.parsed.identifier()).chain([&id]) {
            if !self.review.manages(caller, party)? {
                return Err(IdentityError::OtherSite.into());
            }
        }
        Ok(id)
    }

    /// The journalled merges of these patient IDs, or of all, newest first.
    fn journalled(&self, ids: Option<&[Identifier]>) -> Result<impl Iterator<Item = Result<Merge>>> {
        let terms = ids.map_or(vec![Vec::new()], |ids| ids.iter().map(Identifier::canonical_bytes).collect());
        Ok(MERGES.ordered(&self.store, &NEWEST, terms, None)?.map(|found| Ok(found?.1)))
    }

    /// The journalled merges that retired one of these IDs.
    fn retiring(&self, ids: &[Identifier]) -> Result<Vec<Merge>> {
        self.journalled(Some(ids))?.filter(|it| it.as_ref().map_or(true, |it| ids.contains(&it.retired.id))).collect()
    }

    /// The newest merges in force whose retired and surviving IDs are wanted. Each of them has one of any `ids`.
    fn standing(
        &self,
        ids: Option<&[Identifier]>,
        is_wanted: impl Fn(&Identifier, &Identifier) -> bool,
    ) -> Result<Vec<Merge>> {
        let is_listed = |it: &Result<Merge>| it.as_ref().map_or(true, |it| is_wanted(&it.retired.id, &it.survivor.id));
        let mut found = self.journalled(ids)?.filter(is_listed).take(LISTED_MAX).collect::<Result<Vec<_>>>()?;
        let by_rows = if found.len() < LISTED_MAX { self.identities.rows.merged(ids)? } else { BTreeMap::new() };
        for (retired, survivor) in by_rows.iter().filter(|(retired, survivor)| is_wanted(retired, survivor)) {
            if found.len() < LISTED_MAX && self.retiring(std::slice::from_ref(retired))?.is_empty() {
                found.push(Merge::of(self.party(retired)?, self.party(survivor)?));
            }
        }
        Ok(found)
    }

    async fn record_for_both(&self, caller: &Caller, merge: &Merge, action: Action, detail: String) {
        for party in [&merge.retired, &merge.survivor] {
            let about = Concerning::Patient(party.id.reveal_command_form());
            self.audit.record_change(caller, action, about, detail.clone()).await;
        }
    }
}
