//! The approval of a research project's texts.

use serde::{Deserialize, Serialize};
use tessera_site::features::deidentified::TextList;
use utoipa::ToSchema;

use crate::operation::operations;

operations! {
    /// Descriptions and labels that stay in a project's copies only with the holder's approval.
    pub trait ResearchTextsApi {
        /// List a project's distinct texts: the approved ones, then the most frequent.
        #[http(Get "/research/applications/{id}/texts", ResearchApproval)]
        async fn list_research_texts(id: String) -> ResearchTexts;

        /// Approve listed texts, or withdraw their approval. Their studies are recalled and delivered again.
        #[http(Post "/research/applications/{id}/texts", ResearchApproval, NoContent)]
        async fn decide_research_texts(id: String, body: ResearchTextDecisions) -> ();
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ResearchTexts {
    pub texts: Vec<ResearchText>,
    /// There are more than 3,000, and the rarest are missing.
    pub truncated: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ResearchText {
    pub id: String,
    pub text: String,
    pub studies: u32,
    pub is_approved: bool,
}

impl From<TextList> for ResearchTexts {
    fn from(list: TextList) -> Self {
        let texts = list.texts.into_iter().map(|it| ResearchText {
            id: format!("{:016x}", it.id),
            text: it.text,
            studies: it.studies,
            is_approved: it.is_approved,
        });
        Self { texts: texts.collect(), truncated: list.is_truncated }
    }
}

/// IDs of listed texts. One that is in both lists is withdrawn.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ResearchTextDecisions {
    #[serde(default)]
    pub approve: Vec<String>,
    #[serde(default)]
    pub withdraw: Vec<String>,
}
