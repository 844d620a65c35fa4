//! Decides what a viewer may learn of a study that is concealed, marked, or refused by its patient.
//!
//! [`may_learn`] is the only such decision. A feature says who is looking, and shows no more than the answer allows.
//! Who may open the images is a question for the holder's access rules.

use tessera_consensus::SiteId;
use tessera_federation::policy_site;
use tessera_federation::wire::v1::{StudyDetails, StudyShown};
use tessera_policy::{ConsentTerms, Grantee, Purpose, StudyScope, Uid, VisibilityClass};

use crate::features::classification::Class;
use crate::ledger::PrivacySettings;

/// How much of a study may be shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Extent {
    Nothing,
    /// That its holder has a study of the patient.
    Existence,
    Described,
}

/// Who is looking, and on what occasion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Audience {
    /// Has a part in the study: its holder, its patient, or somebody whom a consent or the holder's rules admit.
    Party,
    /// Must act on a critical finding that nobody has been told of.
    Alarm,
    /// Another hospital's user who asks about this patient.
    Enquirer,
    /// Has not asked for the study, and would get it in a prompt, a list of many patients, news or an export.
    Bystander,
}

/// What restricts a study, as far as this node knows. Only the holder knows the marks.
#[derive(Clone, Copy, Debug)]
struct Restrictions {
    visibility: VisibilityClass,
    is_marked: bool,
    refusal: Refusal,
}

/// How far the patient keeps a study from the viewer's hospital.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Refusal {
    None,
    Images,
    /// A general opt-out, under stricter privacy.
    Description,
}

fn may_learn(audience: Audience, study: Restrictions) -> Extent {
    match (audience, study.visibility) {
        (Audience::Party | Audience::Alarm, _) => Extent::Described,
        (_, VisibilityClass::Hidden) => Extent::Nothing,
        (_, VisibilityClass::ExistenceOnly) => Extent::Existence,
        (_, VisibilityClass::Open) if study.refusal == Refusal::Description => Extent::Existence,
        (Audience::Bystander, VisibilityClass::Open) if study.is_marked || study.refusal == Refusal::Images => {
            Extent::Existence
        }
        // A history that showed less of a marked study would betray the mark.
        (_, VisibilityClass::Open) => Extent::Described,
    }
}

impl Class {
    /// What may be learnt of one of this node's studies, apart from its patient's denials.
    pub(crate) fn extent_for(&self, audience: Audience) -> Extent {
        let is_marked = !self.marks.is_empty();
        may_learn(audience, Restrictions { visibility: self.visibility, is_marked, refusal: Refusal::None })
    }

    /// Whether the study may be described to somebody who has not asked for it.
    pub(crate) fn is_ordinary(&self) -> bool {
        self.extent_for(Audience::Bystander) == Extent::Described
    }
}

/// Whether a denial keeps all studies from all hospitals, even for treatment.
pub(crate) fn is_general_opt_out(denial: &ConsentTerms) -> bool {
    *denial.grantee() == Grantee::AllTreatingSites
        && *denial.studies() == StudyScope::All
        && denial.purposes().covers(Purpose::Treatment)
}

/// One hospital's view of one patient's records in the ledger.
pub(crate) struct SiteView {
    site: SiteId,
    /// What the patient's denials keep from that hospital.
    refused: Vec<StudyScope>,
    /// The patient has a general opt-out, and privacy is strict.
    withholds_descriptions: bool,
}

