//! Loads the policy in force from the replica, and decides requests with it.
//!
//! Every level must allow a request, so a level can only tighten the others. A node that cannot load a version in
//! force refuses all access; it never falls back to an older version.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use tessera_consensus::wire::encode;
use tessera_consensus::{Hash, SiteId};
use tessera_federation::ledger_site;
use tessera_federation::machine::documents::Document;
use tessera_federation::wire::v2::DocumentVersion;
use tessera_policy::{Decision, FEDERATION_DEFAULT, Level, Reason, ReasonCode, Request, Role, Rules};

use super::{AccessSettings, PolicyDocument, PolicyError, complexity};
use crate::features::former::carried_rules;
use crate::features::governance::Documents;
use crate::ledger::Directory;
use crate::{Result, SiteError, lock};

/// The policy that applies to one site.
pub struct InForce {
    rules: Arc<Rules>,
    /// Of the rules' texts.
    rules_hash: Hash,
    directory: Arc<Directory>,
    encounter_groups: Vec<String>,
    /// The groups that the rules or the settings name, and the directory lacks.
    pub(crate) missing_groups: BTreeSet<String>,
    has_default_rules: bool,
    local_rules: Option<Arc<Rules>>,
    pub settings: AccessSettings,
    pub(crate) assignment_priors: bool,
    pub versions: Vec<DocumentVersion>,
}

pub(crate) struct Loaded {
    /// The documents that it was loaded from.
    ids: Vec<Option<Hash>>,
    directory_version: u32,
    policy: Result<Arc<InForce>>,
}

pub struct Policy {
    pub(crate) documents: Arc<Documents>,
    /// The built-in federation rule base, parsed.
    pub(crate) default_rules: Arc<Rules>,
    pub(crate) local_rules: Option<Arc<Rules>>,
    pub(crate) loaded: Mutex<BTreeMap<SiteId, Loaded>>,
}

/// Parses rule bases. Without one for the federation level, the built-in one serves.
pub(super) fn parse_rules(mut levels: Vec<(Level, &str)>) -> Result<Rules, String> {
    levels.iter().try_for_each(|(_, text)| complexity::check(text))?;
    if levels.iter().all(|(level, _)| *level != Level::Federation) {
        levels.push((Level::Federation, FEDERATION_DEFAULT));
    }
    Rules::parse(&levels).map_err(|error| error.to_string())
}

impl Policy {
    pub fn in_force(&self, site: &SiteId) -> Result<Arc<InForce>> {
        let current = PolicyDocument::all()
            .filter(|name| name.governs_access())
            .map(|name| Ok((name, self.documents.in_force(&name.subject(site))?)));
        let current = current.collect::<Result<Vec<_>>>()?;
        let ids: Vec<_> = current.iter().map(|(_, document)| document.as_ref().map(|it| it.id)).collect();
        let directory = self.documents.ledger.directory()?;
        let directory_version = directory.version();
        let mut loaded = lock(&self.loaded);
        if let Some(cached) = loaded.get(site).filter(|it| it.ids == ids && it.directory_version == directory_version) {
            return cached.policy.clone();
        }
        let policy = self.load(site, &current, directory, &loaded).map(Arc::new);
        loaded.retain(|_, it| it.directory_version == directory_version);
        // A failed read may succeed next time, and an invalid text will not.
        if !matches!(policy, Err(SiteError::Storage(_))) {
            loaded.insert(site.clone(), Loaded { ids, directory_version, policy: policy.clone() });
        }
        policy
    }

    pub fn has_local_rules(&self) -> bool {
        self.local_rules.is_some()
    }

