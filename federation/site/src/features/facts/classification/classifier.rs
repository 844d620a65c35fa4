//! Classifies one of this site's studies. An override replaces the rules; of several rules, the strictest wins.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_policy::VisibilityClass;
use tessera_storage::engine::Batch;

use super::rule::{Attributes, folded};
use super::{Class, Rule};
use crate::catalogue::declared::State;
use crate::catalogue::{self, Catalogue, StudyRecord};
use crate::store::OwnStudy;
use crate::store::moving::moves;
use crate::store::{Store, tables};
use crate::{Result, lock};

tables! {
    /// Site: its rules for sensitive studies.
    pub(crate) SENSITIVITY_RULES: Table<str, Vec<Rule>> {
        number: Prefix::SensitivityRules, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Node, restore: Recovered, correction: Impersonal, deletion: Never("there is one for each site"),
    }
    /// Study UID: its class as it was set by hand.
    pub(crate) SENSITIVITY_OVERRIDES: Table<str, Override> {
        number: Prefix::SensitivityOverrides, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Study, restore: Restriction, correction: Kept, deletion: When("the override is removed"),
    }
    /// Study UID: its visibility in the ledger, unless that is open.
    PUBLISHED_VISIBILITY: Table<str, VisibilityClass> {
        number: Prefix::PublishedVisibility, scope: Federation, key: By(text), format: Frozen, indexes: [],
        owner: Study, restore: Recovered, correction: Impersonal, deletion: When("the study is open again"),
    }
}

moves! {
    find [SENSITIVITY_RULES] |packer, site: &SiteId| {
        packer.take(&SENSITIVITY_RULES, site.as_str())?;
    }
    find [SENSITIVITY_OVERRIDES, PUBLISHED_VISIBILITY] |packer, study: &OwnStudy| {
        packer.take(&SENSITIVITY_OVERRIDES, &study.0)?;
        packer.take(&PUBLISHED_VISIBILITY, &study.0)?;
    }
    adopt SENSITIVITY_RULES |to| {
        to.unite(&SENSITIVITY_RULES, |it| it.name.clone())?;
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Override {
    pub class: Class,
    pub by: String,
    pub reason: String,
}

#[derive(Clone, Debug, Default)]
pub struct Classification {
    pub class: Class,
    /// The names of the rules that match.
    pub rules: Vec<String>,
    pub overridden: Option<Override>,
}

pub struct Classifier {
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) store: Arc<Store>,
    /// By site ID. The lock is held from a change's write until its entry is replaced.
    pub(crate) cached_rules: Mutex<BTreeMap<String, Arc<Vec<Rule>>>>,
}

impl Classifier {
    pub fn classify(&self, study: &StudyRecord) -> Result<Classification> {
        let (rules, mut found) = (self.rules(&study.site)?, Classification::default());
        if !rules.is_empty() {
            let attributes = self.attributes(study)?;
            for rule in rules.iter().filter(|rule| rule.matches(&attributes)) {
                found.class.visibility = found.class.visibility.max(rule.class.visibility);
                found.class.marks.extend(&rule.class.marks);
                found.rules.push(rule.name.clone());
            }
        }
        found.overridden = SENSITIVITY_OVERRIDES.get(&self.store, &study.description.study)?;
        found.class = found.overridden.as_ref().map_or(found.class, |by_hand| by_hand.class.clone());
        Ok(found)
    }

    /// Tells whether a rule, which need not be the site's, matches a study.
    pub(crate) fn matcher(&self, study: &StudyRecord) -> Result<impl Fn(&Rule) -> bool + use<>> {
        let attributes = self.attributes(study)?;
        Ok(move |rule: &Rule| rule.matches(&attributes))
    }

    pub(crate) fn visibility(&self, study: &StudyRecord) -> Result<VisibilityClass> {
        Ok(self.classify(study)?.class.visibility)
    }

    /// The visibility with which the registrar last closed the study.
    pub(crate) fn published(&self, study: &str) -> Result<VisibilityClass> {
        Ok(PUBLISHED_VISIBILITY.get(&self.store, study)?.unwrap_or(VisibilityClass::Open))
    }

    pub(crate) fn put_published(&self, batch: &mut Batch, study: &str, visibility: VisibilityClass) {
        match visibility {
            VisibilityClass::Open => PUBLISHED_VISIBILITY.delete(&self.store, batch, study),
            _ => PUBLISHED_VISIBILITY.put(&self.store, batch, study, &visibility),
        }
    }

    pub(crate) fn rules(&self, site: &str) -> Result<Arc<Vec<Rule>>> {
        let mut cached = lock(&self.cached_rules);
        if let Some(rules) = cached.get(site) {
            return Ok(rules.clone());
        }
        let rules: Vec<Rule> = SENSITIVITY_RULES.get(&self.store, site)?.unwrap_or_default();
        Ok(cached.entry(site.to_owned()).or_insert(Arc::new(rules)).clone())
    }

    fn attributes(&self, study: &StudyRecord) -> Result<Attributes> {
        let (view, first) = (self.catalogue.view(), &study.description);
        let series = catalogue::series_of(view, &first.study)?;
        let descriptions = series.iter().map(|it| &it.description.series_description).chain([&first.study_description]);
        let sender = catalogue::object(view, &first.sop_instance)?.map(|object| object.receipt.calling_ae);
        let pacs =
            catalogue::declared::entry(view, &first.study)?.filter(|it| it.state != State::Held).map(|it| it.device);
        Ok([
            descriptions.map(|text| folded(text)).collect(),
            study.modalities.iter().map(|text| folded(text)).collect(),
            study.body_parts.iter().map(|text| folded(text)).collect(),
            vec![folded(&first.referring_physician)],
            sender.iter().chain(&pacs).map(|title| folded(title)).collect(),
        ])
    }
}
