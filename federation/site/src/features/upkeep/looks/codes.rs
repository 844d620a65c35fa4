//! Asks a code's issuer whether a grant really rests on it, because any well-formed code can be recorded.
//!
//! Release 0.4 refuses the topic, which confirms nothing. It therefore needs no new protocol. The wire form is postcard.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::DecodeError;
use tessera_consensus::{LedgerIndex, SiteId};
use tessera_federation::confirmation::Candidate;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::ConsentDetails;
use tessera_federation::wire::v2::{Message, Topic};
use tessera_policy::Identifier;

use crate::Result;
use crate::features::consent::Codes;
use crate::features::messages::Messages;
use crate::features::policy::CodedGrant;
use crate::ports::Runtime;

/// A [`Question`], which the issuer answers with a [`Verdict`].
pub(crate) const CODE_CHECK: Topic = Topic(44);
const ANSWER_WAIT: Duration = Duration::from_secs(3);

#[derive(Serialize, Deserialize)]
struct Question {
    patient: Identifier,
    grant: ConsentDetails,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Verdict {
    is_confirmed: bool,
}

impl Format for Question {
    const WHAT: &'static str = "code check";
    const BYTES_MAX: usize = ConsentDetails::BYTES_MAX + 1024;

    fn validate(&self) -> Result<(), DecodeError> {
        self.grant.validate()
    }
}

impl Format for Verdict {
    const WHAT: &'static str = "verdict on a code";
    const BYTES_MAX: usize = 1;

    fn validate(&self) -> Result<(), DecodeError> {
        Ok(())
    }
}

pub(super) async fn ask_issuer(messages: &Messages, runtime: &dyn Runtime, grantee: SiteId, grant: CodedGrant) -> bool {
    let question = Question { patient: grant.patient, grant: grant.details };
    let asked = messages.ask::<Verdict>((grantee, grant.issuer, CODE_CHECK), question.to_bytes());
    matches!(runtime.timeout(ANSWER_WAIT, asked).await, Some(Ok(Verdict { is_confirmed: true })))
}

/// It redeems nothing, and no disclosure rests on it, so the grant need not have reached this node's ledger.
pub(crate) fn answer_code_check(codes: &Codes, message: &Message) -> Result<Verdict> {
    let Question { patient, grant } = Question::from_bytes(&message.body)?;
    let candidates = [Candidate { index: LedgerIndex(0), at: grant.recorded_at, details: &grant }];
    for identifier in codes.input.aliases(&patient)? {
        for mut code in codes.issued_to(&identifier)? {
            if *code.site() == message.to && code.confirmed(&candidates) == Some(grant.consent) {
                return Ok(Verdict { is_confirmed: true });
            }
        }
    }
    Ok(Verdict { is_confirmed: false })
}
