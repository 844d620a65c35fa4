//! Research projects.

use serde::{Deserialize, Serialize};
use tessera_site::features::deidentified::Omitted;
use tessera_site::features::research::{Region, Stage};
use utoipa::ToSchema;

use crate::deidentified::{CopyClosure, DeidentifiedState};
use crate::operation::operations;
use crate::states::states;

operations! {
    /// Research that needs the makers' private measurements.
    pub trait SafePrivateApi {
        /// Apply for studies that keep b-values, mosaic geometry and SUV factors (the Retain Safe Private option).
        #[http(Post "/research/safe-private-projects", Research)]
        async fn create_safe_private_project(body: NewResearchProject) -> ResearchProject;
    }

    /// Research, for researchers and for the holders' privacy officers.
    pub trait ResearchApi {
        /// Ask every hospital for a rounded count of its matching studies, without those of patients who opted out.
        #[http(Post "/research/counts", Research)]
        async fn count_research_studies(body: ResearchCriteria) -> Vec<ResearchCount>;

        /// List the projects that name the user, newest first.
        #[http(Get "/research/projects", Research)]
        blocking fn list_research_projects() -> Vec<ResearchProject>;

        /// Apply to hospitals for their matching studies.
        #[http(Post "/research/projects", Research)]
        async fn create_research_project(body: NewResearchProject) -> ResearchProject;

        /// End a project, and delete its copies.
        #[http(Delete "/research/projects/{id}", Research, NoContent)]
        async fn end_research_project(id: String) -> ();

        /// List a project's studies, the most recently recalled first. DICOMweb serves those that are ready.
        #[http(Get "/research/projects/{id}/studies", Research, Paged)]
        blocking fn list_research_studies(id: String) -> Vec<ResearchStudy>;

        /// Confirm that all downloads of the recalled studies are deleted.
        #[http(Post "/research/projects/{id}/acknowledgement", Research, NoContent)]
        async fn acknowledge_research_recalls(id: String, body: ResearchRecalls) -> ();

        /// List other hospitals' projects that ask for this hospital's studies, newest first.
        #[http(Get "/research/applications", ResearchApproval)]
        blocking fn list_research_applications() -> Vec<ResearchProject>;

        /// Approve or decline a project. Declining an approved one closes its copies.
        #[http(Post "/research/applications/{id}/decision", ResearchApproval, NoContent)]
        async fn decide_research_application(id: String, body: ResearchDecision) -> ();
    }
}

states! {
    ResearchRegion from Region { Head, Neck, Chest, Breast, Abdomen, Pelvis, Spine, Limbs }

    ResearchStage from Stage { Sending, OldRelease, NoContract, Pending, Approved, Declined, Ended }

    /// `suppressed` stands for fewer than 10 patients, or none.
    ResearchCountState { Counted, Suppressed, Counting, NoContract, LimitReached, Unreachable, OldRelease }
}

impl From<ResearchRegion> for Region {
    fn from(region: ResearchRegion) -> Self {
        match region {
            ResearchRegion::Head => Self::Head,
            ResearchRegion::Neck => Self::Neck,
            ResearchRegion::Chest => Self::Chest,
            ResearchRegion::Breast => Self::Breast,
            ResearchRegion::Abdomen => Self::Abdomen,
            ResearchRegion::Pelvis => Self::Pelvis,
            ResearchRegion::Spine => Self::Spine,
            ResearchRegion::Limbs => Self::Limbs,
        }
    }
}

/// A study matches if it meets all that are given.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ResearchCriteria {
    /// CT, MR, DX, CR, MG, US, PT, NM, XA, RF or ES.
    pub modality: Option<String>,
    pub region: Option<ResearchRegion>,
    /// M or F.
    pub sex: Option<String>,
    /// 0, 10 and so on to 90.
    pub age_from: Option<u8>,
    /// 9, 19 and so on to 89.
    pub age_until: Option<u8>,
    pub year_from: Option<u16>,
    pub year_until: Option<u16>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ResearchCount {
    pub site: String,
    pub site_name: String,
    pub state: ResearchCountState,
    /// Rounded down to tens.
    pub studies: Option<u64>,
    pub as_of: Option<String>,
    /// It may be too low, because some patients' consents could not be read.
    pub is_partial: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct NewResearchProject {
    pub title: String,
    pub aim: String,
    /// The committee, and the number of its approval.
    pub ethics_approval: String,
    /// Further accounts of this hospital.
    #[serde(default)]
    pub researchers: Vec<String>,
    pub criteria: ResearchCriteria,
    /// Site IDs.
    pub holders: Vec<String>,
    /// Until it expires: 1 to 1,830.
    pub days: u32,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ResearchProject {
    pub id: String,
    /// The researchers' hospital.
    pub site_name: String,
    pub title: String,
    pub aim: String,
    pub ethics_approval: String,
    pub researchers: Vec<String>,
    pub criteria: ResearchCriteria,
    /// Its copies keep the makers' listed measurements.
    #[serde(default)]
    pub retains_safe_private: bool,
    pub expires: String,
    pub is_running: bool,
    /// A holder sees only itself.
    pub holders: Vec<ResearchHolder>,
    /// Delivered studies that were closed since the last acknowledgement.
    pub recalled: u32,
    pub last_recall_ms: u64,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ResearchHolder {
    pub site: String,
    pub site_name: String,
    pub stage: ResearchStage,
    pub note: String,
    pub ready: u32,
    /// Being de-identified, reviewed or transferred.
    pub preparing: u32,
    /// It has given 10,000 studies, and adds no more.
    pub is_full: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ResearchStudy {
    /// The new Study Instance UID.
    pub study: String,
    pub holder: String,
    pub state: DeidentifiedState,
    /// Why it is closed now.
    pub closure: Option<CopyClosure>,
    /// Why and when it was last closed. If it is ready again, earlier downloads are outdated.
    pub recall: Option<CopyClosure>,
    pub recalled: Option<String>,
    pub pseudonym: String,
    pub sex: String,
    /// Shifted by a secret number of days, which is the same for all of the pseudonym's studies.
    pub date: String,
    pub modalities: Vec<String>,
    pub description: String,
    pub images: u32,
    /// Files that the holder could not or would not release.
    pub left_out: u32,
    pub bytes: u64,
    /// Absent for a recalled copy, and if the holder has not told it.
    pub omitted: Option<ResearchOmissions>,
    /// If the project has this person under several pseudonyms, the lowest of them. Their date shifts may differ.
    pub same_person: Option<String>,
}

/// What a copy lacks. The first four add up to `left_out`.
#[derive(Clone, Copy, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ResearchOmissions {
    /// Reports and other objects without pixels.
    pub documents: u32,
    /// Images of an unsupported kind, or that cannot be decoded.
    pub unsupported: u32,
    /// Images in which the patient's name or number was found.
    pub withheld: u32,
    /// Images that the reviewer excluded.
    pub excluded: u32,
    /// Texts, dates and malformed values that were removed from the delivered images.
    pub values: u32,
    /// Their elements outside the allow-list.
    pub elements: u32,
}

impl From<Omitted> for ResearchOmissions {
    fn from(Omitted { documents, unsupported, withheld, excluded, values, elements, .. }: Omitted) -> Self {
        Self { documents, unsupported, withheld, excluded, values, elements }
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ResearchRecalls {
    /// As the project stated it. Later recalls stay unconfirmed.
    pub last_recall_ms: u64,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ResearchDecision {
    pub approve: bool,
    /// The researchers see it.
    pub note: Option<String>,
}
