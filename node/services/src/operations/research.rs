//! Research projects.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use tessera_api::Result;
use tessera_api::deidentified::DeidentifiedState;
use tessera_api::research::{
    NewResearchProject, ResearchApi, ResearchCount, ResearchCountState, ResearchCriteria, ResearchDecision,
    ResearchHolder, ResearchProject, ResearchRecalls, ResearchStudy, SafePrivateApi,
};
use tessera_api::research_texts::{ResearchTextDecisions, ResearchTexts, ResearchTextsApi};
use tessera_base::time::rfc3339;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_site::SiteError;
use tessera_site::features::deidentified::{Cause, DeidentifiedCopy, Omitted, State};
use tessera_site::features::research::{Count, Criteria, NewProject, Project, Research, ResearchError};

use super::{Operations, parse_field, time_text};

fn project_id(text: &str) -> Result<[u8; 16]> {
    Ok(u128::from_str_radix(text, 16).map_err(|_| SiteError::from(ResearchError::NotFound))?.to_be_bytes())
}

fn new_project(body: NewResearchProject) -> Result<NewProject> {
    let NewResearchProject { title, aim, ethics_approval, researchers, criteria, holders, days } = body;
    let holders = holders.iter().map(|it| parse_field::<SiteId>("holders", it)).collect::<Result<BTreeSet<_>, _>>()?;
    Ok(NewProject { title, aim, ethics_approval, researchers, criteria: criteria_of(criteria), holders, days })
}

fn criteria_of(given: ResearchCriteria) -> Criteria {
    let ResearchCriteria { modality, region, sex, age_from, age_until, year_from, year_until } = given;
    Criteria { modality, region: region.map(Into::into), sex, age_from, age_until, year_from, year_until }
}

fn study_shown(omitted: Option<Omitted>, same_person: Option<String>, copy: DeidentifiedCopy) -> ResearchStudy {
    let (it, modalities, images, bytes) =
        copy.study.map(|it| (it.description, it.modalities, it.objects, it.bytes)).unwrap_or_default();
    ResearchStudy {
        study: copy.key.uid,
        holder: copy.holder.to_string(),
        state: DeidentifiedState::of(copy.state).0,
        closure: DeidentifiedState::of(copy.state).1,
        recall: copy.recall.map(|(_, cause)| cause.into()),
        recalled: time_text(copy.recall.map(|(time, _)| time)),
        pseudonym: it.patient_id,
        sex: it.sex,
        date: it.study_date,
        modalities: Vec::from_iter(modalities),
        description: it.study_description,
        images,
        left_out: copy.left_out,
        bytes,
        omitted: omitted.map(Into::into),
        same_person,
    }
}

impl Operations {
    fn research(&self) -> &Research {
        &self.site.exchange.research
    }

    fn project_shown(&self, project: Project) -> Result<ResearchProject> {
        let (research, mut holders) = (self.research(), Vec::new());
        let (copies, is_running) = (research.copies_of(&project)?, research.is_running(&project));
        for (site, standing) in &project.holders {
            let stage = research.stage(&project, site);
            let open = copies.iter().filter(|it| it.holder == *site && !it.is_closed() && !stage.is_final());
            let ready = open.clone().filter(|it| it.state == State::Ready).count() as u32;
            holders.push(ResearchHolder {
                site: site.to_string(),
                site_name: self.site_name(site),
                stage: stage.into(),
                note: standing.note.clone(),
                ready,
                preparing: standing.preparing.saturating_add(open.count() as u32 - ready),
                is_full: standing.is_full,
            });
        }
        let recalls = Vec::from_iter(
            copies.iter().filter_map(|it| it.recall).map(|it| it.0).filter(|it| *it > project.acknowledged),
        );
        let retains_safe_private = research.retains_safe_private(&project)?;
        let (site_name, terms) = (self.site_name(&project.terms.site()), project.terms);
        let Criteria { modality, region, sex, age_from, age_until, year_from, year_until } = terms.criteria;
        let region = region.map(Into::into);
        Ok(ResearchProject {
            id: format!("{:032x}", u128::from_be_bytes(terms.id)),
            site_name,
            title: terms.title,
            aim: terms.aim,
            ethics_approval: terms.ethics_approval,
            researchers: terms.researchers,
            criteria: ResearchCriteria { modality, region, sex, age_from, age_until, year_from, year_until },
            retains_safe_private,
            expires: rfc3339(terms.expires.0),
            is_running,
            holders,
            recalled: recalls.len() as u32,
            last_recall_ms: recalls.iter().max().map_or(0, |it| it.0),
        })
    }
}

