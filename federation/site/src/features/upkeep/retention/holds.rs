//! Legal holds. What one covers is worked out at each deletion, so it follows merges, moves and later studies.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::lock::MutexGuard;
use serde::{Deserialize, Serialize};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::Identifier;
use tessera_storage::engine::Batch;

use super::survey::Ties;
use super::{Retention, RetentionError};
use crate::catalogue::quarantine::{self, ItemId, Justification, Selection};
use crate::catalogue::{self, evidence};
use crate::features::audit::{Action, Concerning};
use crate::features::consultation::{Case, DISPUTES, Dispute};
use crate::features::laboratory::PatientHolds;
use crate::store::moving::moves;
use crate::store::tables;
use crate::text::Message;
use crate::text::wording;
use crate::{Caller, Result, message};

tables! {
    /// Legal hold: its target, patient and reason.
    pub(super) LEGAL_HOLDS: Table<str, Hold> {
        number: Prefix::LegalHolds, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Patient, restore: Restriction, correction: Kept, deletion: When("it is released"),
    }
}

moves! {
    find [LEGAL_HOLDS] |packer, _: &SiteId| {
        packer.scan(&LEGAL_HOLDS, |it| (&it.site, it.id.clone()))?;
    }
}

/// The order of variants is part of the disk format.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Target {
    Patient(String),
    Study(String),
    Case(String),
}

/// The order of fields is part of the disk format.
#[derive(Clone, Serialize, Deserialize)]
pub struct Hold {
    pub id: String,
    pub site: SiteId,
    pub target: Target,
    pub justification: Justification,
    pub at: UnixMillis,
    /// The own studies that it covered when it was placed, by which a mistyped patient is noticed.
    pub studies_found: u32,
    /// The target's patient when it was placed.
    identifiers: BTreeSet<Identifier>,
    /// The patient's IDs at other hospitals could not be looked up, so it covers all of their cases.
    is_incomplete: bool,
}

impl Hold {
    pub fn is_for_dispute(&self) -> bool {
        matches!(self.target, Target::Case(_)) && self.justification.reason.starts_with(Dispute::HEADING)
    }

    fn about(&self) -> Concerning {
        Concerning::Identifiers(self.identifiers.iter().cloned().collect())
    }

    fn detail(&self, verb: &str, reason: &str) -> Message {
        let verb = wording(verb);
        match &self.target {
            Target::Patient(_) => message!("{verb} {} on the patient: {reason}", self.id),
            Target::Study(uid) => message!("{verb} {} on study {uid}: {reason}", self.id),
            Target::Case(id) => message!("{verb} {} on consultation {id}: {reason}", self.id),
        }
    }
}

impl PatientHolds for Retention {
    /// A hold on a study or a case counts too, because the patient's laboratory results are its context.
    fn may_hold_patient(&self, patient: Identifier) -> Result<bool> {
        let (person, holds) = (self.person([patient])?, LEGAL_HOLDS.all(&self.store)?);
        Ok(self.store.may_lack_restrictions() || holds.iter().any(|it| !it.identifiers.is_disjoint(&person)))
    }
}

impl Retention {
    /// Durably places a hold. Nothing that it covers is deleted after this returns.
    pub async fn place_hold(&self, caller: &Caller, target: Target, reason: &str) -> Result<Hold> {
        let mut justification = Justification::new(&caller.user, reason)?;
        Dispute::escape(&mut justification.reason);
        let _changing = self.changing.lock().await;
        let ((target, mut identifiers, studies), mut is_incomplete) = (self.resolve(caller, target)?, false);
        if let Target::Patient(typed) = &target {
            match self.input.filed_elsewhere(typed, &self.runtime).await {
                Ok(elsewhere) => identifiers.extend(elsewhere),
                Err(_) => is_incomplete = true,
            }
        }
        let (id, site, at, studies_found) = (self.new_id(), caller.site.clone(), self.clock.now(), studies as u32);
        let hold = Hold { id, site, target, justification, at, studies_found, identifiers, is_incomplete };
        self.put_hold(caller, &hold).await?;
        Ok(hold)
    }

