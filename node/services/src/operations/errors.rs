//! Words the site's errors for people at the command line: with site names, and with the command that helps.

use tessera_api::{Error, Result};
use tessera_archive::access::HolderRefused;
use tessera_base::time::rfc3339;
use tessera_federation::retrieve::Absent;
use tessera_federation::retrieve::wire::v1::RefusalCode;
use tessera_policy::{Defect, Purpose};
use tessera_site::features::assessment::AssessmentError;
use tessera_site::features::consent::{BlockingDenial, ConsentError};
use tessera_site::features::consultation::ConsultationError;
use tessera_site::features::contracts::ContractError;
use tessera_site::features::disclosure::{DisclosureError, PinStage};
use tessera_site::features::encounters::EncounterError;
use tessera_site::features::film::FilmError;
use tessera_site::features::governance::DocumentError;
use tessera_site::features::identity::IdentityError;
use tessera_site::features::peer_review::PeerReviewError;
use tessera_site::features::recognition::RecognitionError;
use tessera_site::features::registration::RegistrationError;
use tessera_site::patient_keys::KeyError;
use tessera_site::text::{Coded, Message};
use tessera_site::{InputError, SiteError, message};

use super::Operations;
use super::warnings::CLOCK_REMEDY;

/// Missing objects that are named.
const NAMED_MAX: usize = 5;

/// What follows the error's own text.
fn remedy(error: &SiteError) -> &'static str {
    match error {
        SiteError::Input(InputError::UserRequired) => {
            ": pass --user on the command line, or the user parameter or Tessera-User header for DICOMweb"
        }
        SiteError::Identity(error) => identity_remedy(error),
        SiteError::Registration(RegistrationError::TimedOut { .. }) => "; `tessera status` shows the cause",
        SiteError::Registration(RegistrationError::StillPending) => " (`tessera status`)",
        SiteError::Consent(ConsentError::ClockAhead { .. }) => CLOCK_REMEDY,
        SiteError::Consent(ConsentError::PatientRequired) => " with --id",
        SiteError::Contract(ContractError::UnknownParty(_)) => ": `tessera status` lists site IDs in brackets",
        SiteError::Contract(ContractError::OfflineTooLong) => " (--hours 336)",
        SiteError::Contract(ContractError::Pending) => "; `tessera contract list` shows its progress",
        SiteError::Document(DocumentError::NotActive) => {
            ": upgrade its nodes, and run `tessera protocol 2` at the core"
        }
        SiteError::Document(DocumentError::Pending | DocumentError::ProposalNotFound(_)) => " (`tessera policy list`)",
        SiteError::Encounter(EncounterError::InvalidClinician(_)) => "; `tessera user list` shows the accounts",
        SiteError::Film(FilmError::Disabled) => "; add a [portal] section to tessera.toml, and restart the node",
        SiteError::Film(FilmError::UnknownId) => "; see `tessera film list` or `tessera film credentials`",
        SiteError::Film(FilmError::StudyUnavailable) => "; see `tessera identity list`",
        SiteError::Recognition(RecognitionError::NotViewed) => " (`tessera fetch`)",
        SiteError::Assessment(AssessmentError::UnknownItem(_)) => "; `tessera recognition catalogue` lists them",
        SiteError::PeerReview(PeerReviewError::NoContract(_)) => {
            "; see `tessera contract propose --purpose quality-review`"
        }
        SiteError::Consultation(ConsultationError::NoContract(_)) => {
            "; see `tessera contract propose --purpose consultation`"
        }
        SiteError::Consultation(ConsultationError::NotEligible { .. }) => {
            "; `tessera consult experts` shows the rosters"
        }
        _ => "",
    }
}

fn identity_remedy(error: &IdentityError) -> &'static str {
    match error {
        IdentityError::RowDefective(Defect::Rounded) => {
            ". Export the column as text; if the document really has this number, use `tessera identity confirm`"
        }
        IdentityError::RowDefective(Defect::ScientificNotation) => ". Export the column as text",
        IdentityError::RowDefective(Defect::Malformed(..)) => {
            ". If the document really has this number, use `tessera identity confirm`"
        }
        IdentityError::RowDefective(_) => ". Leave the row out until the number is known",
        IdentityError::RowMaybeRounded => "; if the document has it, use `tessera identity confirm`",
        IdentityError::NothingToCorrect => ": give --name, --sex or --birth-date",
        IdentityError::SamePatientId => "; use `tessera identity correct` for its other data",
        IdentityError::MoveContradicts(_) => {
            ". If that is the right patient, repeat the command with --name, --sex and --birth-date"
        }
        IdentityError::NoResend(_) => "; `tessera identity` lists those that do",
        IdentityError::NothingToConfirm => "; load it with `tessera crosswalk`",
        _ => "",
    }
}

fn incomplete(holder: &str, missing: &[Absent], received: u32) -> Message {
    let named = |absent: &Absent| message!("{} ({})", absent.sop_instance, absent.code.advice());
    let mut named: Vec<Message> = missing.iter().take(NAMED_MAX).map(named).collect();
    if missing.len() > NAMED_MAX {
        named.push(message!("and {} more", missing.len() - NAMED_MAX));
    }
    message!(
        "{holder} could not send {} of the study's {} objects: {}. The study is not shown; the {received} objects \
         received are kept for the next attempt. Contact its operator (`tessera status` there lists the damage), or \
         fetch from another hospital that holds the study",
        missing.len(),
        received as usize + missing.len(),
        Message::join(named, ", "),
    )
}

