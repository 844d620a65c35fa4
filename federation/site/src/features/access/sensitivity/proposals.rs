//! A short list of sensitivity rules for a site to start with, and how many of its studies each would match.
//!
//! A word matches anywhere in a description, so none may be part of an everyday term, as 性病 is of 良性病变.

use tessera_consensus::SiteId;
use tessera_policy::{SensitiveMark, VisibilityClass};

use super::{Class, Rule, Sensitivity};
use crate::catalogue;
use crate::{Caller, Result};

/// A larger archive is counted in part, so that the answer takes seconds.
const READ_MAX: usize = if cfg!(test) { 4 } else { 50_000 };
const PAGE: usize = if cfg!(test) { 2 } else { 500 };

const PROPOSED: [(&str, SensitiveMark, &[&str]); 6] = [
    ("艾滋病", SensitiveMark::Hiv, &["艾滋", "HIV", "AIDS", "获得性免疫缺陷"]),
    ("性传播疾病", SensitiveMark::SexualHealth, &["梅毒", "淋病", "尖锐湿疣", "性传播"]),
    ("精神障碍", SensitiveMark::Psychiatry, &["精神分裂", "精神障碍", "精神科", "抑郁症", "双相情感"]),
    (
        "终止妊娠与辅助生殖",
        SensitiveMark::Reproduction,
        &["终止妊娠", "人工流产", "人流术", "药物流产", "引产", "不孕", "不育", "输卵管造影", "卵泡监测", "胚胎移植"],
    ),
    ("产前遗传诊断", SensitiveMark::Genetics, &["产前诊断", "羊水穿刺", "羊膜腔穿刺", "绒毛活检"]),
    ("暴力侵害", SensitiveMark::Violence, &["家暴", "家庭暴力", "虐待", "强奸"]),
];

pub struct RuleProposal {
    pub rule: Rule,
    /// Among the studies that were examined.
    pub matches: usize,
}

pub struct RuleProposals {
    /// Those whose names the site's rules do not have yet.
    pub proposals: Vec<RuleProposal>,
    /// The number of the site's own studies that were examined.
    pub examined: usize,
    /// The archive has further studies.
    pub is_partial: bool,
}

fn proposed_rules() -> impl Iterator<Item = Rule> {
    PROPOSED.into_iter().map(|(name, mark, words)| Rule {
        name: name.to_owned(),
        description: words.iter().map(|word| (*word).to_owned()).collect(),
        class: Class { visibility: VisibilityClass::ExistenceOnly, marks: [mark].into() },
        ..Rule::default()
    })
}

/// It changes nothing, and blocks.
pub fn propose_rules(service: &Sensitivity, caller: &Caller, site: Option<SiteId>) -> Result<RuleProposals> {
    let site = service.config.site_managed_by(caller, site)?;
    let present = service.classifier.rules(site.as_str())?;
    let new = proposed_rules().filter(|rule| present.iter().all(|other| other.name != rule.name));
    let proposals = Vec::from_iter(new.map(|rule| RuleProposal { rule, matches: 0 }));
    let mut found = RuleProposals { proposals, examined: 0, is_partial: false };
    let mut after = String::new();
    let mut read = 0;
    while !found.proposals.is_empty() {
        let studies = catalogue::studies_after(service.catalogue.view(), &after, PAGE)?;
        let Some(last) = studies.last() else { break };
        if read >= READ_MAX {
            found.is_partial = true;
            break;
        }
        read += studies.len();
        after.clone_from(&last.description.study);
        for study in studies.iter().filter(|study| study.fetched_from.is_none() && study.site == site.as_str()) {
            let matches = service.classifier.matcher(study)?;
            for proposal in &mut found.proposals {
                proposal.matches += usize::from(matches(&proposal.rule));
            }
            found.examined += 1;
        }
    }
    Ok(found)
}
