//! Screening before an examination: the questions that it needs, and the warnings that the answers give.
//!
//! A warning never forbids an examination. Stored types are postcard, so their fields and variants keep their order.

pub(crate) mod conditions;
pub(crate) mod examination;
pub(crate) mod kidney;
mod laboratory;
mod words;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use strum::{Display, EnumString};

use self::kidney::{Kidney, KidneyResult, Reading};

const CHILDBEARING_YEARS: std::ops::RangeInclusive<i32> = 10..=55;
const FRESH_DAYS: u64 = 7;
const MALE_ORGANS: &str = "前列腺 睾丸 附睾 阴囊 精囊 阴茎 prostat scrot testic";
const FEMALE_ORGANS: &str = "子宫 卵巢 宫颈 输卵管 阴道 妇科 产科 胎儿 uterus uterine ovar vagin fetal";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, Display, EnumString)]
#[strum(serialize_all = "kebab-case")]
#[non_exhaustive]
pub enum Severity {
    Stable,
    Serious,
    Critical,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, Display, EnumString)]
#[strum(serialize_all = "kebab-case")]
#[non_exhaustive]
pub enum Reaction {
    Mild,
    Moderate,
    Severe,
}

/// `None` is unanswered.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answers {
    pub severity: Option<Severity>,
    pub infection: Option<bool>,
    pub pregnancy: Option<bool>,
    pub implants: Option<bool>,
    pub reaction: Option<bool>,
    pub egfr: Option<u16>,
    pub note: String,
    /// The questions that were asked, and that nobody could answer. A stated answer overrules it.
    pub unknown: BTreeSet<Question>,
}

/// A contrast agent that was given.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dose {
    pub agent: String,
    pub microlitres: u32,
    pub reaction: Option<Reaction>,
    /// The symptoms and their treatment.
    pub note: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Display, EnumString)]
#[strum(serialize_all = "kebab-case")]
#[non_exhaustive]
pub enum Question {
    Severity,
    Infection,
    Pregnancy,
    Implants,
    Reaction,
    Egfr,
    /// This and the following ones are never part of [`Answers`], which earlier releases must be able to read.
    Metformin,
    Hyperthyroidism,
    Asthma,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Display)]
#[strum(serialize_all = "kebab-case")]
#[non_exhaustive]
pub enum Warning {
    Reaction,
    Kidney,
    Pregnancy,
    Implants,
    Infection,
    SeriouslyIll,
    ReactionDenied,
    PregnantMale,
    OtherSex,
    CriticalButRoutine,
    DiffersFromReferral,
    Stale,
    Unknown,
    /// The newest kidney result is good, but an earlier one was not.
    KidneyEarlier,
    KidneyUnreadable,
    Metformin,
    Hyperthyroidism,
    Asthma,
}

/// What is known of a request besides its answers.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Facts {
    pub examination: String,
    /// Empty if no imaging is requested. An empty code is an unknown modality.
    pub modalities: Vec<String>,
    pub has_contrast: bool,
    pub is_routine: bool,
    pub is_male: bool,
    pub is_female: bool,
    pub age_years: Option<i32>,
    pub has_recorded_reaction: bool,
    /// Every recorded reaction is newer than the answers.
    pub is_reaction_newer: bool,
    /// The name, value and flag of each recent kidney test.
    pub kidney: Vec<[String; 3]>,
    /// The answers of the referrals with which the patient came.
    pub referred: Vec<Answers>,
    pub answered_days_ago: u64,
}

impl Facts {
    /// What is unknown about the patient or the examination leads to more questions.
    pub fn questions(&self) -> Vec<Question> {
        let may_conceive = !self.is_male && self.age_years.is_none_or(|it| CHILDBEARING_YEARS.contains(&it));
        let all = [
            (Question::Severity, true),
            (Question::Infection, true),
            (Question::Pregnancy, may_conceive && (self.has_contrast || self.modalities.iter().any(|it| it != "US"))),
            (Question::Implants, self.modalities.iter().any(|it| it == "MR" || it.is_empty())),
            (Question::Reaction, self.has_contrast),
            (Question::Egfr, self.has_contrast),
        ];
        all.into_iter().filter(|it| it.1).map(|it| it.0).collect()
    }

    /// These results have no dates, so all count as the newest.
    fn listed_kidney(&self) -> Kidney {
        let results =
            self.kidney.iter().map(|[name, value, flag]| KidneyResult { name, value, flag, ..KidneyResult::default() });
        Kidney::judge(&Vec::from_iter(results), self).0
    }

    pub fn gaps(&self, answers: &Answers) -> Vec<Question> {
        self.gaps_given(answers, self.listed_kidney())
    }

    fn gaps_given(&self, answers: &Answers, kidney: Kidney) -> Vec<Question> {
        self.unsettled(answers, kidney).into_iter().filter(|it| !answers.unknown.contains(it)).collect()
    }

    fn unsettled(&self, answers: &Answers, kidney: Kidney) -> Vec<Question> {
        let is_open = |question: &Question| match question {
            Question::Severity => answers.severity.is_none(),
            Question::Infection => answers.infection.is_none(),
            Question::Pregnancy => answers.pregnancy.is_none(),
            Question::Implants => answers.implants.is_none(),
            Question::Reaction => answers.reaction.is_none(),
            Question::Egfr => answers.egfr.is_none() && !kidney.is_known(),
            Question::Metformin | Question::Hyperthyroidism | Question::Asthma => false,
        };
        self.questions().into_iter().filter(is_open).collect()
    }

