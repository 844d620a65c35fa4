//! What still restricts this node from the federations that it has left. `joining` writes it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tessera_consensus::kernel::NodeRecord;
use tessera_consensus::keys::PublicKey;
use tessera_consensus::{FederationId, SiteId, UnixMillis};
use tessera_federation::wire::v1::ConsentDetails;
use tessera_policy::{ConsentId, Identifier};

use crate::Result;
use crate::ledger::Ledger;
use crate::store::moving::moves;
use crate::store::{Ordered, Store, tables};

tables! {
    /// A federation that the node has left: what was carried over from it, and what could not be read.
    pub(crate) FORMER_FEDERATIONS: Table<FederationId, FormerFederation> {
        number: 550, scope: Node, key: By(encoded), format: Frozen, indexes: [], owner: Node, restore: Backup,
        correction: Impersonal, deletion: When("the node returns to that federation"),
    }
    /// Site: the hospital that had this ID in a former federation, and an own site's access rules there.
    pub(crate) FORMER_SITES: Table<SiteId, FormerSite> {
        number: 551, scope: Node, key: By(encoded), format: Frozen, indexes: [], owner: Node, restore: Backup,
        correction: Impersonal, deletion: Never("there is one for each site"),
    }
    /// Identifier: the grants that were withdrawn in former federations, and where its denials could not be read.
    pub(crate) FORMER_PATIENTS: Table<Identifier, FormerPatient> {
        number: 552, scope: Node, key: By(Identifier::canonical_bytes), format: Frozen, indexes: [], owner: Patient,
        restore: Backup, correction: Kept, deletion: Never("it is a restriction"),
    }
    /// A denial from a former federation: its identifier, whose studies and links wait for it.
    pub(crate) CARRIED_DENIALS: Table<ConsentId, Identifier> {
        number: 553, scope: Federation, key: By(encoded), format: Frozen, indexes: [BY_PATIENT], owner: Patient,
        restore: Backup, correction: Kept, deletion: When("the ledger has the denial, or it is lifted"),
    }
}

moves! {
    find [FORMER_SITES] |packer, _: &SiteId| {
        packer.each(&FORMER_SITES, |packer, it| {
            let (id, rules) = (it.id.clone(), it.rules.filter(|_| it.id == *packer.site));
            packer.give(&FORMER_SITES, &id, &FormerSite { rules, ..it });
            Ok(())
        })?;
    }
    find [FORMER_PATIENTS] |packer, patient: &Identifier| {
        packer.take(&FORMER_PATIENTS, patient)?;
    }
    adopt FORMER_SITES |to| {
        to.merge(&FORMER_SITES, |it, own| *it = FormerSite { rules: it.rules.take().or(own.rules), ..own })?;
    }
    adopt FORMER_PATIENTS |to| {
        to.merge(&FORMER_PATIENTS, |it, present| {
            it.withdrawn.retain(|it| present.withdrawn.iter().all(|other| other.consent != it.consent));
            it.withdrawn.extend(present.withdrawn);
            it.unread_in = present.unread_in;
        })?;
    }
}

static BY_PATIENT: Ordered<Identifier> =
    Ordered { name: "patient", terms: |it| vec![it.canonical_bytes()], position: |_| 0 };

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct FormerFederation {
    pub id: FederationId,
    pub stage: Stage,
    /// An earlier release made the join. The node has shared its patients since, so none is held back.
    pub is_earlier_join: bool,
    /// How far the replica reached. `None` if it is missing or damaged.
    pub known_until: Option<UnixMillis>,
    pub counts: Counts,
    /// The archive database was rebuilt, so it is unknown who was a patient then.
    pub holds_everybody: bool,
    /// An operator has decided to go on without what could not be read.
    pub is_accepted: bool,
}

/// What is left to do after a join. Until it is done, nothing is registered and only emergencies are served.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Stage {
    Reopening,
    Reading,
    Done,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Counts {
    pub own_denials: u64,
    pub foreign_denials: u64,
    pub withdrawals: u64,
    pub erasures: u64,
    /// Records that may be denials in force, of any hospital's patients.
    pub unread: u64,
    /// This node's identifiers that those may concern.
    pub held: u64,
}

impl FormerFederation {
    pub fn new(id: FederationId, stage: Stage) -> Self {
        let (known_until, counts) = (None, Counts::default());
        Self { id, stage, is_earlier_join: false, known_until, counts, holds_everybody: false, is_accepted: false }
    }

    pub fn is_unread(&self) -> bool {
        self.stage != Stage::Done
    }

    /// Whether it holds patients back.
    pub fn awaits_decision(&self) -> bool {
        self.is_unread() || (!self.is_accepted && (self.holds_everybody || self.counts.held > 0))
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct FormerSite {
    pub id: SiteId,
    pub legal_name: String,
    /// Its node's sealing key, which never rotates.
    pub sealing: PublicKey,
    pub rules: Option<String>,
}

impl FormerSite {
    pub fn is_at(&self, node: &NodeRecord) -> bool {
        node.keys.sealing == self.sealing || node.sites().any(|it| it.id == self.id && it.legal_name == self.legal_name)
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct FormerPatient {
    pub withdrawn: Vec<ConsentDetails>,
    pub unread_in: BTreeSet<FederationId>,
}

impl FormerPatient {
    pub fn of(store: &Store, identifier: &Identifier) -> Result<Self> {
        Ok(FORMER_PATIENTS.get(store, identifier)?.unwrap_or_default())
    }

    /// Whether the patient may have a denial that could not be read.
    pub fn is_held(&self, store: &Store) -> Result<bool> {
        let open = FORMER_FEDERATIONS.select(store, FormerFederation::awaits_decision)?;
        Ok(open.iter().any(|it| it.is_unread() || it.holds_everybody || self.unread_in.contains(&it.id)))
    }
}

/// Whether the node has yet to read a federation that it has just left.
pub(crate) fn is_carrying(store: &Store) -> Result<bool> {
    Ok(FORMER_FEDERATIONS.all(store)?.iter().any(FormerFederation::is_unread))
}

/// Whether a former federation's denial under this identifier may have yet to reach the ledger.
pub(crate) fn has_unwritten_denial(store: &Store, identifier: &Identifier) -> Result<bool> {
    let mut found = CARRIED_DENIALS.ordered(store, &BY_PATIENT, vec![identifier.canonical_bytes()], None)?;
    Ok(found.next().transpose()?.is_some() || is_carrying(store)?)
}

/// Whether another hospital had this site ID in a former federation. Cases and projects from then still name the ID.
pub(crate) fn is_namesake(store: &Store, ledger: &Ledger, site: &SiteId) -> Result<bool> {
    let Some(former) = FORMER_SITES.get(store, site)? else { return Ok(false) };
    Ok(ledger.node_of(site)?.is_some_and(|node| !former.is_at(&node)))
}

/// A site's own rules from a former federation. They apply until it publishes rules in this one.
pub(crate) fn carried_rules(store: &Store, site: &SiteId) -> Result<Option<String>> {
    Ok(FORMER_SITES.get(store, site)?.and_then(|it| it.rules))
}
