//! `tessera sensitive`.

use anyhow::Context;
use tessera_api::sensitivity::{
    Classification, ClassifiedStudy, SensitivityOverride, SensitivityRule, SensitivityRules,
};
use tessera_base::sensitivity_copy;
use tessera_site::features::sensitivity::{self, Class, Rule};

use super::policy::site_named;
use super::{InvalidField, Operations, parse_field};

fn class(visibility: &str, marks: &[String]) -> Result<Class, InvalidField> {
    let marks =
        entries(marks).iter().map(|mark| parse_field("marks", &mark.to_lowercase())).collect::<Result<_, _>>()?;
    Ok(Class { visibility: parse_field("visibility", &visibility.to_lowercase())?, marks })
}

pub(super) fn mark_names(class: &Class) -> Vec<String> {
    class.marks.iter().map(ToString::to_string).collect()
}

pub(super) fn classification(found: sensitivity::Classification) -> Classification {
    let (overridden_by, override_reason) = found.overridden.map(|it| (it.by, it.reason)).unzip();
    let (visibility, marks) = (found.class.visibility.to_string(), mark_names(&found.class));
    Classification { visibility, marks, rules: found.rules, overridden_by, override_reason }
}

fn study_shown(found: sensitivity::ClassifiedStudy) -> ClassifiedStudy {
    let it = found.study.description;
    ClassifiedStudy {
        study: it.study,
        patient_name: it.patient_name,
        study_date: it.study_date,
        description: it.study_description,
        modalities: found.study.modalities.into_iter().collect(),
        classification: classification(found.classification),
        is_pending: found.is_pending,
    }
}

fn rule_shown(rule: Rule) -> SensitivityRule {
    let Rule { name, description, modality, body_part, referrer, sender, class } = rule;
    let (visibility, marks) = (class.visibility.to_string(), mark_names(&class));
    SensitivityRule { name, description, modality, body_part, referrer, sender, visibility, marks }
}

/// People separate words with Chinese punctuation too, and such a list must not become one word that matches nothing.
fn entries(list: &[String]) -> Vec<String> {
    let words = list.iter().flat_map(|entry| entry.split([',', '，', '、', ';', '；', '\n'])).map(str::trim);
    words.filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

impl Operations {
    pub fn sensitivity_rules(&self, site: Option<&str>) -> anyhow::Result<SensitivityRules> {
        let service = &self.site.access.sensitivity;
        let rules = self.answer(service.rules(&self.caller(""), site_named(site)?))?;
        Ok(SensitivityRules {
            rules: rules.iter().cloned().map(rule_shown).collect(),
            is_applying: service.is_applying()?,
        })
    }

    pub async fn put_sensitivity_rule(
        &self,
        user: &str,
        site: Option<&str>,
        it: SensitivityRule,
    ) -> anyhow::Result<SensitivityRules> {
        let rule = Rule {
            class: class(&it.visibility, &it.marks)?,
            name: it.name,
            description: entries(&it.description),
            modality: entries(&it.modality),
            body_part: entries(&it.body_part),
            referrer: entries(&it.referrer),
            sender: entries(&it.sender),
        };
        self.answer(self.site.access.sensitivity.put_rule(&self.caller(user), site_named(site)?, rule).await)?;
        self.save_sensitivity_copy().await?;
        self.sensitivity_rules(site)
    }

    pub async fn remove_sensitivity_rule(
        &self,
        user: &str,
        site: Option<&str>,
        name: &str,
    ) -> anyhow::Result<SensitivityRules> {
        self.answer(self.site.access.sensitivity.remove_rule(&self.caller(user), site_named(site)?, name).await)?;
        self.save_sensitivity_copy().await?;
        self.sensitivity_rules(site)
    }

    pub async fn classified_studies(&self, user: &str, patient: &str) -> anyhow::Result<Vec<ClassifiedStudy>> {
        let studies = self.site.access.sensitivity.studies_of(&self.caller(user), &self.patient(patient)).await;
        Ok(self.answer(studies)?.into_iter().map(study_shown).collect())
    }

    pub async fn classify(&self, user: &str, change: SensitivityOverride) -> anyhow::Result<ClassifiedStudy> {
        if change.visibility.is_none() && !change.marks.is_empty() {
            return Err(InvalidField::new("visibility", "marks need a visibility, which may be open").into());
        }
        let class = change.visibility.map(|visibility| class(&visibility, &change.marks)).transpose()?;
        let (service, caller) = (&self.site.access.sensitivity, self.caller(user));
        let study = self.answer(service.set_override(&caller, &change.study, class, &change.reason).await)?;
        self.save_sensitivity_copy().await?;
        Ok(study_shown(study))
    }

    async fn save_sensitivity_copy(&self) -> anyhow::Result<()> {
        let (engine, path) = (self.archive.engine().clone(), self.sensitivity_copy.clone());
        let saved = tokio::task::spawn_blocking(move || sensitivity_copy::save(&*engine, &path)).await?;
        saved.context("the change is in force, but its copy for `tessera rebuild-archive` was not saved. Repeat it")
    }
}
