//! Opens de-identified copies. Only a signed-in user's request for their UID finds them, and a researcher's search.

use std::sync::Arc;

use tessera_policy::Role;
use tessera_site::catalogue::copies::{self, Closed};
use tessera_site::catalogue::{self, StudyRecord};

use super::presence::Presence;
use super::{Access, AccessError, CopyUnavailable, RequestContext, StudyAccess};

fn internal(error: anyhow::Error) -> AccessError {
    AccessError::Internal(format!("{error:#}"))
}

impl Access {
    /// The same checks for a caller whose role has no right to identified images.
    pub fn only_deidentified(&self) -> Arc<Self> {
        Arc::new(Self { is_only_deidentified: true, ..self.clone() })
    }

    /// `None` if the request is for an identified study. Such a study wins if both have the UID.
    pub(super) fn deidentified(&self, study: &str, context: &RequestContext) -> Result<Option<Presence>, AccessError> {
        let is_possible = self.caller.is_some() && study.starts_with("2.25.") && context.patient.is_empty();
        let found = if is_possible { self.federated.deidentified(study).map_err(internal)? } else { None };
        let Some(found) = found else {
            return if self.is_only_deidentified {
                Err(AccessError::CopyClosed(CopyUnavailable::Closed(Closed::Rules)))
            } else {
                Ok(None)
            };
        };
        if !self.is_only_deidentified
            && (catalogue::study(self.view(), study)?.is_some() || !copies::of_study(self.view(), study)?.is_empty())
        {
            return Ok(None);
        }
        Ok(Some(match found {
            Ok(copy) => Presence::Open(StudyAccess::of_deidentified(copy)),
            Err(why) => Presence::Closed(CopyUnavailable::Closed(why)),
        }))
    }

    /// The copies that a search for studies covers; `None` if it is a search of the archive. A copy has no priors.
    pub(crate) async fn deidentified_studies(
        self: &Arc<Self>,
        named: Vec<String>,
    ) -> Result<Option<Vec<StudyRecord>>, AccessError> {
        if !self.is_only_deidentified && !named.iter().any(|it| it.starts_with("2.25.")) {
            return Ok(None);
        }
        let find = move |access: &Self| {
            if named.is_empty() && access.caller.as_ref().is_some_and(|it| it.role == Role::Researcher) {
                return Ok(Some(access.federated.research_studies().map_err(internal)?));
            }
            let mut found = Vec::new();
            for uid in &named {
                match access.deidentified(uid, &RequestContext::default())? {
                    Some(Presence::Open(proof)) => found.extend(proof.deidentified().and_then(|it| it.study.clone())),
                    Some(_) => {}
                    None => return Ok(None),
                }
            }
            Ok(Some(found))
        };
        self.blocking(find).await
    }
}
