//! `tessera sensitive`.

use tessera_api::internal::{ProposedRule, ProposedRules, RuleProposalApi};
use tessera_api::patient_request::PatientRequest;
use tessera_api::sensitivity::{
    Classification, ClassifiedStudy, SensitivityApi, SensitivityOverride, SensitivityRule, SensitivityRules,
    StudyLabel, StudyLabelQuery,
};
use tessera_api::{Error, Result};
use tessera_site::features::sensitivity::{self, Class, Rule};
use tessera_site::internal::{RuleProposal, propose_rules};
use tessera_site::message;

use super::policy::site_named;
use super::{InvalidField, Operations, parse_field};

const LABELS_MAX: usize = 200;

fn class(visibility: &str, marks: &[String]) -> Result<Class, InvalidField> {
    let marks =
        entries(marks).iter().map(|mark| parse_field("marks", &mark.to_lowercase())).collect::<Result<_, _>>()?;
    Ok(Class { visibility: parse_field("visibility", &visibility.to_lowercase())?, marks })
}

pub(super) fn classification(found: sensitivity::Classification) -> Classification {
    let (overridden_by, override_reason) = found.overridden.map(|it| (it.by, it.reason)).unzip();
    let (visibility, marks) =
        (found.class.visibility.into(), found.class.marks.iter().map(|&mark| mark.into()).collect());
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
        accession: it.accession,
        classification: classification(found.classification),
        is_pending: found.is_pending,
    }
}

fn rule_shown(rule: Rule) -> SensitivityRule {
    let Rule { name, description, modality, body_part, referrer, sender, class } = rule;
    let (visibility, marks) = (class.visibility.to_string(), class.marks.iter().map(ToString::to_string).collect());
    SensitivityRule { name, description, modality, body_part, referrer, sender, visibility, marks }
}

/// People separate words with Chinese punctuation too, and such a list must not become one word that matches nothing.
fn entries(list: &[String]) -> Vec<String> {
    let words = list.iter().flat_map(|entry| entry.split([',', '，', '、', ';', '；', '\n'])).map(str::trim);
    words.filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

impl RuleProposalApi for Operations {
    fn propose_rules(&self, site: Option<String>) -> Result<ProposedRules> {
        let site = site_named(site.as_deref())?;
        let found = self.answer(propose_rules(&self.site.access.sensitivity, &self.caller(), site))?;
        let shown = |RuleProposal { rule, matches }| ProposedRule { rule: rule_shown(rule), matches };
        let proposals = found.proposals.into_iter().map(shown).collect();
        Ok(ProposedRules { proposals, examined: found.examined, is_partial: found.is_partial })
    }
}

impl SensitivityApi for Operations {
    fn list_rules(&self, site: Option<String>) -> Result<SensitivityRules> {
        let service = &self.site.access.sensitivity;
        let rules = self.answer(service.rules(&self.caller(), site_named(site.as_deref())?))?;
        Ok(SensitivityRules {
            rules: rules.iter().cloned().map(rule_shown).collect(),
            is_applying: service.is_applying()?,
        })
    }

    async fn put_rule(&self, site: Option<String>, it: SensitivityRule) -> Result<SensitivityRules> {
        let rule = Rule {
            class: class(&it.visibility, &it.marks)?,
            name: it.name,
            description: entries(&it.description),
            modality: entries(&it.modality),
            body_part: entries(&it.body_part),
            referrer: entries(&it.referrer),
            sender: entries(&it.sender),
        };
        self.answer(self.site.access.sensitivity.put_rule(&self.caller(), site_named(site.as_deref())?, rule).await)?;
        self.require_filed()?;
        self.list_rules(site)
    }

    async fn remove_rule(&self, site: Option<String>, name: String) -> Result<SensitivityRules> {
        self.answer(
            self.site.access.sensitivity.remove_rule(&self.caller(), site_named(site.as_deref())?, &name).await,
        )?;
        self.require_filed()?;
        self.list_rules(site)
    }

    async fn search_studies(&self, request: PatientRequest) -> Result<Vec<ClassifiedStudy>> {
        self.classified_studies(request.patient).await
    }

    async fn classified_studies(&self, patient: String) -> Result<Vec<ClassifiedStudy>> {
        let studies = self.site.access.sensitivity.studies_of(&self.caller(), &self.patient(&patient)).await;
        Ok(self.answer(studies)?.into_iter().map(study_shown).collect())
    }

    async fn study_labels(&self, query: StudyLabelQuery) -> Result<Vec<StudyLabel>> {
        if query.studies.len() > LABELS_MAX {
            return Err(InvalidField::new("studies", message!("name at most {LABELS_MAX} studies").carried()).into());
        }
        let studies = self.site.access.sensitivity.own_studies(&self.caller(), &query.studies).await;
        let labels = self.answer(studies)?.into_iter().map(|it| StudyLabel {
            study: it.description.study,
            study_date: it.description.study_date,
            description: it.description.study_description,
            modalities: it.modalities.into_iter().collect(),
            accession: it.description.accession,
        });
        Ok(labels.collect())
    }

    async fn classify(&self, change: SensitivityOverride) -> Result<ClassifiedStudy> {
        if change.visibility.is_none() && !change.marks.is_empty() {
            return Err(InvalidField::new("visibility", "marks need a visibility, which may be open").into());
        }
        let class = change.visibility.map(|visibility| class(&visibility, &change.marks)).transpose()?;
        let (service, caller) = (&self.site.access.sensitivity, self.caller());
        let study = self.answer(service.set_override(&caller, &change.study, class, &change.reason).await)?;
        self.require_filed()?;
        Ok(study_shown(study))
    }
}

impl Operations {
    fn require_filed(&self) -> Result<()> {
        let Some(why) = self.site.base.store.filing_failure() else { return Ok(()) };
        let message = "the change is in force, but its copy outside the database was not saved. The node retries";
        Err(Error::internal(anyhow::anyhow!(why).context(message)).for_clients(message))
    }
}