impl Operations {
    /// The error to answer with.
    pub(crate) fn failed(&self, error: SiteError) -> Error {
        if let Some(cause) = self.expiry_behind(&error) {
            let general = Error::from(error);
            return Error::new(general.kind, general.code, cause);
        }
        let text = self.describe(&error);
        self.refusal(&error).unwrap_or_else(|| Error::from(error).for_operator(text))
    }

    fn expiry_behind(&self, error: &SiteError) -> Option<Message> {
        let (purpose, with) = match error {
            SiteError::Consultation(ConsultationError::NoContract(with)) => (Purpose::Consultation, with),
            SiteError::PeerReview(PeerReviewError::NoContract(with)) => (Purpose::QualityReview, with),
            _ => return None,
        };
        self.expired_contracts(&self.caller().site, purpose, Some(with)).pop()
    }

    pub(crate) fn answer<T>(&self, result: tessera_site::Result<T>) -> Result<T> {
        result.map_err(|error| self.failed(error))
    }

    pub(super) fn describe(&self, error: &SiteError) -> Message {
        match error {
            SiteError::Keys(KeyError::BudgetExhausted { resets_at, retry_in_ms: Some(ms), .. }) => message!(
                "{error} at each core node that answered. It resets at {}; the core is asked again in {} s. If `tessera \
                 status` shows keys left, too few core nodes are reachable and upgraded",
                rfc3339(resets_at.0),
                ms.div_ceil(1_000)
            ),
            SiteError::Keys(
                KeyError::BudgetExhausted { resets_at, .. } | KeyError::BackfillPaused { resets_at, .. },
            ) => {
                message!(
                    "{error}. It resets at {}; the core can approve more (`tessera allowance`)",
                    rfc3339(resets_at.0)
                )
            }
            SiteError::Identity(IdentityError::LocalIdRequired) => {
                "--patient must be a patient ID of this hospital".into()
            }
            SiteError::Identity(IdentityError::ConfirmedNotLinked(why)) => message!("{error}{}", remedy(why)),
            SiteError::Disclosure(DisclosureError::TransferFailed { holder, failure }) => {
                let kept = ". The study is not shown; the data verified so far is kept";
                let kept = if failure.is_holders_fault() { kept } else { "" };
                message!("{}: {}{kept}", self.contact(holder), failure.coded())
            }
            SiteError::Disclosure(DisclosureError::HolderUnreachable { holder, why }) => {
                message!("{} cannot be reached, or runs an older release: {why}", self.contact(holder))
            }
            SiteError::Disclosure(DisclosureError::Incomplete { holder, missing, received }) => {
                incomplete(&self.contact(holder), missing, *received)
            }
            _ => message!("{}{}", Message::of(error).or_code(error.code()), remedy(error)),
        }
    }

    fn refusal(&self, error: &SiteError) -> Option<Error> {
        let SiteError::Disclosure(error) = error else { return None };
        let with_advice = |reasons: Vec<Message>, denials: &[BlockingDenial]| -> Vec<Message> {
            reasons.into_iter().chain(denials.iter().map(|denial| self.how_to_lift(denial))).collect()
        };
        let refused = |code, by, why: &str, reasons| {
            Error::refused_by(HolderRefused { code, by, why: why.to_owned(), reasons: Vec::new() }, reasons)
        };
        let here = |why: &str, reasons| {
            let own = self.site.base.config.site_or_default(self.caller().site.as_str());
            let by = self.site.base.ledger.name_or(&own.id, &own.legal_name);
            refused(RefusalCode::DENIED, by, why, reasons)
        };
        Some(match error {
            DisclosureError::Refused { holder, code, reasons, denials } => {
                let waits = PinStage::of(reasons).is_some()
                    || reasons.iter().any(|it| it.starts_with("holder-restored:") || it.starts_with("holder-moving:"));
                let why = if waits { "the images cannot be sent now" } else { code.advice() };
                let reasons = reasons.iter().map(|it| holder_reason(it)).collect();
                refused(*code, self.site_name(holder), why, with_advice(reasons, denials))
            }
            DisclosureError::RevokedHere { denials, .. } => {
                let reason = message!(
                    "{error}. To allow it again, the patient must give a new consent, with a new code from the holding \
                     hospital"
                );
                here("the holder was not contacted", with_advice(vec![reason], denials))
            }
            DisclosureError::OptedOut { denials } => {
                here("the holder was not contacted", with_advice(vec![Message::of(error)], denials))
            }
            DisclosureError::AccessEnded(why) => here("access ended during the transfer", vec![Message::of(why)]),
            _ => return None,
        })
    }
}

/// A holder sends its reasons in English, each after its code.
fn holder_reason(text: &str) -> Message {
    match text.split_once(": ") {
        Some(("holder-moving", _)) => Message::from_stored(text),
        Some((code, _)) if code == "no-basis" || code.starts_with("grant-") => {
            Message::from(text).or_code(&format!("refusal.{}", code.replace('-', "_")))
        }
        _ => text.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::holder_reason;

    #[test]
    fn a_holders_reasons_keep_their_english_and_have_chinese() {
        for (text, chinese) in [
            ("no-basis: in any wording", "尚无有效的患者授权"),
            ("holder-moving: the hospital is moving to another node; retry later, or telephone 青山", "致电青山"),
        ] {
            assert_eq!(holder_reason(text).as_str(), text);
            assert!(holder_reason(text).chinese().contains(chinese), "{text}");
        }
    }
}
