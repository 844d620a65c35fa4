//! Harvests a cloud, which is an archive with the studies of many hospitals.
//!
//! A study is indexed only under the site and issuer that the cloud's table or a person gives it, and only while no
//! other node represents that site. One whose assignment a person changes is withdrawn, emptied, and indexed again.
//! A change in what the cloud states never reassigns a study: it waits for a person.

mod issuers;
mod listing;
mod older_rule;
mod origin;
mod review;
mod table;
mod worker;

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

pub use self::review::{CloudStatus, TableEffect, WaitingStudy};
pub use self::table::AssignmentRow;
pub(super) use self::table::Matcher;
use super::{HarvestError, Harvests};
use crate::catalogue::declared::{self, Entry, Presence, State};
use crate::catalogue::sources::{self, Doubt, Sourced, Standing, Target};
use crate::catalogue::{self, StudyRecord, annotations, copies, outside, removal};
use crate::lock;
use crate::store::moving::moves;
use crate::store::{OwnStudy, tables};

type Result<T, E = HarvestError> = std::result::Result<T, E>;

#[derive(Default, Serialize, Deserialize)]
struct StoredTable {
    version: u32,
    rows: Vec<AssignmentRow>,
}

/// It counts for as long as the cloud states the same institutions and issuers.
#[derive(Serialize, Deserialize)]
struct Decision {
    stated: BTreeSet<(String, String)>,
    target: Target,
}

tables! {
    /// Cloud: the table that assigns its studies to sites.
    CLOUD_TABLES: Table<str, StoredTable> {
        number: 660, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Node, restore: Restriction, correction: Impersonal, deletion: Never("there is one for each cloud"),
    }
    /// Study UID: the site to which a person has assigned a cloud's study.
    CLOUD_DECISIONS: Table<str, Decision> {
        number: 661, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Study, restore: Restriction, correction: Impersonal, deletion: Never("the cloud may list the study again"),
    }
}

moves! {
    find [CLOUD_DECISIONS] |packer, study: &OwnStudy| {
        packer.take(&CLOUD_DECISIONS, &study.0)?;
    }
}

fn stated(record: &Sourced) -> BTreeSet<(String, String)> {
    record.sources.iter().map(|it| (it.institution.clone(), it.issuer.clone())).collect()
}

/// What a study's assignment calls for.
struct Placement {
    /// As it is to be stored.
    record: Sourced,
    /// Set if this node is to index the study.
    target: Option<Target>,
    /// It is indexed under something else.
    is_misfiled: bool,
}

impl Harvests {
    pub(super) fn is_cloud(&self, device: &str) -> bool {
        self.pacs.clouds().iter().any(|it| it == device)
    }

    /// Whether this node alone represents a site, and has its restrictions.
    fn serves(&self, site: &str) -> Result<bool> {
        let Some(own) = self.config.sites.iter().find(|it| it.id.as_str() == site) else { return Ok(false) };
        Ok(self.config.is_own(&own.id)
            && !self.ledger.has_other_node(&own.id)?
            && !self.store.is_arriving(&self.ledger, &own.id)?)
    }

    /// Whether a catalogued study follows a cloud's corrections.
    pub(super) fn follows_cloud(&self, study: &StudyRecord, entry: &Entry) -> Result<bool> {
        let is_assigned = match entry.state {
            State::Held => sources::get(self.catalogue.view(), &entry.device, &study.description.study)?
                .and_then(|it| it.filed)
                .is_some_and(|it| it.site == study.site),
            state => State::INDEXED.contains(&state),
        };
        Ok(is_assigned && self.serves(&study.site)?)
    }

    /// `None` until a table is saved.
    fn matcher(&self, cloud: &str) -> Result<Option<Arc<Matcher>>> {
        let mut cached = lock(&self.matchers);
        if !cached.contains_key(cloud)
            && let Some(table) = CLOUD_TABLES.get(&self.store, cloud)?
        {
            cached.insert(cloud.to_owned(), Arc::new(Matcher::new(&table.rows)));
        }
        Ok(cached.get(cloud).cloned())
    }

    /// The study, if it came into the catalogue from this cloud.
    fn indexed(&self, record: &Sourced) -> Result<Option<(StudyRecord, Entry)>> {
        Ok(self.indexed_from(&record.cloud, &record.study)?.filter(|(_, entry)| entry.state != State::Held))
    }

