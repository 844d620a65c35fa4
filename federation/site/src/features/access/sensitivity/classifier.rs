//! Classifies one of this site's studies. An override replaces the rules; of several rules, the strictest wins.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use serde::{Deserialize, Serialize};
use tessera_policy::VisibilityClass;
use tessera_storage::engine::Batch;

use super::rule::{Attributes, folded};
use super::{Class, Rule};
use crate::catalogue::declared::State;
use crate::catalogue::{self, Catalogue, StudyRecord};
use crate::store::{Prefix, Store};
use crate::{Result, lock};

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
        found.overridden = self.store.get(Prefix::SensitivityOverrides, study.description.study.as_bytes())?;
        found.class = found.overridden.as_ref().map_or(found.class, |by_hand| by_hand.class.clone());
        Ok(found)
    }

    pub(crate) fn visibility(&self, study: &StudyRecord) -> Result<VisibilityClass> {
        Ok(self.classify(study)?.class.visibility)
    }

    /// The visibility with which the registrar last closed the study.
    pub(crate) fn published(&self, study: &str) -> Result<VisibilityClass> {
        Ok(self.store.get(Prefix::PublishedVisibility, study.as_bytes())?.unwrap_or(VisibilityClass::Open))
    }

    pub(crate) fn put_published(&self, batch: &mut Batch, study: &str, visibility: VisibilityClass) {
        match visibility {
            VisibilityClass::Open => self.store.delete(batch, Prefix::PublishedVisibility, study.as_bytes()),
            _ => self.store.put(batch, Prefix::PublishedVisibility, study.as_bytes(), &visibility),
        }
    }

    pub(super) fn rules(&self, site: &str) -> Result<Arc<Vec<Rule>>> {
        let mut cached = lock(&self.cached_rules);
        if let Some(rules) = cached.get(site) {
            return Ok(rules.clone());
        }
        let rules: Vec<Rule> = self.store.get(Prefix::SensitivityRules, site.as_bytes())?.unwrap_or_default();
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
