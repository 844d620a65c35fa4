//! `tessera consent`: calls the running node and prints its answers.

use anyhow::ensure;
use tessera_api::access::OptOut;
use tessera_api::consent::{
    ConsentCode, ConsentCodeCall, ConsentDecision, ConsentDone, ConsentGrantCall, ConsentRevokeCall, ConsentShown,
    IdCall,
};
use tessera_api::{self as api};
use tessera_base::say::{say, tell};
use tessera_site::message;
use tessera_site::text::Message;

use super::{call, json, own_name};
use crate::cli::Consent;
use crate::locale::{localised, localised_error, term, terms};

pub async fn run(options: Consent) -> anyhow::Result<()> {
    match options {
        Consent::Code { dir, id, to_site, holder, purpose, study, days } => {
            let request = ConsentCodeCall { id, to_site, purpose, study, days };
            let done = match holder {
                Some(holder) => call(&dir, api::consent::new_code_as(holder, request)).await?,
                None => call(&dir, api::consent::new_code(request)).await?,
            };
            print_code(&done);
        }
        Consent::Grant { dir, id, to_site, holder, purpose, study, patient_code, form, days } => {
            let request = ConsentGrantCall { id, to_site, purpose, study, patient_code, days, form };
            let done = match holder {
                Some(holder) => call(&dir, api::consent::grant_as(holder, request)).await?,
                None => call(&dir, api::consent::grant(request)).await?,
            };
            tell!("consent {}: {}", done.consent, state(&done));
        }
        Consent::OptOut { dir, id, site } => {
            let done: ConsentDone = call(&dir, api::consent::opt_out(OptOut { patient: id, site })).await?;
            tell!("opt-out {}: {}", done.consent, state(&done));
            if let Some(effective) = &done.effective_at_latest {
                tell!("effective at the latest {effective}, even at hospitals that cannot be reached");
                print_copies_remain();
            }
            undone(&done).iter().for_each(|warning| tell!("warning: {warning}"));
            tell!("if the patient has used another identity document elsewhere, record it under that number too");
            for denial in [&done.consent].into_iter().chain(&done.other_denials) {
                tell!("to lift it, run `tessera consent revoke {denial}` here");
            }
        }
        Consent::Revoke { dir, consent, id: Some(id), form: Some(form) } => {
            let request = api::succession::revoke_on_form(consent, api::succession::FormRevocation::new(id, form));
            let done = call(&dir, request).await.map_err(localised_error)?;
            say!("{}", localised(&message!("the revocation of {} is recorded", done.consent)));
            done.coded_access.iter().chain(&done.coded_undone).for_each(|it| say!("{}", localised(it)));
        }
        Consent::Revoke { dir, consent, id, .. } => {
            let request = ConsentRevokeCall { consent, id, user: own_name().unwrap_or_default() };
            let done: ConsentDone = call(&dir, api::consent::revoke(request)).await.map_err(localised_error)?;
            if done.denied {
                print_lifted(&done)
            } else {
                print_revoked(&done)
            }
            ensure!(done.denial.is_some() || done.undone.is_empty(), "other hospitals may still act on this consent");
        }
        Consent::List { dir, id, json: as_json } => {
            let request = IdCall { id, user: own_name().unwrap_or_default() };
            let shown: Vec<ConsentShown> = call(&dir, api::consent::consents(request)).await?;
            if as_json {
                return json(&shown);
            }
            shown.iter().for_each(print_listed);
        }
    }
    Ok(())
}

fn print_code(done: &ConsentCode) {
    say!("{}", done.code);
    tell!(
        "It confirms one grant to {} for {}, until {} at the latest. It must be used within {} days. Give it only to \
         the patient.",
        done.to_site,
        term(&done.purpose),
        done.until,
        done.valid_days
    );
}

