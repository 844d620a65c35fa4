//! Tells an open history which of its studies have changed, without another lookup.
//!
//! The page polls with a stamp of what it listed. The stamp is authenticated, and has no person-wide identifier.

use data_encoding::BASE64URL_NOPAD;
use serde::{Deserialize, Serialize};
use tessera_consensus::wire::{DecodeError, encode};
use tessera_federation::RecordId;
use tessera_federation::wire::Format;
use tessera_policy::Identifier;

use super::filed::Filed;
use super::{History, HistoryEntry};
use crate::catalogue::{self, copies::Closed};
use crate::features::persons::{IDENTIFIERS_MAX, Person};
use crate::features::validity::{Ground, Viewer};
use crate::{Caller, Result};

/// A stamp must fit into a request. It covers some hundreds of studies, the last registered first.
const LISTED_BYTES_MAX: usize = 45_000;

type Listed = (RecordId, Vec<Ground>);

/// What the caller's own site had registered of the patient. New studies of other sites are found only by a lookup.
#[derive(Serialize, Deserialize)]
struct OwnStudies {
    patient_ids: Vec<Identifier>,
    count: usize,
}

impl OwnStudies {
    fn of(filed: &Filed) -> Self {
        let mut own = Self { patient_ids: Vec::new(), count: 0 };
        for (identifier, studies) in filed {
            let is_patient_id = !identifier.kind().is_person_wide() && identifier.defect().is_none();
            if is_patient_id && own.patient_ids.len() < IDENTIFIERS_MAX {
                own.patient_ids.push(identifier.clone());
                own.count += studies.registered;
            }
        }
        own
    }
}

#[derive(Serialize, Deserialize)]
struct Stamp {
    listed: Vec<Listed>,
    own: OwnStudies,
    is_partial: bool,
    mac: u64,
}

impl Format for Stamp {
    const WHAT: &'static str = "stamp";
    const BYTES_MAX: usize = LISTED_BYTES_MAX + 32;

    fn validate(&self) -> std::result::Result<(), DecodeError> {
        Ok(())
    }
}

fn read(stamp: &str) -> Option<Stamp> {
    Stamp::from_bytes(&BASE64URL_NOPAD.decode(stamp.as_bytes()).ok()?).ok()
}

impl History {
    pub(super) fn stamp(
        &self,
        caller: &Caller,
        person: &Person,
        filed: &Filed,
        studies: &[HistoryEntry],
    ) -> Result<String> {
        let (current, mut listed) = (person.found.current(), Vec::<Listed>::new());
        let own = OwnStudies::of(filed);
        let mut bytes = encode(&own).len();
        for entry in studies.iter().rev() {
            let mut grounds = self.links_to(person, entry);
            if let Some(shown) = entry.study.as_ref().filter(|_| entry.is_own && !entry.collides)
                && let Some(own) = catalogue::study(self.catalogue.view(), shown.study_uid.as_str())?
            {
                grounds.push(Ground::Patient { study: own.description.study, patient: own.patient });
            }
            let found = current.iter().find(|it| it.details.site == entry.site && it.details.record == entry.record);
            grounds.extend(found.map(|it| Ground::Record(it.place.tag)));
            bytes += encode(&(entry.record, &grounds)).len();
            if bytes > LISTED_BYTES_MAX {
                break;
            }
            listed.push((entry.record, grounds));
        }
        let is_partial = listed.len() < studies.len();
        let mac = self.mac(caller, &listed, &own);
        Ok(BASE64URL_NOPAD.encode(&encode(&Stamp { listed, own, is_partial, mac })))
    }

    fn count_registered(&self, caller: &Caller, patient_ids: &[Identifier]) -> Result<usize> {
        let mut count = 0;
        for patient in patient_ids {
            count += self.filed_under(caller, patient)?.registered;
        }
        Ok(count)
    }

    /// A crosswalk row names its identifiers, so this node's links in the ledger stand for it.
    fn links_to(&self, person: &Person, entry: &HistoryEntry) -> Vec<Ground> {
        let mut grounds = Vec::new();
        for step in person.path_to(&entry.site, entry.record) {
            match step {
                Ground::Link(tag) => grounds.push(Ground::Link(*tag)),
                Ground::Row(_, to) => {
                    let own = person.found.links.iter().filter(|it| self.config.is_own(&it.details.site));
                    let leading = own.filter(|it| it.ended.is_none() && it.details.other.as_ref() == Some(to));
                    grounds.extend(leading.map(|it| Ground::Link(it.place.tag)));
                }
                _ => {}
            }
        }
        grounds
    }

    fn mac(&self, caller: &Caller, listed: &[Listed], own: &OwnStudies) -> u64 {
        self.copies.store.vault().name_hash(&encode(&("history", &caller.site, listed, own)))
    }

    fn verified(&self, caller: &Caller, stamp: &str) -> Option<Stamp> {
        read(stamp).filter(|stamp| stamp.mac == self.mac(caller, &stamp.listed, &stamp.own))
    }

    /// Whether the history had more studies than its stamp covers.
    pub fn is_partly_watched(stamp: &str) -> bool {
        read(stamp).is_some_and(|it| it.is_partial)
    }

    /// The listed records that have changed, and how. `None` if the stamp was not made for this site. It may block.
    pub fn changes_since(&self, caller: &Caller, stamp: &str) -> Result<Option<Vec<(RecordId, Closed)>>> {
        let Some(stamp) = self.verified(caller, stamp) else { return Ok(None) };
        let mut changes = Vec::new();
        for (record, grounds) in stamp.listed {
            let Some(mut why) = self.copies.validity.check(Viewer::Node, &grounds)? else { continue };
            // A correction withdraws the record of an own study that is still this patient's.
            if let (Closed::Withdrawn, [.., Ground::Patient { study, .. }, _]) = (why, grounds.as_slice())
                && !catalogue::declared::is_deleted(self.catalogue.view(), study)?
                && !self.registrations.has_erasure_decision(study)?
            {
                why = Closed::Revised;
            }
            changes.push((record, why));
        }
        Ok(Some(changes))
    }
}

/// Whether the caller's site has registered a further study of the patient since the stamp was made. It may block.
pub fn has_new_own_study(history: &History, caller: &Caller, stamp: &str) -> Result<bool> {
    let Some(Stamp { own, .. }) = history.verified(caller, stamp) else { return Ok(false) };
    Ok(history.count_registered(caller, &own.patient_ids)? > own.count)
}