impl SiteView {
    /// `denials` are the patient's that are in force. Those count that concern treatment or recognition at `site`.
    pub fn new<'a>(
        site: &SiteId,
        denials: impl IntoIterator<Item = &'a ConsentTerms>,
        privacy: PrivacySettings,
    ) -> Self {
        let denials = Vec::from_iter(denials);
        let withholds_descriptions = privacy.is_strict && denials.iter().copied().any(is_general_opt_out);
        let requester = policy_site(site);
        let applies = |denial: &&ConsentTerms| {
            let covers = |purpose| denial.covers_requester(&requester, purpose) && denial.purposes().covers(purpose);
            covers(Purpose::Treatment) || covers(Purpose::Recognition)
        };
        let refused = denials.into_iter().filter(applies).map(|denial| denial.studies().clone()).collect();
        Self { site: site.clone(), refused, withholds_descriptions }
    }

    pub fn refuses_any(&self) -> bool {
        !self.refused.is_empty()
    }

    pub fn refuses_all(&self) -> bool {
        self.refused.contains(&StudyScope::All)
    }

    /// A record that names no study is refused only with all of them.
    fn refusal(&self, study: Option<&Uid>) -> Refusal {
        if self.withholds_descriptions {
            return Refusal::Description;
        }
        let is_refused = match study {
            Some(study) => self.refused.iter().any(|scope| scope.covers(study)),
            None => self.refuses_all(),
        };
        if is_refused { Refusal::Images } else { Refusal::None }
    }

    /// What may be learnt of a record. The hospital is a party to its own.
    pub fn extent(&self, audience: Audience, record: &StudyDetails) -> Extent {
        let refusal = self.refusal(record.shown.as_ref().map(|shown| &shown.study_uid));
        let audience = if record.site == self.site { Audience::Party } else { audience };
        may_learn(audience, Restrictions { visibility: record.visibility, is_marked: false, refusal })
    }

    /// The record's description, if it has one that may be shown.
    pub fn described<'a>(&self, audience: Audience, record: &'a StudyDetails) -> Option<&'a StudyShown> {
        record.shown.as_ref().filter(|_| self.extent(audience, record) == Extent::Described)
    }

    /// Whether another hospital's open study may be put before somebody who has not asked for it.
    pub fn may_offer(&self, study: &Uid) -> bool {
        let refusal = self.refusal(Some(study));
        let study = Restrictions { visibility: VisibilityClass::Open, is_marked: false, refusal };
        may_learn(Audience::Bystander, study) == Extent::Described
    }

    /// What may be learnt of a study that something names by its UID. One that no record describes counts as hidden.
    pub fn extent_of_named<'a>(
        &self,
        audience: Audience,
        study: &Uid,
        records: impl IntoIterator<Item = &'a StudyDetails>,
    ) -> Extent {
        let has_uid = |record: &&StudyDetails| record.shown.as_ref().is_some_and(|shown| shown.study_uid == *study);
        match records.into_iter().find(has_uid) {
            Some(record) => self.extent(audience, record),
            None => Class::HIDDEN.extent_for(audience),
        }
    }
}

#[cfg(test)]
mod tests {
    use tessera_policy::VisibilityClass::{ExistenceOnly, Hidden, Open};

    use super::Extent::{Described, Existence, Nothing};
    use super::*;

    #[test]
    fn each_audience_learns_its_extent() {
        // Visibility, marked, refusal; what an enquirer and a bystander learn.
        let table = [
            (Open, false, Refusal::None, Described, Described),
            (Open, true, Refusal::None, Described, Existence),
            (Open, false, Refusal::Images, Described, Existence),
            (Open, true, Refusal::Images, Described, Existence),
            (Open, false, Refusal::Description, Existence, Existence),
            (ExistenceOnly, false, Refusal::None, Existence, Existence),
            (ExistenceOnly, true, Refusal::Images, Existence, Existence),
            (Hidden, false, Refusal::None, Nothing, Nothing),
            (Hidden, true, Refusal::Description, Nothing, Nothing),
        ];
        for (visibility, is_marked, refusal, enquirer, bystander) in table {
            let study = Restrictions { visibility, is_marked, refusal };
            let audiences = [Audience::Party, Audience::Alarm, Audience::Enquirer, Audience::Bystander];
            let learnt = audiences.map(|audience| may_learn(audience, study));
            assert_eq!(learnt, [Described, Described, enquirer, bystander], "{study:?}");
        }
    }
}