    /// Decides without changing anything.
    fn placement(&self, record: &Sourced, matcher: Option<&Matcher>) -> Result<Placement> {
        let (indexed, uid) = (self.indexed(record)?, record.study.as_str());
        let filed = indexed.as_ref().map(|(study, entry)| {
            record
                .filed
                .clone()
                .filter(|it| it.site == study.site)
                .unwrap_or_else(|| self.target(&study.site, &entry.patient.issuer))
        });
        let has_left = filed.as_ref().is_some_and(|it| self.store.moved_to(&it.site).is_some());
        let decision = CLOUD_DECISIONS.get(&self.store, uid)?.filter(|it| it.stated == stated(record));
        let assigned = match (decision, matcher) {
            (Some(decision), _) if !has_left => Ok(decision.target),
            (None, Some(matcher)) if !has_left => match self.by_table(matcher, record, None)? {
                Ok(target) if self.is_unreviewed(record, filed.as_ref(), &target, matcher)? => Err(Doubt::Changed),
                assigned => assigned,
            },
            // Studies keep their assignment when their site moves, at the new node until that has a table.
            _ => filed.clone().ok_or(Doubt::Unmatched),
        };
        let is_misfiled = filed.is_some()
            && (assigned.as_ref().ok() != filed.as_ref() || removal::is_emptied(self.catalogue.view(), uid)?);
        let is_served = assigned.as_ref().map_or(Ok(false), |it| self.serves(&it.site))?;
        let standing = match (&assigned, &indexed) {
            (Err(doubt), _) => Standing::Waiting(*doubt),
            (_, Some(_)) if !is_served && !is_misfiled => Standing::Settled,
            _ if !is_served => Standing::LeftOut,
            (_, Some((study, entry))) if is_misfiled && self.is_in_use(study, entry)? => {
                Standing::Waiting(Doubt::InUse)
            }
            _ if is_misfiled || record.standing != Standing::Settled => Standing::Due,
            _ => Standing::Settled,
        };
        let target = assigned.ok().filter(|_| is_served && !matches!(standing, Standing::Waiting(_)));
        let record = Sourced { filed: filed.or_else(|| target.clone()), standing, ..record.clone() };
        Ok(Placement { record, target, is_misfiled })
    }

    /// Whether the table gives a study another target than it had only because the cloud describes it differently.
    fn is_unreviewed(
        &self,
        record: &Sourced,
        filed: Option<&Target>,
        target: &Target,
        matcher: &Matcher,
    ) -> Result<bool> {
        if filed == Some(target) {
            return Ok(false);
        }
        let Some(stored) = sources::get(self.catalogue.view(), &record.cloud, &record.study)? else { return Ok(false) };
        if stored.standing == Standing::Waiting(Doubt::Changed) {
            return Ok(true);
        }
        if stored.sources == record.sources {
            return Ok(false);
        }
        if filed.is_some() {
            return Ok(true);
        }
        // It was left out, or is not indexed yet.
        let former = match CLOUD_DECISIONS.get(&self.store, &record.study)? {
            Some(decision) => Some(decision.target),
            None => self.by_table(matcher, &stored, None)?.ok(),
        };
        Ok(former.is_some_and(|former| former != *target))
    }

    /// Withdraws a misfiled study, and stores its record. Hold the study's lock.
    fn place(&self, record: &Sourced) -> Result<Placement> {
        let (view, uid) = (self.catalogue.view(), record.study.as_str());
        let placed = self.placement(record, self.matcher(&record.cloud)?.as_deref())?;
        if placed.is_misfiled && !declared::is_deleted(view, uid)? {
            let batch = self.audited(None, uid, "withdrawn: its hospital or issuer in the cloud has changed")?;
            self.catalogue.set_presence_with(batch, uid, Presence::Deleted, self.now_ms())?;
            self.changes.local_change();
        }
        if sources::get(view, &record.cloud, uid)?.as_ref() != Some(&placed.record) {
            self.catalogue.set_sourced(&placed.record, true)?;
        }
        Ok(placed)
    }

    /// Whether indexing a study again would lose something, or take it for another site's copy.
    fn is_in_use(&self, study: &StudyRecord, entry: &Entry) -> Result<bool> {
        let (view, uid) = (self.catalogue.view(), study.description.study.as_str());
        Ok(study.patient != entry.patient
            || catalogue::objects_of(view, uid, None)?.iter().any(|it| it.receipt.calling_ae != entry.device)
            || self.retention.needs_images(study)?
            || outside::is_study(view, uid)?
            || annotations::is_foreign(view, &study.description)?
            || !copies::of_study(view, uid)?.is_empty())
    }

    /// In the form in which two targets can be compared.
    fn target(&self, site: &str, issuer: &str) -> Target {
        let issuer = normalised(issuer);
        let is_own = self.config.sites.iter().any(|it| it.id.as_str() == site && normalised(&it.issuer) == issuer);
        Target { site: site.to_owned(), issuer: if is_own { String::new() } else { issuer } }
    }
}

fn normalised(issuer: &str) -> String {
    catalogue::LocalPatient::of(issuer, "").issuer
}
