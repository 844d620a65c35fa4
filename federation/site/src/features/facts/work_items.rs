//! An order's ID and a case's study, by which the transfer queue names its work.
//!
//! A study is postcard, on the wire and on disk: append variants only. It holds personal data, so there is no `Debug`.

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_federation::retrieve::wire::v1::StudyRef;
use tessera_policy::Uid;

use crate::catalogue::copies::CopyId;

pub type OrderId = [u8; 16];

pub type Digest = [u8; 32];

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Source {
    /// `content` is a hash of the study's images.
    Owner {
        reference: StudyRef,
        content: Digest,
    },
    /// A third site decides on it. `patient` is the identifier to look it up with.
    Elsewhere {
        patient: String,
    },
    Withdrawn,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Study {
    pub uid: Uid,
    pub holder: SiteId,
    pub date: String,
    pub description: String,
    pub accession: String,
    pub modalities: Vec<String>,
    pub objects: u32,
    pub source: Source,
}

impl Study {
    pub const fn reference(&self) -> Option<&StudyRef> {
        if let Source::Owner { reference, .. } = &self.source { Some(reference) } else { None }
    }

    pub const fn content(&self) -> Option<Digest> {
        if let Source::Owner { content, .. } = &self.source { Some(*content) } else { None }
    }

    /// The working copy of exactly this version.
    pub fn copy(&self) -> Option<CopyId> {
        self.reference().map(|it| CopyId { holder: it.site.clone(), record: it.record, revision: it.revision })
    }
}