    /// Durably places the holds of new disputes. Repeating it after a crash places the same ones.
    pub async fn hold_disputes(&self) -> Result<()> {
        for Dispute { hold: id, case, site, by, reason } in DISPUTES.all(&self.store)? {
            let (_changing, name) = (self.changing.lock().await, id.clone());
            if DISPUTES.contains(&self.store, &name)? && self.cases.get(&case)?.is_some() {
                let caller = Caller::anonymous(site.clone());
                let (target, identifiers, studies) = self.resolve(&caller, Target::Case(case.to_string()))?;
                let (justification, at, studies_found) =
                    (Justification { by, reason }, self.clock.now(), studies as u32);
                let hold =
                    Hold { id, site, target, justification, at, studies_found, identifiers, is_incomplete: false };
                self.put_hold(&caller, &hold).await?;
            }
            DISPUTES.remove(&self.store, &name)?;
        }
        Ok(())
    }

    pub(crate) async fn run_disputes(self: Arc<Self>) -> Result<()> {
        loop {
            let changed = self.cases.on_change();
            self.hold_disputes().await?;
            changed.await;
        }
    }

    async fn put_hold(&self, caller: &Caller, hold: &Hold) -> Result<()> {
        self.retrieve_held(hold, hold.identifiers.clone())?;
        if let Target::Case(id) = &hold.target
            && let Some(case) = id.parse().ok().map(|id| self.cases.get(&id)).transpose()?.flatten()
        {
            for site in self.sites_of(&case).iter().filter(|it| caller.may_see(it.as_str())) {
                self.cases.reclaim_evidence(&case, (site, &hold.justification.by), Batch::new())?;
            }
        }
        let (detail, mut batch) = (hold.detail("placed", &hold.justification.reason), Batch::new());
        self.audit.stage(&mut batch, caller, Action::LegalHold, &self.subject_for(caller, hold), &detail)?;
        LEGAL_HOLDS.put(&self.store, &mut batch, &hold.id, hold);
        self.audit.durable(self.store.submit(batch)?).await
    }

    /// A patient's other identifiers may come from the crosswalk of a site that the caller must not see.
    fn subject_for(&self, caller: &Caller, hold: &Hold) -> Concerning {
        match &hold.target {
            Target::Patient(typed) => Concerning::Patient(self.input.qualify(caller, typed)),
            _ => hold.about(),
        }
    }

    /// The target in its usual spelling, its patient, and the number of its own studies.
    fn resolve(&self, caller: &Caller, target: Target) -> Result<(Target, BTreeSet<Identifier>, usize)> {
        match target {
            Target::Patient(text) => {
                let person =
                    self.person(self.input.aliases(&self.input.parse(&self.input.qualify(caller, &text))?)?)?;
                let studies = self.identities.studies_under(&Vec::from_iter(person.iter().cloned()))?;
                Ok((
                    Target::Patient(text.trim().to_owned()),
                    person,
                    studies.iter().filter(|it| caller.may_see(&it.site)).count(),
                ))
            }
            Target::Study(uid) => {
                let (view, uid) = (self.catalogue.view(), uid.trim().to_owned());
                match catalogue::study(view, &uid)?.filter(|it| caller.may_see(&it.site)) {
                    Some(study) => Ok((Target::Study(uid), [self.identities.resolve(&study)?.local].into(), 1)),
                    None if evidence::hashes(view, &uid)?.is_empty() && !self.cases.has_entrusted(&uid)? => {
                        Err(RetentionError::NotFound("study").into())
                    }
                    None => Ok((Target::Study(uid), BTreeSet::new(), 0)),
                }
            }
            Target::Case(id) => {
                let case = id.trim().parse().ok().map(|id| self.cases.get(&id)).transpose()?.flatten();
                let case = case.filter(|it| self.sites_of(it).iter().any(|site| caller.may_see(site.as_str())));
                let case = case.ok_or(RetentionError::NotFound("consultation"))?;
                let own = case.state.studies.iter().filter(|it| self.audit.config.is_own(&it.holder)).count();
                Ok((Target::Case(case.id().to_string()), self.ties_of_case(&case).patients, own))
            }
        }
    }

    pub async fn release_hold(&self, caller: &Caller, id: &str, reason: &str) -> Result<()> {
        let (why, _changing) = (Justification::new(&caller.user, reason)?, self.changing.lock().await);
        let hold = LEGAL_HOLDS.get(&self.store, id.trim())?;
        let hold = hold.filter(|it| caller.may_see(it.site.as_str())).ok_or(RetentionError::NotFound("legal hold"))?;
        let (detail, mut batch) = (hold.detail("released", &why.reason), Batch::new());
        self.audit.stage(&mut batch, caller, Action::LegalHold, &self.subject_for(caller, &hold), &detail)?;
        LEGAL_HOLDS.delete(&self.store, &mut batch, &hold.id);
        self.audit.durable(self.store.submit(batch)?).await?;
        self.restored.fire();
        Ok(())
    }

