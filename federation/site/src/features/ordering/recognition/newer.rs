//! Finds the patient's newest study of an order's region, so that no older one is offered without a warning.
//!
//! It is never stored with a prompt, because studies arrive and are concealed while the prompt is open.

use std::sync::Arc;
use std::time::Duration;

use tessera_clinical::Day;
use tessera_clinical::priors::{Coverage, share_modality};
use tessera_consensus::SiteId;
use tessera_federation::history::FoundStudy;

use super::check::known_holders;
use super::{OrderChecks, PriorStudy, Prompt};
use crate::features::doubts::{Enquiry, remote_sites};
use crate::features::history::Person;
use crate::features::visibility::{Audience, SiteView};
use crate::{Caller, Result};

/// A stored prompt opens without the core, so it waits less long than a check.
const LOOKUP_WAIT: Duration = Duration::from_secs(2);

/// What a lookup found in one region. The default stands for no lookup.
#[derive(Clone, Default)]
pub struct NewestStudy {
    study: Option<PriorStudy>,
    is_known: bool,
    /// The last day of a study that may show the region.
    possible: Option<Day>,
    /// The last day on which the region was examined at two sites, or twice with one modality.
    repeated: Option<Day>,
}

impl NewestStudy {
    /// The newest study, if it is of a later day. The ledger has no time of day.
    pub fn after(&self, day: Day) -> Option<&PriorStudy> {
        self.study.as_ref().filter(|it| it.date > Some(day))
    }

    /// Whether a fresh replica was searched under all of the patient's identifiers, and no backlog may be newer.
    /// A site in another county that does not know the patient does not count.
    pub fn is_known(&self) -> bool {
        self.is_known
    }

    /// The same for an offered study. Another of a later day may show its region, if that is unknown or in doubt.
    /// Two of one day have no known order, but different modalities at one site count as one visit.
    pub fn is_known_for(&self, day: Day) -> bool {
        let may_be_followed = self.possible > Some(day) || self.repeated == Some(day);
        self.is_known && (self.after(day).is_some() || !may_be_followed)
    }
}

fn may_repeat(one: &PriorStudy, other: &PriorStudy) -> bool {
    one.date == other.date
        && one.uid != other.uid
        && (one.site != other.site || share_modality(&one.modalities, &other.modalities))
}

impl OrderChecks {
    /// Looks up the patient of a prompt. If that fails or is not allowed, the newest study is not known.
    pub async fn newest_for(self: &Arc<Self>, caller: &Caller, prompt: &Prompt) -> NewestStudy {
        let look_up = async {
            if !self.persons.may_look_up(caller, &prompt.patient.reveal_command_form())? {
                return Ok(NewestStudy::default());
            }
            let (person, logged) = self.persons.look_up_unsynced(caller, &prompt.patient).await?;
            self.persons.log.durable(logged).await?;
            self.book.published.restore(&person.found.studies).await?;
            let (this, ordered) = (self.clone(), [prompt.item.code.clone()]);
            let view = self.view_from(&caller.site, &person)?;
            let asker = caller.site.clone();
            self.runtime.offload(move || this.newest(&asker, &view, &person, &ordered)).await
        };
        self.runtime.timeout(LOOKUP_WAIT, look_up).await.and_then(Result::ok).unwrap_or_default()
    }

    /// Among the open studies of any site, modality and quality that show the region of these items.
    pub(super) fn newest(
        &self,
        asker: &SiteId,
        view: &SiteView,
        person: &Person,
        ordered: &[String],
    ) -> Result<NewestStudy> {
        let (catalogue, tomorrow) = (self.standards.catalogue()?, self.standards.today()?.plus(1));
        let (region, mut newest) = (Coverage::of(&catalogue.value, ordered, "", ""), None::<PriorStudy>);
        let (mut possible, mut repeated, mut of_region) = (None::<Day>, None::<Day>, Vec::<PriorStudy>::new());
        for found @ FoundStudy { details, .. } in person.found.current() {
            let Some(shown) = view.described(Audience::Enquirer, details) else { continue };
            let date = shown.study_date.and_then(|it| Day::parse(&it.to_string())).filter(|it| *it <= tomorrow);
            if date.is_none() || date < newest.as_ref().and_then(|it| it.date) {
                continue;
            }
            let study = self.prior_study(found, shown)?;
            let items = study.assessed.as_ref().map_or(&[][..], |it| &it.items);
            let shows = Coverage::of(&catalogue.value, items, "", shown.body_region.as_str());
            let overlaps = shows.overlaps(&region);
            let is_of_region = overlaps.unwrap_or_else(|| items.iter().any(|it| ordered.contains(it)));
            // Without a region, an order would overlap everything that the patient has had since.
            if is_of_region || (overlaps.is_none() && region.overlaps(&region).is_some() && items.is_empty()) {
                possible = possible.max(date);
            }
            if is_of_region {
                repeated = repeated.max(date.filter(|_| of_region.iter().any(|it| may_repeat(it, &study))));
                of_region.push(study.clone());
            }
            if is_of_region && !details.is_in_doubt() && date > newest.as_ref().and_then(|it| it.date) {
                newest = Some(study);
            }
        }
        let next_day = newest.as_ref().and_then(|it| it.date).map(|day| day.plus(1));
        let holders = known_holders(view, person);
        let enquiry = Enquiry { asker, holders: holders.iter().collect(), has_other_doubt: false };
        let is_remote = remote_sites(&self.completeness, &enquiry)?;
        let incomplete = self.completeness.incomplete_sites()?;
        let is_complete = incomplete.iter().all(|other| other.complete_from <= next_day || is_remote(&other.site));
        Ok(NewestStudy {
            study: newest,
            is_known: is_complete && !person.is_partial() && self.is_fresh(),
            possible,
            repeated,
        })
    }
}
