//! Journals merges of patient IDs, and undoes them.
//!
//! The journal holds what each patient had before the merge, and an undo gives that back. Whatever else the two have
//! may be either's, so it fails safe: what opens images ends, denials hold for both, and the rest is listed. A merge
//! that only a crosswalk row attests has an empty journal.

mod journal;
mod orders;
mod record;
mod replay;
mod rows;
mod undo;

use std::collections::BTreeMap;
use std::sync::Arc;

use tessera_consensus::UnixMillis;
use tessera_policy::Identifier;

pub(crate) use self::orders::{PatientOrders, Placed};
use self::record::Merge;
pub use self::record::{Listed, Undone};
use super::{CrosswalkLoader, IdentityReview, PatientRecord};
use crate::catalogue::quarantine::Justification;
use crate::features::audit::{Action, Audit, Concerning};
use crate::features::consent::Consents;
use crate::features::encounters::Encounters;
use crate::features::patients::{Identities, IdentityError, PatientInput};
use crate::retry::Trigger;
use crate::store::moving::{AllPatients, moves};
use crate::store::{Cursor, Ordered, Page, Paging, Store, tables};
use crate::{Caller, Result, message};

/// Lists a merge under each of its patient IDs, and under the empty term.
static NEWEST: Ordered<Merge> = Ordered {
    name: "newest",
    terms: |it| vec![Vec::new(), it.retired.id.canonical_bytes(), it.survivor.id.canonical_bytes()],
    position: |it| !it.made.as_ref().map_or(0, |(at, _)| at.0),
};

fn terms_of(ids: Option<&[Identifier]>) -> Vec<Vec<u8>> {
    ids.map_or(vec![Vec::new()], |ids| ids.iter().map(Identifier::canonical_bytes).collect())
}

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

moves! {
    find [MERGES, UNDONE_MERGES] |packer, _: &AllPatients| {
        for table in [&MERGES, &UNDONE_MERGES] {
            packer.each(table, |packer, it| {
                let ids = [&it.retired.id, &it.survivor.id];
                if !packer.has_rows_of(ids[0])? && !packer.has_rows_of(ids[1])? {
                    return Ok(());
                }
                ids.iter().try_for_each(|id| packer.patient(id))?;
                let is_shared = !ids.iter().all(|id| packer.is_exclusive(id));
                packer.sharing(is_shared, |packer| packer.take(table, &it.name()))
            })?;
        }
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
    pub(crate) orders: Arc<dyn PatientOrders>,
    pub(crate) encounters: Encounters,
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
    /// A merge's watermark is a position in the ledger. In a new ledger, every consent counts as made since the merge.
    pub(crate) fn reset_watermarks(store: &crate::store::Store) -> Result<()> {
        MERGES.rewrite(store, |merge| {
            merge.consents = Default::default();
            true
        })
    }

    /// The merges of one patient, or of all. Those that were made or undone last come first.
    pub async fn list(self: &Arc<Self>, caller: &Caller, patient: Option<&str>) -> Result<Vec<MergeEntry>> {
        Ok(self.page(caller, patient, Paging::ALL).await?.items)
    }

    /// A page of [`Self::list`].
    pub async fn page(
        self: &Arc<Self>,
        caller: &Caller,
        patient: Option<&str>,
        paging: Paging,
    ) -> Result<Page<MergeEntry>> {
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
        let page = self.review.runtime.offload(move || this.read_page(ids.as_deref(), is_wanted, paging)).await?;
        let patients = page.items.iter().flat_map(|it| [&it.retired.0, &it.survivor.0]);
        let patients = patients.map(|id| Concerning::Local(caller.site.clone(), id.clone())).collect();
        self.audit.record_listed(caller, "merges", patients).await?;
        Ok(page)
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
            let both = [&merge.retired, &merge.survivor].map(|it| Concerning::Patient(it.id.reveal_command_form()));
            let (both, detail) = (Concerning::Each(both.into()), message!("allow merge: {}", why.reason));
            let mut batch = self.audit.batch_about(caller, Action::IdentityDecided, &both, &detail)?;
            UNDONE_MERGES.delete(&self.store, &mut batch, &merge.name());
            self.store.submit(batch)?;
        }
        self.audit.sync().await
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
        Ok(MERGES.ordered(&self.store, &NEWEST, terms_of(ids), None)?.map(|found| Ok(found?.1)))
    }

    /// The journalled merges that retired one of these IDs.
    fn retiring(&self, ids: &[Identifier]) -> Result<Vec<Merge>> {
        self.journalled(Some(ids))?.filter(|it| it.as_ref().map_or(true, |it| ids.contains(&it.retired.id))).collect()
    }

    /// The merge in force that retired an ID, from the journal or else from the crosswalk's rows.
    fn standing(&self, retired: &Identifier) -> Result<Option<Merge>> {
        let ids = std::slice::from_ref(retired);
        if let merge @ Some(_) = self.retiring(ids)?.pop() {
            return Ok(merge);
        }
        let survivor = self.identities.rows.merged(Some(ids))?.remove(retired);
        survivor.map(|it| Ok(Merge::of(self.party(retired)?, self.party(&it)?))).transpose()
    }

    /// The merges whose retired and surviving IDs are wanted. Each of them has one of any `ids`.
    fn read_page(
        &self,
        ids: Option<&[Identifier]>,
        is_wanted: impl Fn(&Identifier, &Identifier) -> bool,
        paging: Paging,
    ) -> Result<Page<MergeEntry>> {
        let cursor = |at: u64, pair: [&Identifier; 2]| {
            Cursor::new(!at, self.store.vault().name_hash(&pair.map(Identifier::canonical_bytes).concat()))
        };
        let (is_listed, needed) =
            (|it: &Merge| is_wanted(&it.retired.id, &it.survivor.id), paging.limit.saturating_add(1));
        let standing = MERGES.ordered(&self.store, &NEWEST, terms_of(ids), paging.after)?;
        let standing = standing.filter(|found| found.as_ref().map_or(true, |it| is_listed(&it.1)));
        let mut found = standing.take(needed).collect::<Result<Vec<_>>>()?;
        // Merges that only the crosswalk's rows show have no time, and come last.
        if found.get(paging.limit).is_none_or(|it| it.0.position() == u64::MAX) {
            let (rows, enough) = (self.identities.rows.merged(ids)?, needed.saturating_add(found.len()));
            let rows = BTreeMap::from_iter(rows.iter().map(|pair| (cursor(0, pair.into()), pair)));
            for (at, (retired, survivor)) in rows.into_iter().filter(|it| Some(it.0) > paging.after) {
                if found.len() < enough
                    && is_wanted(retired, survivor)
                    && self.retiring(std::slice::from_ref(retired))?.is_empty()
                {
                    found.push((at, Merge::of(self.party(retired)?, self.party(survivor)?)));
                }
            }
        }
        for it in UNDONE_MERGES.select(&self.store, is_listed)? {
            let at = it.undo.as_ref().map_or(0, |undo| undo.report.at.0);
            found.push((cursor(at, [&it.retired.id, &it.survivor.id]), it));
        }
        paging.take(Cursor::sorted(found.into_iter().map(|(at, it)| (at, it.into()))))
    }
}