    /// A risk that a referral states warns even if the present answers deny it.
    pub fn warnings(&self, answers: &Answers) -> Vec<Warning> {
        self.warnings_given(answers, self.listed_kidney())
    }

    /// A typed eGFR has no date, so it can add a warning but never removes a laboratory's.
    fn warnings_given(&self, answers: &Answers, kidney: Kidney) -> Vec<Warning> {
        let any = |holds: fn(&Answers) -> bool| holds(answers) || self.referred.iter().any(holds);
        let text = self.examination.to_lowercase();
        let [male, female] = [MALE_ORGANS, FEMALE_ORGANS].map(|all| all.split(' ').any(|it| text.contains(it)));
        let risks = |it: &Answers| [it.infection, it.pregnancy, it.implants, it.reaction];
        let is_denied =
            |it: &Answers| risks(it).into_iter().zip(risks(answers)).any(|it| it == (Some(true), Some(false)));
        let has_low_egfr = any(|it| it.egfr.is_some_and(Kidney::is_low));
        let is_impaired = has_low_egfr || kidney.is_impaired();
        let all = [
            (Warning::Reaction, self.has_recorded_reaction || any(|it| it.reaction == Some(true))),
            (Warning::Kidney, self.has_contrast && is_impaired),
            (Warning::KidneyEarlier, self.has_contrast && kidney.was_impaired && !is_impaired),
            (Warning::KidneyUnreadable, self.has_contrast && kidney.newest == Some(Reading::Unreadable)),
            (Warning::Pregnancy, any(|it| it.pregnancy == Some(true))),
            (Warning::Implants, any(|it| it.implants == Some(true))),
            (Warning::Infection, any(|it| it.infection == Some(true))),
            (Warning::SeriouslyIll, any(|it| matches!(it.severity, Some(Severity::Serious | Severity::Critical)))),
            (
                Warning::ReactionDenied,
                self.has_recorded_reaction && !self.is_reaction_newer && answers.reaction == Some(false),
            ),
            (Warning::PregnantMale, self.is_male && answers.pregnancy == Some(true)),
            (Warning::OtherSex, male != female && if male { self.is_female } else { self.is_male }),
            (Warning::CriticalButRoutine, self.is_routine && answers.severity == Some(Severity::Critical)),
            (Warning::DiffersFromReferral, self.referred.iter().any(is_denied)),
            (Warning::Stale, self.answered_days_ago >= FRESH_DAYS),
            (Warning::Unknown, self.unsettled(answers, kidney).iter().any(|it| answers.unknown.contains(it))),
        ];
        all.into_iter().filter(|it| it.1).map(|it| it.0).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Edit = fn(&mut Facts, &mut Answers);

    fn test_result(facts: &mut Facts, result: [&str; 3]) {
        (facts.has_contrast, facts.kidney) = (true, vec![result.map(String::from)]);
    }

    #[test]
    fn gaps_and_warnings_follow_the_examination_and_the_patient() {
        let table: [(Edit, &str); 22] = [
            (|_, it| (it.infection, it.unknown) = (None, [Question::Infection].into()), "unknown"),
            (|_, it| it.unknown = [Question::Infection].into(), ""),
            (
                |facts, it| {
                    (facts.has_recorded_reaction, facts.is_reaction_newer, it.reaction) = (true, true, Some(false))
                },
                "reaction",
            ),
            (|_, _| {}, ""),
            (|_, it| *it = Answers::default(), "severity? infection?"),
            (|it, _| it.is_male = false, "pregnancy?"),
            (|it, _| (it.is_male, it.age_years) = (false, Some(70)), ""),
            (|it, _| (it.is_male, it.modalities) = (false, vec!["US".into()]), ""),
            (|it, _| it.modalities.push(String::new()), "implants?"),
            (|it, _| test_result(it, ["eGFR", "标本溶血", ""]), "reaction? egfr? kidney-unreadable"),
            (|it, _| test_result(it, ["eGFR", "80", "L"]), "reaction?"),
            (|it, _| test_result(it, ["估算肾小球滤过率", "44.9", ""]), "reaction? kidney"),
            (|it, _| test_result(it, ["肌酐", "300", "H"]), "reaction? kidney"),
            (|it, _| test_result(it, ["肌酐", "600", ""]), "reaction? kidney"),
            (|it, _| test_result(it, ["肌酐", "70", "N"]), "reaction?"),
            (|it, _| test_result(it, ["肌酐", "70", "N 有备注，请查原报告"]), "reaction?"),
            (|facts, it| (facts.has_recorded_reaction, it.reaction) = (true, Some(false)), "reaction reaction-denied"),
            (|_, it| it.pregnancy = Some(true), "pregnancy pregnant-male"),
            (|it, _| it.examination = "子宫附件超声".into(), "other-sex"),
            (|it, _| it.examination = "盆腔MR（前列腺/子宫）".into(), ""),
            (|it, _| it.answered_days_ago = 7, "stale"),
            (
                |it, _| it.referred.push(Answers { infection: Some(true), ..Answers::default() }),
                "infection differs-from-referral",
            ),
        ];
        for (row, (edit, expected)) in table.into_iter().enumerate() {
            let mut facts = Facts { modalities: vec!["CT".into()], is_male: true, ..Facts::default() };
            let mut answers =
                Answers { severity: Some(Severity::Stable), infection: Some(false), ..Answers::default() };
            edit(&mut facts, &mut answers);
            let mut found = Vec::from_iter(facts.gaps(&answers).iter().map(|it| format!("{it}?")));
            found.extend(facts.warnings(&answers).iter().map(ToString::to_string));
            assert_eq!(found.join(" "), expected, "row {row}");
        }
    }
}
