//! The stored form of a transfer. The order of fields and variants is part of the disk format.

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_policy::{Purpose, Role, Title};

use crate::Caller;
use crate::catalogue::copies::CopyId;
use crate::features::consultation::wire::Study;
use crate::features::disclosure::FetchStudy;
use crate::features::orders::OrderId;

/// What a fetch rests on. Each attempt checks it again.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub enum Source {
    Study { patient: String, purpose: Purpose, holder: Option<String> },
    Prior { order: OrderId, patient: String, holder: Option<String> },
    Emergency { case: String, patient: String },
    Review { assignment: String },
    Consultation { case: String, version: Option<CopyId> },
}

impl Source {
    pub fn consultation(case: String, study: &Study) -> Self {
        Self::Consultation { case, version: study.copy() }
    }

    pub fn purpose(&self) -> Purpose {
        match self {
            Self::Study { purpose, .. } => *purpose,
            Self::Prior { .. } => Purpose::Treatment,
            Self::Emergency { .. } => Purpose::Emergency,
            Self::Review { .. } => Purpose::QualityReview,
            Self::Consultation { .. } => Purpose::Consultation,
        }
    }

    /// Reviews and consultations name no patient.
    pub fn patient(&self) -> Option<&str> {
        match self {
            Self::Study { patient, .. } | Self::Prior { patient, .. } | Self::Emergency { patient, .. } => {
                Some(patient)
            }
            Self::Review { .. } | Self::Consultation { .. } => None,
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    pub objects_done: u64,
    pub objects_total: u64,
    pub bytes_done: u64,
    pub bytes_total: u64,
    /// The part of `bytes_done` that was here before the last attempt.
    pub bytes_resumed: u64,
    /// What crossed the link in the last attempt.
    pub wire_bytes: u64,
}

impl Counts {
    /// The original bytes that the last attempt brought.
    pub fn fresh_bytes(&self) -> u64 {
        self.bytes_done.saturating_sub(self.bytes_resumed)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum End {
    Completed,
    Failed,
    Cancelled,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Record {
    pub id: String,
    pub study: String,
    pub source: Source,
    pub site: SiteId,
    pub user: String,
    role: Role,
    title: Option<Title>,
    is_confined: bool,
    pub is_background: bool,
    /// Known once an attempt has contacted it.
    pub holder: Option<SiteId>,
    /// When it was last requested, and when it last advanced.
    pub requested_ms: u64,
    pub advanced_ms: u64,
    pub attempts: u32,
    pub counts: Counts,
    /// The last error's code and text.
    pub error: Option<(String, String)>,
    pub end: Option<(End, u64)>,
}

impl Record {
    pub(super) fn new(
        id: String,
        caller: Caller,
        study: String,
        source: Source,
        is_background: bool,
        now_ms: u64,
    ) -> Self {
        let Caller { site, user, role, title, is_confined } = caller;
        Self {
            id,
            study,
            source,
            site,
            user,
            role,
            title,
            is_confined,
            is_background,
            holder: None,
            requested_ms: now_ms,
            advanced_ms: now_ms,
            attempts: 0,
            counts: Counts::default(),
            error: None,
            end: None,
        }
    }

    pub fn caller(&self) -> Caller {
        let (site, user) = (self.site.clone(), self.user.clone());
        Caller { site, user, role: self.role, title: self.title, is_confined: self.is_confined }
    }

    /// A name on the command line is only a claim, and is not the account of that name.
    pub fn is_of(&self, caller: &Caller) -> bool {
        (&self.site, &self.user, self.is_confined) == (&caller.site, &caller.user, caller.is_confined)
    }

    pub(super) fn asks_the_same(&self, other: &Self) -> bool {
        self.study == other.study && self.source == other.source && self.is_of(&other.caller())
    }

    /// Starts over at a new request for the same.
    pub(super) fn renew(&mut self, request: &Self, now_ms: u64) {
        (self.role, self.title) = (request.role, request.title);
        self.is_background = request.is_background && (self.is_background || self.end.is_some());
        self.requested_ms = now_ms;
        if self.end.take().is_some() {
            (self.advanced_ms, self.error) = (self.requested_ms, None);
        }
    }

    pub(super) fn fetch_request(&self) -> FetchStudy {
        let holder = match &self.source {
            Source::Study { holder, .. } | Source::Prior { holder, .. } => holder.clone(),
            _ => None,
        };
        let patient = self.source.patient().unwrap_or_default().to_owned();
        FetchStudy { patient, study: self.study.clone(), purpose: self.source.purpose(), holder }
    }
}

#[cfg(test)]
mod tests {
    use tessera_consensus::wire::{decode, encode};
    use tessera_federation::RecordId;

    use super::*;

    fn assert_stored_as<T: Serialize + serde::de::DeserializeOwned>(value: &T, golden: &str) {
        assert_eq!(hex::encode(encode(value)), golden);
        let read: T = decode("record", &hex::decode(golden).expect("hex"), 1_024).expect("a released record");
        assert_eq!(hex::encode(encode(&read)), golden);
    }

    #[test]
    fn the_released_layout_is_kept() {
        let site = |id: &str| id.parse::<SiteId>().expect("a site");
        let (patient, holder, case) = (|| "P1".to_owned(), || Some("county-b".to_owned()), || "C1".to_owned());
        let version = Some(CopyId { holder: site("county-b"), record: RecordId::from_bytes([9; 16]), revision: 2 });
        for (source, golden) in [
            (
                Source::Study { patient: patient(), purpose: Purpose::Treatment, holder: holder() },
                "00025031010108636f756e74792d62",
            ),
            (
                Source::Prior { order: [7; 16], patient: patient(), holder: holder() },
                "01070707070707070707070707070707070250310108636f756e74792d62",
            ),
            (Source::Emergency { case: case(), patient: patient() }, "02024331025031"),
            (
                Source::Consultation { case: case(), version },
                "040243310108636f756e74792d620909090909090909090909090909090902",
            ),
        ] {
            assert_stored_as(&source, golden);
        }
        assert_stored_as(&[End::Completed, End::Failed, End::Cancelled], "000102");
        let record = Record {
            id: "0a0b0c0d0e0f".into(),
            study: "1.2.3".into(),
            source: Source::Review { assignment: "A1".into() },
            site: site("county-a"),
            user: "li".into(),
            role: Role::Radiologist,
            title: Some(Title::Chief),
            is_confined: true,
            is_background: false,
            holder: Some(site("county-b")),
            requested_ms: 1_000,
            advanced_ms: 2_000,
            attempts: 3,
            counts: Counts {
                objects_done: 4,
                objects_total: 5,
                bytes_done: 6,
                bytes_total: 7,
                bytes_resumed: 8,
                wire_bytes: 9,
            },
            error: Some(("code".into(), "text".into())),
            end: Some((End::Failed, 3_000)),
        };
        assert_stored_as(
            &record,
            "0c30613062306330643065306605312e322e330302413108636f756e74792d61026c6902010501000108636f756e7479\
             2d62e807d00f030405060708090104636f646504746578740101b817",
        );
    }
}
