//! Which regulators are sent a site's figures.
//!
//! The scopes are a document of their own, so no import of the directory can drop one. They name a regulator by its
//! node ID, which key rotation keeps. Whatever cannot be read or matched withholds figures.

use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_clinical::directory::{self, County, EVERY_SITE};
use tessera_consensus::keys::PublicKey;
use tessera_consensus::{Hash, LedgerSize, NodeId, SiteId};
use tessera_federation::wire::v1::REGULATORS_MAX;

use super::versions::Governed;
use super::{Directory, Ledger};
use crate::Result;

#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RegulatorScope {
    All,
    /// Empty if the scopes are unreadable.
    Counties(Vec<County>),
}

impl RegulatorScope {
    pub fn covers(&self, directory: &Directory, site: &SiteId) -> bool {
        match self {
            Self::All => true,
            Self::Counties(counties) => directory.get(site).is_some_and(|at| counties.iter().any(|it| it.contains(at))),
        }
    }
}

#[derive(Default)]
pub(crate) struct Scopes {
    pub is_unreadable: bool,
    pub listed: directory::Scopes<Hash>,
}

impl Scopes {
    pub fn of(&self, node: &NodeId) -> RegulatorScope {
        match self.listed.get(node.hash()) {
            _ if self.is_unreadable => RegulatorScope::Counties(Vec::new()),
            Some((_, all)) if all.iter().all(|it| it.name != EVERY_SITE) => RegulatorScope::Counties(all.clone()),
            _ => RegulatorScope::All,
        }
    }
}

impl Governed for Scopes {
    const DOCUMENT_TYPE: u8 = 19;

    fn read(_: u32, text: Option<&str>) -> Self {
        let listed = text.and_then(|it| directory::parse_scopes(it).ok());
        Self { is_unreadable: listed.is_none(), listed: listed.unwrap_or_default() }
    }
}

impl Ledger {
    /// The newest scopes, certified or not, like the members. Read them after the members, so that a regulator is
    /// never seen without the scope that preceded its admission.
    pub(crate) fn scopes(&self) -> Result<Arc<Scopes>> {
        self.scopes.at(self, LedgerSize(u64::MAX))
    }

    pub fn regulator_scope(&self, node: &NodeId) -> Result<RegulatorScope> {
        Ok(self.scopes()?.of(node))
    }

    pub fn regulator_scope_at(&self, node: &NodeId, size: LedgerSize) -> Result<RegulatorScope> {
        Ok(self.scopes.at(self, size)?.of(node))
    }

    /// Whether this node is a regulator that is sent the site's figures.
    pub fn oversees(&self, site: &SiteId) -> Result<bool> {
        Ok(self.is_observer() && self.regulator_scope(&self.node)?.covers(&*self.directory()?, site))
    }

    /// The sealing keys of the active regulators whose scope covers a site.
    pub(crate) fn regulators_for(&self, site: &SiteId) -> Result<Vec<PublicKey>> {
        let (members, scopes, directory) = (self.members()?, self.scopes()?, self.directory()?);
        let covering = members.regulators.iter().filter(|(node, _)| scopes.of(node).covers(&directory, site));
        Ok(covering.map(|(_, record)| record.keys.sealing).collect())
    }

    /// Whether a message with `site`'s figures may go to `recipient`: no regulator of another area represents that.
    pub fn may_report(&self, site: &SiteId, recipient: &SiteId) -> Result<bool> {
        let (members, scopes, directory) = (self.members()?, self.scopes()?, self.directory()?);
        let mut receiving = members.regulators.iter().filter(|(_, record)| record.represents(recipient));
        Ok(receiving.all(|(node, _)| scopes.of(node).covers(&directory, site)))
    }

    /// How many regulators miss some hospital's figures because that has too many of them.
    pub(crate) fn unserved_regulators(&self) -> Result<usize> {
        let (members, scopes, directory) = (self.members()?, self.scopes()?, self.directory()?);
        let all = Vec::from_iter(members.regulators.iter().map(|(node, _)| (node, scopes.of(node))));
        let mut unserved = BTreeSet::<&NodeId>::new();
        for site in &members.hospitals {
            let covering = all.iter().filter(|(_, scope)| scope.covers(&directory, &site.id));
            unserved.extend(covering.skip(REGULATORS_MAX).map(|it| it.0));
        }
        Ok(unserved.len())
    }
}
