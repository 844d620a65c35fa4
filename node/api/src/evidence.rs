//! Where the images of a case's pinned evidence are, and their return from the holder.

use serde::{Deserialize, Serialize};
use tessera_site::features::pinned_evidence::Location;
use tessera_site::text::Message;
use utoipa::ToSchema;

use crate::operation::operations;

operations! {
    /// Evidence that a contract leaves with the requesting hospital.
    pub trait PinnedEvidenceApi {
        /// Where the images are that were read in a case under such a contract.
        #[socket("/consult/pinned-evidence")]
        #[http(Get "/consultations/{id}/pinned-evidence", Consultations)]
        blocking fn pinned_evidence(id: String) -> PinnedEvidence;

        /// Begin to fetch them back, for a case that is disputed or under a legal hold.
        #[http(Post "/consultations/{id}/pinned-evidence/returns", Consultations, NoContent)]
        async fn reclaim_evidence(id: String) -> ();

        /// Begin to fetch back all that a holder keeps. Returns how many versions of studies are not back yet.
        #[socket("/consult/reclaim-evidence")]
        async fn reclaim_evidence_from(holder: String) -> u64;
    }
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct PinnedEvidence {
    /// One for each version of a study that was read.
    pub items: Vec<EvidenceLocation>,
    /// Images are at the holder, and the case is disputed or under a legal hold.
    pub may_reclaim: bool,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct EvidenceLocation {
    pub study_uid: String,
    /// `here`, `at-holder`, `returning`, `unavailable` or, at the holder, `pinned-here`.
    pub place: String,
    pub objects: u32,
    pub objects_here: u32,
    /// The end of the holder's promise, which is extended while the reader keeps the case. Null before the pin.
    pub pinned_until: Option<String>,
    #[schema(value_type = crate::message::MessageSchema)]
    pub text: Message,
}

impl PinnedEvidence {
    pub fn of(locations: Vec<Location>, is_disputed: bool) -> Self {
        let may_reclaim = is_disputed && locations.iter().any(|it| it.proof.is_some() && it.objects_here < it.objects);
        let shown = |it: Location| EvidenceLocation {
            study_uid: it.study,
            place: <&str>::from(it.place).to_owned(),
            objects: it.objects,
            objects_here: it.objects_here,
            pinned_until: it.pinned_until_ms.map(tessera_base::time::rfc3339),
            text: it.text,
        };
        Self { items: locations.into_iter().map(shown).collect(), may_reclaim }
    }
}
