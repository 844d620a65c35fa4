//! Carries the restrictions of the federations that the node has left into the present one.
//!
//! Each former federation is read once, before the site starts. Every step can be repeated, and the summary is written
//! last, so an interrupted start or a restore of an earlier backup only reads it again.

mod patients;
mod report;

use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_consensus::replica::Replica;
use tessera_consensus::{FederationId, SiteId, kernel};
use tessera_federation::machine::documents;

use crate::features::audit::Audit;
use crate::features::consent::{Recorder, void_codes};
use crate::features::former::{FORMER_FEDERATIONS, FORMER_SITES, FormerSite};
use crate::features::identity::Merges;
use crate::features::patients::Identities;
use crate::features::policy::{Policy, PolicyDocument};
use crate::features::registration::{Registrations, has_changed_federation};
use crate::ledger::{AccessChanges, Ledger};
use crate::patient_keys::PATIENT_KEYS;
use crate::store::Store;
use crate::{Result, SiteConfig, lock};

/// [`Site::joining`](crate::Site::joining) constructs it. Its state is the store's.
pub struct Joining {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) recorder: Arc<Recorder>,
    pub(crate) identities: Arc<Identities>,
    pub(crate) registrations: Arc<Registrations>,
    pub(crate) policy: Arc<Policy>,
    pub(crate) audit: Arc<Audit>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) changes: Arc<AccessChanges>,
}

/// At the first start in another federation, ends what the node stores that would mean something else there.
pub(crate) fn leave_former(store: &Store, present: FederationId) -> Result<()> {
    if has_changed_federation(store, present)? {
        void_codes(store)?;
        Merges::reset_watermarks(store)?;
        // The node may be returning. It must then read this federation again when it next leaves.
        FORMER_FEDERATIONS.remove(store, &present)?;
    }
    Ok(())
}

impl Joining {
    /// The former federations whose ledgers need not be opened again.
    pub fn carried(&self) -> Result<Vec<FederationId>> {
        Ok(FORMER_FEDERATIONS.select(&self.store, |it| it.known_until.is_some())?.iter().map(|it| it.id).collect())
    }

    /// Reads the ledgers of former federations, and notes those that are missing. Call it after
    /// [`Restrictions::open`](crate::features::restrictions::Restrictions::open), before the site starts. It blocks.
    pub fn carry_over(&self, ledgers: &[Replica]) -> Result<()> {
        let (present, carried) = (self.ledger.replica().federation(), self.carried()?);
        let mut due = Vec::new();
        for replica in ledgers.iter().filter(|it| it.federation() != present && !carried.contains(&it.federation())) {
            due.push((kernel::time(replica.view())?, replica));
        }
        // The newest rules win.
        due.sort_by_key(|(time, _)| *time);
        for (_, replica) in due {
            self.carry_sites(replica)?;
            self.carry_patients(replica.federation(), Some(replica))?;
        }
        let used = [PATIENT_KEYS.federations(&self.store)?, self.recorder.records.federations()?].concat();
        for federation in BTreeSet::from_iter(used) {
            if federation != present && !FORMER_FEDERATIONS.contains(&self.store, &federation)? {
                self.carry_patients(federation, None)?;
            }
        }
        Ok(())
    }

    /// A site ID keeps its earliest meaning, because the oldest cases use that.
    fn carry_sites(&self, replica: &Replica) -> Result<()> {
        let mut nodes = kernel::nodes(replica.view())?;
        nodes.sort_by_key(|node| !node.is_active());
        for node in &nodes {
            for site in node.sites() {
                let (id, legal_name) = (site.id.clone(), site.legal_name.clone());
                let new = FormerSite { id, legal_name, sealing: node.keys.sealing, rules: None };
                let mut former = FORMER_SITES.get(&self.store, &site.id)?.unwrap_or(new);
                if self.config.is_own(&site.id) {
                    former.rules = rules_in(replica, &site.id)?.or(former.rules);
                }
                FORMER_SITES.write(&self.store, &site.id, &former)?;
            }
        }
        lock(&self.policy.loaded).clear();
        Ok(())
    }
}

fn rules_in(replica: &Replica, site: &SiteId) -> Result<Option<String>> {
    let (state, subject) = (replica.view(), PolicyDocument::SiteRules.subject(site));
    let Some(newest) = documents::version(state, &subject, documents::newest(state, &subject)?)? else {
        return Ok(None);
    };
    Ok(newest.text(state)?.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
}