impl ResearchTextsApi for Operations {
    async fn list_research_texts(&self, id: String) -> Result<ResearchTexts> {
        Ok(self.research().texts(&self.caller(), &project_id(&id)?).await?.into())
    }

    async fn decide_research_texts(&self, id: String, body: ResearchTextDecisions) -> Result<()> {
        let mut decisions = BTreeMap::new();
        for (texts, is_approved) in [(body.approve, true), (body.withdraw, false)] {
            for text in texts {
                let text = u64::from_str_radix(&text, 16).map_err(|_| SiteError::from(ResearchError::UnknownText))?;
                decisions.insert(text, is_approved);
            }
        }
        Ok(self.research().decide_texts(&self.caller(), &project_id(&id)?, decisions).await?)
    }
}

impl SafePrivateApi for Operations {
    async fn create_safe_private_project(&self, body: NewResearchProject) -> Result<ResearchProject> {
        let new = new_project(body)?;
        self.project_shown(self.research().apply_with_safe_private(&self.caller(), new).await?)
    }
}

impl ResearchApi for Operations {
    async fn count_research_studies(&self, body: ResearchCriteria) -> Result<Vec<ResearchCount>> {
        let counts = self.research().count(&self.caller(), criteria_of(body)).await?;
        let shown = counts.into_iter().map(|(site, count)| {
            let (state, studies, as_of) = match count {
                Count::AtLeast { studies: 0, as_of, .. } => (ResearchCountState::Suppressed, None, Some(as_of)),
                Count::AtLeast { studies, as_of, .. } => (ResearchCountState::Counted, Some(studies), Some(as_of)),
                Count::Counting => (ResearchCountState::Counting, None, None),
                Count::NoContract => (ResearchCountState::NoContract, None, None),
                Count::LimitReached => (ResearchCountState::LimitReached, None, None),
                Count::Unreachable => (ResearchCountState::Unreachable, None, None),
                Count::OldRelease => (ResearchCountState::OldRelease, None, None),
            };
            ResearchCount {
                site_name: self.site_name(&site),
                site: site.to_string(),
                state,
                studies,
                as_of: time_text(as_of),
                is_partial: matches!(count, Count::AtLeast { is_partial: true, .. }),
            }
        });
        Ok(shown.collect())
    }

    fn list_research_projects(&self) -> Result<Vec<ResearchProject>> {
        self.research().projects(&self.caller())?.into_iter().map(|it| self.project_shown(it)).collect()
    }

    async fn create_research_project(&self, body: NewResearchProject) -> Result<ResearchProject> {
        let new = new_project(body)?;
        self.project_shown(self.research().apply(&self.caller(), new).await?)
    }

    async fn end_research_project(&self, id: String) -> Result<()> {
        Ok(self.research().end(&self.caller(), &project_id(&id)?).await?)
    }

    fn list_research_studies(&self, id: String) -> Result<Vec<ResearchStudy>> {
        let mut copies = self.research().copies_of(&self.research().project(&self.caller(), &project_id(&id)?)?)?;
        copies.retain(|it| {
            it.recall.is_some()
                || it.state == State::Closed(Cause::Empty)
                || matches!(self.site.exchange.copies.awaits_disclosure(it), Ok(false))
        });
        copies.sort_by_key(|it| Reverse((it.recall.map(|(time, _)| time), it.since)));
        let notes = &self.site.exchange.copies;
        copies.into_iter().map(|it| Ok(study_shown(notes.omitted(&it.key)?, notes.same_person(&it.key)?, it))).collect()
    }

    async fn acknowledge_research_recalls(&self, id: String, body: ResearchRecalls) -> Result<()> {
        Ok(self.research().acknowledge(&self.caller(), &project_id(&id)?, UnixMillis(body.last_recall_ms)).await?)
    }

    fn list_research_applications(&self) -> Result<Vec<ResearchProject>> {
        self.research().applications(&self.caller())?.into_iter().map(|it| self.project_shown(it)).collect()
    }

    async fn decide_research_application(&self, id: String, body: ResearchDecision) -> Result<()> {
        Ok(self
            .research()
            .decide(&self.caller(), &project_id(&id)?, body.approve, body.note.unwrap_or_default())
            .await?)
    }
}
