//! A prompt as it is stored. The order of fields and variants is part of the disk format.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;
use tessera_clinical::catalogue::Item;
use tessera_clinical::recognition::Assessed;
use tessera_clinical::{Day, Grade};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::wire::v1::Tag;
use tessera_federation::wire::v2::PRICE_FEN_MAX;
use tessera_federation::{RecognitionId, RecordId};
use tessera_policy::{Identifier, Uid};

use crate::catalogue::copies::CopyId;

/// An item as the catalogue described it at the time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderedItem {
    pub code: String,
    pub name: String,
    pub name_en: String,
    pub modality: String,
    pub hr_mark: Option<String>,
    pub price_fen: u64,
    pub required_grade: Grade,
}

impl From<&Item> for OrderedItem {
    fn from(item: &Item) -> Self {
        let Item { code, name, name_en, modality, hr_mark, price_fen, required_grade, .. } = item.clone();
        Self { code, name, name_en, modality, hr_mark, required_grade, price_fen: price_fen.min(PRICE_FEN_MAX) }
    }
}

/// One revision of an earlier study.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PriorStudy {
    pub site: SiteId,
    pub record: RecordId,
    pub revision: u32,
    pub uid: Uid,
    pub date: Option<Day>,
    pub modalities: Vec<String>,
    pub assessed: Option<Assessed>,
    pub valid_until: Option<Day>,
    pub(crate) tag: Tag,
    pub(crate) salt: [u8; 16],
    /// The links in the ledger that may have led from the patient's identifier to the study.
    pub(crate) links: Vec<Tag>,
    /// The identifiers that this site's crosswalk gave the patient, if the study was found through a link.
    pub(crate) mapped_to: Vec<Identifier>,
}

impl PriorStudy {
    pub fn copy(&self) -> CopyId {
        CopyId { holder: self.site.clone(), record: self.record, revision: self.revision }
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Decision {
    pub study: PriorStudy,
    /// The code of the reason for repeating; `None` for an acceptance.
    pub reason: Option<String>,
    pub note: String,
    pub by: String,
    pub at: UnixMillis,
    /// The number of objects in the evidence copy, if there is one.
    pub evidence: Option<u32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum AlertKind {
    /// Objects were added or replaced.
    Revised,
    /// It is now another item, or no longer has the required quality.
    Reassessed,
    /// Also after a correction of the patient's data.
    Withdrawn,
    /// A link that led to the study was removed, so it may be another person's.
    Unlinked,
    /// Its holder is reviewing whose study it is.
    InDoubt,
    /// It had a report, and has none now.
    ReportWithdrawn,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Alert {
    pub kind: AlertKind,
    pub at: UnixMillis,
    pub acknowledged_by: Option<String>,
    /// The assessment that raised it.
    pub(crate) assessed: Option<Assessed>,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Prompt {
    pub id: RecognitionId,
    /// The ordering site and clinician.
    pub site: SiteId,
    pub user: String,
    /// As it was given, and all that the lookup found.
    pub patient: Identifier,
    pub(crate) identifiers: Vec<Identifier>,
    pub item: OrderedItem,
    pub at: UnixMillis,
    pub(crate) month: u32,
    /// The studies that were recognisable at the last check that found any, newest first.
    pub candidates: Vec<PriorStudy>,
    /// A later check found none.
    pub(crate) is_outdated: bool,
    pub is_viewed: bool,
    pub decision: Option<Decision>,
    pub alerts: Vec<Alert>,
}

impl Prompt {
    /// Whether the accepted study may no longer stand for the order. A later report or series is no such doubt.
    pub(crate) fn is_in_doubt(&self) -> bool {
        self.alerts.iter().any(|alert| alert.kind != AlertKind::Revised)
    }

    /// Whether the accepted study may be another person's, and so must not be cited in the patient's record.
    pub fn may_be_of_other_person(&self) -> bool {
        self.alerts.iter().any(|it| matches!(it.kind, AlertKind::Unlinked | AlertKind::InDoubt))
    }

    pub(crate) fn is_recalled(&self) -> bool {
        self.may_be_of_other_person() || self.alerts.iter().any(|it| it.kind == AlertKind::Withdrawn)
    }

    pub fn has_open_alert(&self) -> bool {
        self.alerts.iter().any(|alert| alert.acknowledged_by.is_none())
    }
}
