//! Lists the controls of the level-3 security profile that are not met.

use tessera_api::security::{ControlFinding, SecurityControl};
use tessera_site::message;
use tessera_site::text::Message;

use super::{Check, NAMED_MAX, Verdict, found};

const CHECK: &str = "security";

/// `configured`: the controls that the configuration decides.
pub fn while_stopped(configured: &[ControlFinding]) -> Vec<Check> {
    let partial = found(CHECK, Verdict::Attention, "accounts and tokens are checked only while the node runs");
    [partial].into_iter().chain(configured.iter().filter(|it| !it.is_met).map(unmet)).collect()
}

pub fn checks(controls: &[ControlFinding]) -> Vec<Check> {
    let mut checks = Vec::from_iter(controls.iter().filter(|it| !it.is_met).map(unmet));
    if checks.is_empty() {
        checks.push(found(CHECK, Verdict::Good, "every control of the level-3 profile is met"));
    }
    checks
}

fn unmet(ControlFinding { control, names, .. }: &ControlFinding) -> Check {
    let listed = match names.len() {
        0 => Message::default(),
        1..=NAMED_MAX => message!(" ({})", Message::verbatim(names.join(", "))),
        count => message!(" ({} and {} more)", names[..NAMED_MAX].join(", "), count - NAMED_MAX),
    };
    found(CHECK, Verdict::Wrong, message!("{control}{listed}: {}", remedy(*control)))
}

fn remedy(control: SecurityControl) -> &'static str {
    use SecurityControl as C;
    match control {
        C::Profile => "the running node does not enforce the profile yet; restart it",
        C::Https => "set tls_certificate and tls_key",
        C::SecondFactor => "have these users sign in and set up an authenticator, or disable them",
        C::Administrators => "give the roles administrator, security-officer and privacy-officer to three people",
        C::SeparateDuties => "leave each account one administrative role, with `tessera user set NAME --role ROLE`",
        C::Tokens => "replace these with tokens that have no administrative role and last at most 365 days",
        C::IdleTimeout => "set [people] idle_timeout_minutes to 30 or less",
        C::KnownSenders => "register the devices, and turn off [dicom] accept_unknown_senders",
        C::AuditDigest => "SM3 digests reach the ledger once the profile and protocol 3 are active",
        C::AuditCopy => "send the audit trail to a log server with [audit_export]; `tessera status` says why one fails",
        C::OffSite => "add a continuous copy with [[off_site]]; `tessera status` says why one fails",
    }
}