fn print_listed(shown: &ConsentShown) {
    let (to, purposes) = (&shown.to_site, terms(&shown.purposes));
    let to = if to.contains(' ') { term(to) } else { Message::verbatim(to) };
    if matches!(shown.decision, ConsentDecision::Grant) {
        tell!("{}  grant to {to} for {purposes}", shown.consent);
    } else {
        tell!("{}  deny to {to} for {purposes}", shown.consent);
    }
    if !shown.studies.is_empty() {
        tell!("    only for study {}", shown.studies.join(", "));
    }
    let (by, evidence, state) = (&shown.recorded_by, evidence(&shown.evidence), standing(&shown.state));
    match &shown.until {
        Some(until) => tell!("    recorded by {by} on {evidence}, {state}, until {until}"),
        None => tell!("    recorded by {by} on {evidence}, {state}, until revoked"),
    }
    match (&shown.recorded_at, &shown.effective_at_latest) {
        (Some(recorded), None) => tell!("    lifted {recorded}"),
        (_, Some(effective)) => {
            tell!("    refused by every holder from {effective} at the latest ({})", recorded(&shown.recorded_at));
        }
        (None, None) => {}
    }
}

/// The parts of [`ConsentShown::state`], with their codes.
fn standing(text: &str) -> Message {
    let part = |it: &str| match it.strip_suffix(" verifies the code when images are requested") {
        Some(site) => message!("{site} verifies the code when images are requested"),
        None => term(it),
    };
    let whole = Message::from(text);
    if whole.is_coded() { whole } else { Message::join(text.split("; ").map(part), "; ") }
}

fn evidence(text: &str) -> Message {
    match text.strip_suffix(" verifies)").and_then(|it| it.split_once(" (a code that ")) {
        Some((kind, site)) => message!("{} (a code that {site} verifies)", term(kind)),
        None => term(text),
    }
}

/// An older node sends only the English.
fn undone(done: &ConsentDone) -> Vec<Message> {
    if done.coded_undone.is_empty() {
        done.undone.iter().map(Message::from).collect()
    } else {
        done.coded_undone.clone()
    }
}

fn print_lifted(done: &ConsentDone) {
    tell!("revocation of the denial {}: {}", done.consent, state(done));
    if let Some(recorded) = &done.recorded_at {
        tell!("recorded {recorded}; each hospital stops enforcing the denial when this entry reaches it");
    }
    if let Some(access) = &done.access {
        say!("{}", done.coded_access.as_ref().map_or_else(|| access.clone(), localised));
    }
}

fn print_revoked(done: &ConsentDone) {
    tell!("consent {}: this hospital no longer discloses anything under it", done.consent);
    match &done.denial {
        Some(denial) => tell!("denial {denial} with the same scope, binding on every hospital: {}", state(done)),
        None if done.undone.is_empty() => tell!("revocation of {}: {}", done.consent, state(done)),
        None => {}
    }
    if let Some(effective) = &done.effective_at_latest {
        let recorded = recorded(&done.recorded_at);
        tell!("{recorded}; effective at the latest {effective}, even at hospitals that cannot be reached");
        print_copies_remain();
    }
    if let Some(denial) = &done.denial {
        tell!("the denial also overrides later consents; to lift it, run `tessera consent revoke {denial}` here");
    }
    undone(done).iter().for_each(|undone| tell!("not done: {undone}"));
}

fn print_copies_remain() {
    tell!(
        "a disconnected hospital can open a copy that it has already fetched until that expires; \
         if it is urgent, call it"
    );
}

fn recorded(time: &Option<String>) -> Message {
    match time {
        Some(time) => message!("recorded {time}"),
        None => "recorded time unknown: this node has pruned the entry and could not fetch it".into(),
    }
}

fn state(done: &ConsentDone) -> Message {
    match (done.ledger_index, done.certified) {
        (Some(index), true) => message!("certified as entry {index}"),
        (Some(index), false) => {
            message!("in the ledger as entry {index}, not certified yet; it takes effect once certified")
        }
        (None, _) => "pending in the outbox; check its state with `tessera consent list`".into(),
    }
}

#[cfg(test)]
mod tests {
    use super::standing;

    #[test]
    fn a_state_keeps_its_english_and_has_chinese() {
        for (text, chinese) in [
            ("revoked", "已撤销"),
            ("a verifies the code when images are requested", "a 将在调阅时核验授权码"),
            (
                "in force for images of a; authorises nothing until b revokes denial 1f",
                "对 a 的影像有效；b 解除禁止调阅记录 1f 之前无效",
            ),
        ] {
            assert_eq!((standing(text).as_str(), standing(text).chinese().as_str()), (text, chinese));
        }
    }
}
