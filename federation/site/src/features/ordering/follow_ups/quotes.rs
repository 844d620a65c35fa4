//! Decides which reports a follow-up's row may quote: only the advising site's own, because another holder decides on
//! each reader and learns of each look.

use super::{FollowUps, Listed};
use crate::Result;
use crate::catalogue;

/// `None` where nothing may be quoted.
pub struct FollowUpGists<Gist> {
    /// Of the study whose report has the advice.
    pub earlier: Option<Gist>,
    /// Of the examination that was performed.
    pub result: Option<Gist>,
}

impl FollowUps {
    /// `gist_of` words one of the site's studies for the caller. It blocks.
    pub(crate) fn gists<Gist>(
        &self,
        listed: &Listed,
        gist_of: impl Fn(&str) -> Result<Option<Gist>>,
    ) -> Result<FollowUpGists<Gist>> {
        if listed.is_sensitive || self.accounts.is_restricted() {
            return Ok(FollowUpGists { earlier: None, result: None });
        }
        // A report that is out of reach must not take the list with it. Opening it shows the cause.
        let readable = |uid: &str| gist_of(uid).ok().flatten();
        Ok(FollowUpGists {
            earlier: readable(&listed.follow_up.study),
            result: self.own_examination(listed)?.and_then(readable),
        })
    }

    /// The performed study, if the advising site holds it. The last search may be older than a move or a withdrawal.
    fn own_examination<'a>(&self, listed: &'a Listed) -> Result<Option<&'a str>> {
        let follow_up = &listed.follow_up;
        let Some(performed) = listed.performed.as_ref().filter(|found| found.site == follow_up.site) else {
            return Ok(None);
        };
        let Some(study) = catalogue::study(self.catalogue.view(), &performed.study)? else { return Ok(None) };
        let stands = study.site == follow_up.site.as_str()
            && self.assessor.identities.belongs_to(&study, &follow_up.check.identifiers)
            && !self.is_withdrawn(&study)?;
        Ok(stands.then_some(performed.study.as_str()))
    }
}
