//! Texts for operators about catalogue states. They name commands and settings, which the catalogue does not know.

use tessera_site::catalogue::Quarantine;
use tessera_site::catalogue::quarantine::Reason;

/// Why a study is not opened when another patient's study has the same UID.
pub const COLLIDES: &str = "not opened: this archive has a study with the same Study Instance UID that belongs to \
                            another patient or is not linked to this identifier; notify both hospitals' operators, and \
                            save the study as files with tessera fetch --to";

/// Why an object that may be sound is quarantined as damaged. A DICOM sender sees 64 characters.
pub const TOO_DEEP: &str = "sequences are nested deeper than the limit of 32 levels";

/// Explains why an object is quarantined.
pub fn quarantine_sentence(quarantine: Quarantine) -> &'static str {
    match quarantine {
        Quarantine::UnknownSender => {
            "unregistered sender: allow its AE title and address to store with `tessera ae add`"
        }
        Quarantine::Damaged => {
            "the data set is truncated or malformed; resend it, unless it nests sequences more than 32 deep"
        }
        Quarantine::StudyOfAnotherPatient => "its Study Instance UID belongs to another patient in this archive",
        Quarantine::ObjectOfAnotherStudy => "its SOP Instance UID belongs to another study in this archive",
        Quarantine::InvalidUid => "a UID is not valid: it must have at most 64 characters, only digits and dots",
        Quarantine::OutsideStudy => {
            "it belongs to another hospital's study, and repeats an object or names another patient ID"
        }
        Quarantine::ResultWithoutJob => "an algorithm sent it, but has no open job for its study",
        Quarantine::ResultOfAnotherPatient => "an algorithm sent it, but it names another patient than its study",
        Quarantine::ResultRepeatsUid => "an algorithm's result and a different object have this SOP Instance UID",
        Quarantine::PossibleResult => "it may be an algorithm's result, and its study has no images yet or no room",
        Quarantine::StudyFull => "its study already has 65536 objects, the most that can be registered",
    }
}

/// Explains why an item awaits review.
pub fn reason_sentence(reason: Reason) -> &'static str {
    match reason {
        Reason::Quarantined(quarantine) => quarantine_sentence(quarantine),
        Reason::Variant => "its SOP Instance UID already exists with different content; both are kept",
    }
}