    fn load(
        &self,
        site: &SiteId,
        current: &[(PolicyDocument, Option<Document>)],
        directory: Arc<Directory>,
        loaded: &BTreeMap<SiteId, Loaded>,
    ) -> Result<InForce> {
        let (mut texts, mut settings, mut versions) = (Vec::new(), AccessSettings::default(), Vec::new());
        let (mut assignment_priors, mut encounter_groups) = (false, Vec::new());
        for (name, document) in current {
            let version = document.as_ref().map_or(0, Document::number);
            versions.push(DocumentVersion { document_type: *name as u8, version });
            let Some(document) = document else { continue };
            let text = self.documents.text(document).map_err(|error| match error {
                SiteError::Document(why) => PolicyError::Unloadable(why.to_string()).into(),
                error => error,
            })?;
            match name.level() {
                Some(level) => texts.push((level, text)),
                None => {
                    settings = AccessSettings::parse(&text).map_err(PolicyError::Unloadable)?;
                    assignment_priors = AccessSettings::assignment_priors(&text) == Some(true);
                    encounter_groups = AccessSettings::encounter_groups(&text).unwrap_or_default();
                }
            }
        }
        if texts.iter().all(|(level, _)| *level != Level::Site) {
            texts.extend(carried_rules(&self.documents.commands.store, site)?.map(|text| (Level::Site, text)));
        }
        let has_default_rules = texts.is_empty();
        // Order checks load the policy of every holder, and most holders have the same rules.
        let rules_hash = Hash::blake3(&[encode(&texts).as_slice()]);
        let same = loaded.values().filter_map(|it| it.policy.as_ref().ok()).find(|it| it.rules_hash == rules_hash);
        let rules = match same {
            Some(same) => same.rules.clone(),
            None if has_default_rules => self.default_rules.clone(),
            None => {
                let levels = texts.iter().map(|(level, text)| (*level, text.as_str())).collect();
                Arc::new(parse_rules(levels).map_err(PolicyError::Unloadable)?)
            }
        };
        let in_rules = Vec::from_iter(std::iter::once(&rules).chain(&self.local_rules).filter_map(|it| it.groups()));
        let mut missing_groups = BTreeSet::new();
        if !in_rules.is_empty() || !encounter_groups.is_empty() {
            let (listed, named) = (directory.groups(), in_rules.into_iter().flatten().chain(&encounter_groups));
            missing_groups.extend(named.filter(|it| !listed.contains(*it)).cloned());
            // So a disclosure records it, and a new directory has earlier disclosures decided again.
            let document_type = PolicyDocument::Directory as u8;
            versions.push(DocumentVersion { document_type, version: directory.version() });
        }
        Ok(InForce {
            rules,
            rules_hash,
            directory,
            encounter_groups,
            missing_groups,
            has_default_rules,
            local_rules: self.local_rules.clone(),
            settings,
            assignment_priors,
            versions,
        })
    }
}

impl InForce {
    pub(crate) fn has_default_rules(&self) -> bool {
        self.has_default_rules
    }

    /// Whether an encounter at one of two sites opens the other's ordinary studies.
    pub fn has_encounter_access(&self, sites: [&SiteId; 2]) -> bool {
        self.settings.encounter_access || self.directory.are_together(&self.encounter_groups, sites)
    }

    pub(crate) fn has_group_rules(&self) -> bool {
        self.rules.groups().is_some()
    }

    fn decide_with(&self, rules: &Rules, directory: &Directory, request: &Request) -> Decision {
        let groups_of =
            |site: &tessera_policy::SiteId| directory.get(&ledger_site(site)).map(|it| directory.groups_matching(it));
        rules.decide_among(request, &groups_of, &self.missing_groups)
    }

    /// Like [`Self::ledger_rules_allow`], under any version of the directory.
    pub(super) fn allows_under(&self, directory: &Directory, request: &Request) -> bool {
        self.decide_with(&self.rules, directory, request).is_allowed()
    }

    /// Leaves out the operator's own rules, which concern only this node's studies.
    pub(crate) fn ledger_rules_allow(&self, request: &Request) -> bool {
        self.allows_under(&self.directory, request)
    }

    pub fn decide(&self, request: &Request) -> Decision {
        let (mut basis, mut reasons) = (Vec::new(), BTreeSet::new());
        for rules in std::iter::once(&self.rules).chain(&self.local_rules) {
            match self.decide_with(rules, &self.directory, request) {
                Decision::Allow { basis: permits } => basis.extend(permits),
                Decision::Deny { reasons: refusals } => reasons.extend(refusals),
            }
        }
        // However the rule `no-unattended-access` is rewritten, a program gets nothing in its own name.
        if reasons.is_empty() && request.principal.role() == Role::Service {
            reasons.insert(Reason::of(ReasonCode::RoleNotAllowed));
        }
        if reasons.is_empty() { Decision::Allow { basis } } else { Decision::Deny { reasons: Vec::from_iter(reasons) } }
    }
}
