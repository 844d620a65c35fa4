//! Keeps track of the unusable studies and unreadable matches that some patient's history may lack.

use tessera_clinical::Day;
use tessera_policy::is_placeholder_patient_id;

use super::job::{Pass, Scope};
use super::plan::FIRST_YEAR;
use super::session::Session;
use super::{HarvestError, Harvests, Window};
use crate::catalogue::CatalogueError;
use crate::catalogue::backlog::Coverage;
use crate::catalogue::declared::{self, Listing, State};
use crate::catalogue::skipped::{self, Skipped};
use crate::message;
use crate::text::Message;

const NAMED_MAX: usize = 5;
const UID_CHARS_SHOWN: usize = 80;

impl Harvests {
    /// Names the newest of them, for the operator.
    pub fn skipped_warning(&self, device: &str) -> Result<Option<Message>, CatalogueError> {
        let newest = skipped::newest(self.catalogue.view(), device, NAMED_MAX)?;
        let name = |it: &Skipped| match it.dates {
            _ if !it.study.is_empty() => {
                Message::verbatim(String::from_iter(it.study.escape_debug().take(UID_CHARS_SHOWN)))
            }
            Some((first, last)) => message!("an unreadable match between {first} and {last}"),
            None => message!("an unreadable match of unknown date"),
        };
        let named = Message::join(newest.iter().map(name), ", ");
        Ok((!newest.is_empty() && self.pacs.is_registered(device)).then(|| {
            message!(
                "other hospitals are told that studies in {device} are not indexed, such as {named}; repair or delete them \
                 in the PACS, then run `tessera harvest rescan`"
            )
        }))
    }

    pub(super) fn beyond_skipped(&self, device: &str) -> Result<Coverage, CatalogueError> {
        let newest = skipped::newest(self.catalogue.view(), device, 1)?.pop();
        Ok(newest
            .map_or(Coverage::All, |it| it.dates.map_or(Coverage::Dated, |(_, last)| Coverage::From(last.plus(1)))))
    }

    /// No history lacks a study without a patient, or one that the PACS has scheduled and has no images of.
    pub(super) fn skip_unusable(&self, pacs: &Session, listing: &Listing) -> Result<(), CatalogueError> {
        let (study, counts) = (&listing.description, declared::counts(self.catalogue.view(), &pacs.device)?);
        let lists_series = State::INDEXED.iter().any(|it| *it != State::Held && counts.of(*it) > 0);
        let is_empty =
            lists_series && pacs.without_series == study.study && (listing.objects, listing.series_count) == (0, 0);
        self.set_skipped(&pacs.device, listing, !is_empty && !is_placeholder_patient_id(&study.patient_id))?;
        self.catalogue.skip_listed(&pacs.device, listing, State::Unusable)
    }

    pub(super) fn set_skipped(&self, device: &str, listing: &Listing, is_skipped: bool) -> Result<(), CatalogueError> {
        let dates = Day::parse(&listing.description.study_date).map(|day| (day, day));
        self.catalogue.set_skipped(device, &self.seen_now(&listing.description.study, dates), is_skipped)
    }

    pub(super) fn skip_unreadable(&self, device: &str, window: &Window) -> Result<(), CatalogueError> {
        self.catalogue.set_skipped(device, &self.seen_now("", window.dates), true)
    }

    /// A date in the future counts as none.
    fn seen_now(&self, study: &str, dates: Option<(Day, Day)>) -> Skipped {
        let newest = Day::at(self.now_ms(), 0).plus(1);
        let dates = dates.filter(|(first, _)| *first <= newest).map(|(first, last)| (first, last.min(newest)));
        Skipped { study: study.to_owned(), dates, seen_ms: self.now_ms() }
    }

    /// Call it at the end of a pass.
    pub(super) async fn forget_skipped(&self, device: &str, pass: &Pass) -> Result<(), HarvestError> {
        if self.beyond_skipped(device)? == Coverage::All {
            return Ok(());
        }
        let first = match pass.scope {
            Scope::Recent => Some(Day::at(pass.started_ms, 0).plus(-1)),
            Scope::Dated => Day::new(FIRST_YEAR, 1, 1),
            Scope::Everything => None,
        };
        let (catalogue, device, started_ms) = (self.catalogue.clone(), device.to_owned(), pass.started_ms);
        Ok(self.runtime.offload(move || catalogue.forget_skipped(&device, first, started_ms)).await?)
    }
}
