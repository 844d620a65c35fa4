//! Decides whose screening answers count, and which earlier ones are kept.
//!
//! A clinician's save replaces all answers. The desk's save is stored beside them and laid over them at each use, so it
//! can fill a gap or raise a risk, and cannot remove anything. Stored types are postcard, so their order is fixed.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tessera_clinical::precautions::{Answers, Facts, Question, Severity};
use tessera_consensus::UnixMillis;
use tessera_policy::{Identifier, Role};

use super::{Answered, Exposure, OrderError};
use crate::caller::CARE_ROLES;
use crate::{Caller, Result};

/// Of each kind of author, so that the desk cannot push out what clinicians entered. It exceeds two for each question.
pub(crate) const SAVES_KEPT_MAX: usize = 20;

const QUESTIONS: [Question; 6] = [
    Question::Severity,
    Question::Infection,
    Question::Pregnancy,
    Question::Implants,
    Question::Reaction,
    Question::Egfr,
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Author {
    /// Also the author of release 0.4's answers, whose role was not stored.
    Clinician,
    /// A registrar.
    Desk,
}

/// The answers of one save. The desk's has only what it added.
#[derive(Clone, Serialize, Deserialize)]
pub struct Save {
    pub answered: Answered,
    pub author: Author,
    pub(crate) patient: Identifier,
}

/// A question that a clinician has answered.
pub struct Limit {
    pub question: Question,
    /// What the desk may choose, beginning with the clinician's answer.
    pub choices: Vec<Answer>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    Unknown,
    Severity(Severity),
    Flag(bool),
    Egfr(u16),
}

/// The answers that count for a request.
#[derive(Default)]
pub(crate) struct Layers {
    /// A clinician's for this request, or else the warnings that were carried to it.
    own: Option<Answered>,
    /// The newest referral's, which count until there are those.
    referred: Option<Answered>,
    /// What the desk has added since.
    added: Option<Answered>,
}

impl Author {
    /// A program acts for clinicians, as does a user of a node without accounts.
    pub(crate) fn of(caller: &Caller) -> Self {
        if CARE_ROLES.contains(&caller.role) || caller.role == Role::Service { Self::Clinician } else { Self::Desk }
    }
}

impl Answer {
    fn to(question: Question, answers: &Answers) -> Option<Self> {
        let stated = match question {
            Question::Severity => answers.severity.map(Self::Severity),
            Question::Infection => answers.infection.map(Self::Flag),
            Question::Pregnancy => answers.pregnancy.map(Self::Flag),
            Question::Implants => answers.implants.map(Self::Flag),
            Question::Reaction => answers.reaction.map(Self::Flag),
            Question::Egfr => answers.egfr.map(Self::Egfr),
            _ => None,
        };
        stated.or_else(|| answers.unknown.contains(&question).then_some(Self::Unknown))
    }

    /// Ranks the answers to one question.
    fn risk(self) -> u16 {
        match self {
            Self::Severity(Severity::Critical) => 2,
            Self::Severity(Severity::Serious) | Self::Flag(true) => 1,
            Self::Egfr(egfr) => u16::MAX - egfr,
            Self::Severity(_) | Self::Flag(false) | Self::Unknown => 0,
        }
    }

    /// The patient may tell the desk of a risk, but a measurement stays as the clinician entered it.
    fn may_replace(self, clinical: Self) -> bool {
        !matches!(self, Self::Egfr(_)) && self.risk() > clinical.risk()
    }
}

fn copy_answer(question: Question, from: &Answers, to: &mut Answers) {
    match question {
        Question::Severity => to.severity = from.severity,
        Question::Infection => to.infection = from.infection,
        Question::Pregnancy => to.pregnancy = from.pregnancy,
        Question::Implants => to.implants = from.implants,
        Question::Reaction => to.reaction = from.reaction,
        Question::Egfr => to.egfr = from.egfr,
        _ => {}
    }
    if from.unknown.contains(&question) {
        to.unknown.insert(question);
    } else {
        to.unknown.remove(&question);
    }
}

/// The answer to a question, if it raises a warning before some examination.
fn warning_answer(question: Question, answers: &Answers) -> Option<Answer> {
    let mut alone = Answers::default();
    copy_answer(question, answers, &mut alone);
    let mut any_examination = Facts::default();
    any_examination.has_contrast = true;
    any_examination.modalities.push(String::new());
    Answer::to(question, answers).filter(|_| !any_examination.warnings(&alone).is_empty())
}

/// Adds another request's note, and those of its warning answers that are graver. The result has the older time.
pub(super) fn with_warnings_of(base: Option<Answered>, other: &Answered) -> Option<Answered> {
    let before = base.as_ref().map(|base| base.answers.clone()).unwrap_or_default();
    let mut answers = before.clone();
    for question in QUESTIONS {
        let risk = |answers: &Answers| warning_answer(question, answers).map(Answer::risk);
        if risk(&other.answers) > risk(&before) {
            copy_answer(question, &other.answers, &mut answers);
        }
    }
    for line in other.answers.note.lines() {
        if !answers.note.lines().any(|known| known == line) {
            answers.note = format!("{}\n{line}", answers.note).trim_start().to_owned();
        }
    }
    match base {
        base if answers == before => base,
        None => Some(Answered { answers, ..other.clone() }),
        Some(base) => {
            let by = if base.by == other.by { base.by } else { format!("{}, {}", base.by, other.by) };
            Some(Answered { answers, by, changed: base.changed.min(other.changed), site: base.site })
        }
    }
}

impl Layers {
    /// `saves` are one patient's, the newest first. `carried` are the warnings of that patient's cancelled orders.
    pub fn new(saves: &[Save], carried: Option<&Answered>, referred: Option<&Answered>) -> Self {
        let own = saves.iter().find(|save| save.author == Author::Clinician).map(|save| save.answered.clone());
        let carried = carried.and_then(|carried| with_warnings_of(referred.cloned(), carried));
        let added = saves.first().filter(|save| save.author == Author::Desk);
        Self {
            own: own.or(carried.filter(|carried| Some(carried) != referred)),
            referred: referred.cloned(),
            added: added.map(|save| save.answered.clone()),
        }
    }

    /// Only clinicians answer for a referral.
    pub fn of_referral(own: Option<Answered>) -> Self {
        Self { own, ..Self::default() }
    }

    fn clinical(&self) -> Option<&Answered> {
        self.own.as_ref().or(self.referred.as_ref())
    }

    fn clinical_answer(&self, question: Question) -> Option<Answer> {
        Answer::to(question, &self.clinical()?.answers)
    }

    /// Whether `answers` state something about the question that the desk may add.
    fn admits(&self, question: Question, answers: &Answers) -> bool {
        let clinical = self.clinical_answer(question);
        Answer::to(question, answers).is_some_and(|new| clinical.is_none_or(|old| new.may_replace(old)))
    }

    /// The request's own answers, with the version of the newest save.
    pub fn combined(&self) -> Option<Answered> {
        let Some(added) = &self.added else { return self.own.clone() };
        let Some(clinical) = self.clinical() else { return Some(added.clone()) };
        let mut answers = clinical.answers.clone();
        for question in QUESTIONS {
            if self.admits(question, &added.answers) {
                copy_answer(question, &added.answers, &mut answers);
            }
        }
        if !answers.note.is_empty() && !added.answers.note.is_empty() {
            answers.note.push('\n');
        }
        answers.note.push_str(&added.answers.note);
        Some(Answered { answers, by: format!("{}, {}", clinical.by, added.by), ..added.clone() })
    }

    /// What the desk has added to the newest version.
    pub fn additions(&self) -> Option<Answered> {
        let answers = self.added.as_ref().map(|added| added.answers.clone()).unwrap_or_default();
        Some(Answered { answers, ..self.combined()? })
    }

    pub fn desk_note(&self) -> String {
        self.added.as_ref().map(|added| added.answers.note.clone()).unwrap_or_default()
    }

    /// The desk's form without the clinician's answers that it repeats.
    pub fn added_by(&self, mut form: Answers) -> Answers {
        for question in QUESTIONS {
            if Answer::to(question, &form) == self.clinical_answer(question) {
                copy_answer(question, &Answers::default(), &mut form);
            }
        }
        form
    }

    /// Refuses an addition that would not count, and names its question.
    pub fn check_added(&self, added: &Answers) -> Result<()> {
        let fields = ["severity", "infection", "pregnancy", "implants", "reaction", "egfr"];
        for (question, field) in QUESTIONS.into_iter().zip(fields) {
            if Answer::to(question, added).is_some() && !self.admits(question, added) {
                return Err(OrderError::Invalid(field).into());
            }
        }
        Ok(())
    }

    pub fn limits(&self) -> Vec<Limit> {
        let limit = |question: Question| {
            let clinical = self.clinical_answer(question)?;
            let mut choices = match question {
                Question::Severity => vec![Answer::Severity(Severity::Serious), Answer::Severity(Severity::Critical)],
                Question::Egfr => Vec::new(),
                _ => vec![Answer::Flag(true)],
            };
            choices.retain(|choice| choice.may_replace(clinical));
            choices.insert(0, clinical);
            Some(Limit { question, choices })
        };
        QUESTIONS.into_iter().filter_map(limit).collect()
    }

    /// The desk's save does not make a clinician's answers fresh.
    pub fn oldest(&self) -> Option<UnixMillis> {
        self.clinical().into_iter().chain(&self.added).map(|answered| answered.changed).min()
    }

    /// When the answer that counts for a question was entered.
    pub fn entered(&self, question: Question) -> Option<UnixMillis> {
        let added = self.added.as_ref().filter(|added| self.admits(question, &added.answers));
        added.or(self.clinical()).map(|answered| answered.changed)
    }
}

/// Appends a save to a list that has the oldest first.
///
/// Beyond the bound, the oldest of that kind of author goes. Each question's gravest answer and its last "unknown"
/// stay, so no warning disappears from the list.
pub(crate) fn keep_save(saves: &mut Vec<Save>, new: Save) {
    let author = new.author;
    saves.push(new);
    let alike = Vec::from_iter((0..saves.len()).filter(|index| saves[*index].author == author));
    if alike.len() <= SAVES_KEPT_MAX {
        return;
    }
    let mut warning = BTreeSet::new();
    for question in QUESTIONS {
        let answer = |index: &usize| Answer::to(question, &saves[*index].answered.answers);
        warning.extend(alike.iter().copied().max_by_key(|index| answer(index).map(Answer::risk)));
        warning.extend(alike.iter().copied().rfind(|index| answer(index) == Some(Answer::Unknown)));
    }
    if let Some(oldest) = alike.into_iter().find(|index| !warning.contains(index)) {
        saves.remove(oldest);
    }
}

/// Appends a replaced contrast entry. Beyond the bound the oldest goes, one without a reaction first.
pub(super) fn keep_dose(doses: &mut Vec<Exposure>, replaced: Exposure) {
    doses.push(replaced);
    if doses.len() > SAVES_KEPT_MAX {
        doses.remove(doses.iter().position(|earlier| earlier.dose.reaction.is_none()).unwrap_or(0));
    }
}