    /// The holds in force, newest first.
    pub async fn holds(&self, caller: &Caller) -> Result<Vec<Hold>> {
        let mut all = LEGAL_HOLDS.select(&self.store, |it| caller.may_see(it.site.as_str()))?;
        all.sort_by_key(|it| std::cmp::Reverse(it.at));
        self.audit
            .record_listed(caller, "legal holds", all.iter().map(|it| self.subject_for(caller, it)).collect())
            .await?;
        Ok(all)
    }

    /// The number of a hold's case if a restore has lost its dispute, or its ID if the whole case is lost.
    fn lost_case(&self, hold: &Hold) -> Result<Option<String>> {
        let (Target::Case(id), Some(_)) = (&hold.target, self.store.restored()) else { return Ok(None) };
        let case = id.parse().ok().map(|id| self.cases.get(&id)).transpose()?.flatten();
        let Some(case) = case else { return Ok(Some(id.clone())) };
        Ok((hold.is_for_dispute() && !case.entries().any(|it| it.is_dispute())).then(|| case.number()))
    }

    /// The cases whose dispute a restore has lost, while its hold is in force. It may block.
    pub fn lost_disputes(&self, caller: &Caller) -> Result<BTreeSet<String>> {
        let holds = LEGAL_HOLDS.all(&self.store)?;
        let own = holds.iter().filter(|it| it.is_for_dispute() && caller.may_see(it.site.as_str()));
        own.filter_map(|it| self.lost_case(it).transpose()).collect()
    }

    /// Whether a hold covers a case, or a restore may have lost one that does.
    pub(crate) fn may_hold(&self, case: &Case) -> Result<bool> {
        let holds = LEGAL_HOLDS.all(&self.store)?;
        Ok(self.store.may_lack_restrictions() || self.covering(&holds, &self.ties_of_case(case))?.is_some())
    }

    /// The first of these holds that covers something. A lost case's studies are unknown, so its hold covers the patient.
    pub(super) fn covering<'a>(&self, holds: &'a [Hold], ties: &Ties) -> Result<Option<&'a Hold>> {
        let person = self.person(ties.patients.iter().cloned())?;
        for hold in holds {
            let covers = match &hold.target {
                Target::Study(uid) => ties.studies.contains(uid),
                Target::Case(id) => {
                    ties.cases.contains(id)
                        || (!hold.identifiers.is_disjoint(&person) && self.lost_case(hold)?.is_some())
                }
                Target::Patient(typed) => {
                    // Text that has become ambiguous since must not let a case go.
                    let is_typed =
                        || self.input.outside_matcher(typed).map_or(true, |matches| person.iter().any(matches));
                    !hold.identifiers.is_disjoint(&person) || (ties.is_outside && (hold.is_incomplete || is_typed()))
                }
            };
            if covers {
                return Ok(Some(hold));
            }
        }
        Ok(None)
    }

    /// Fails if a hold covers one of these quarantined items. No hold is placed until the guard is dropped.
    pub async fn admit_discard<'a>(self: &'a Arc<Self>, items: &[String]) -> Result<MutexGuard<'a, ()>> {
        let (changing, ids) =
            (self.changing.lock().await, BTreeSet::from_iter(items.iter().flat_map(|it| ItemId::parse(it))));
        self.require_all_holds()?;
        self.offload(move |this| this.check_quarantined(ids)).await.map(|()| changing)
    }

    fn check_quarantined(&self, ids: BTreeSet<ItemId>) -> Result<()> {
        let (view, holds, count) = (self.catalogue.view(), LEGAL_HOLDS.all(&self.store)?, ids.len());
        if holds.is_empty() {
            return Ok(());
        }
        for item in quarantine::selected(view, &Selection::Items(ids), count)?.0 {
            let it = &item.record.description;
            let mut ties =
                catalogue::study(view, &it.study)?.map(|it| self.ties_of_study(&it)).transpose()?.unwrap_or_default();
            ties.studies.insert(it.study.clone());
            ties.patients.extend(self.input.filed_as(&item.record.receipt.site, &catalogue::patient_of(it)));
            if let Some(hold) = self.covering(&holds, &ties)? {
                return Err(RetentionError::Held(hold.id.clone()).into());
            }
        }
        Ok(())
    }
}
