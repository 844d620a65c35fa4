//! The holder's audit records of looks at its studies' working copies.

use tessera_federation::retrieve::wire::v1::RetrievalRequest;
use tessera_policy::{BasisKind, Purpose};

use super::{Action, Audit, Lookup, Subject};
use crate::text::Message;
use crate::{Caller, Result, message};

/// The parameters of such a record's message.
#[derive(Clone, Copy)]
pub(crate) struct CopyLook {
    pub purpose: Purpose,
    /// `None` if the holder no longer knows what allowed the disclosure.
    pub basis: Option<BasisKind>,
    /// How long before the record the look took place, if it was reported afterwards.
    pub delay_s: Option<u64>,
}

impl CopyLook {
    fn detail(&self) -> Message {
        let grounds = self.basis.map(|basis| message!(", on the grounds of {basis}")).unwrap_or_default();
        let delay_s = self.delay_s.filter(|seconds| *seconds > 0);
        let delay = delay_s.map(|seconds| message!(", reported {seconds} s later")).unwrap_or_default();
        message!("a working copy that was fetched for {}{grounds}{delay}", self.purpose)
    }

    /// `None` for any other record.
    pub(super) fn of(record: &Lookup) -> Option<Self> {
        let detail = record.coded_detail()?;
        Some(Self {
            purpose: detail.first_parameter_of("audit.copy_look")?.parse().ok()?,
            basis: detail.first_parameter_of("audit.copy_look_grounds").and_then(|basis| basis.parse().ok()),
            delay_s: detail.first_parameter_of("audit.copy_look_delay").and_then(|seconds| seconds.parse().ok()),
        })
    }
}

impl Audit {
    /// Records a look durably, for the patient whom the study had when it was disclosed.
    pub(crate) async fn record_look(
        &self,
        disclosed: &RetrievalRequest,
        looker: &Caller,
        action: Action,
        look: &CopyLook,
    ) -> Result<()> {
        let subject = Subject {
            site: disclosed.study.site.clone(),
            study: Some(disclosed.study.study_uid.to_string()),
            identifiers: self.disclosed_patient(disclosed)?,
        };
        let recorded = self.append(looker, action, vec![subject], &look.detail()).await;
        super::unless_disk_full(recorded, looker, action)
    }
}
