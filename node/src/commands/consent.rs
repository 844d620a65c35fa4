//! `tessera consent`: calls the running node and prints its answers.

use anyhow::ensure;
use tessera_api::access::OptOut;
use tessera_api::consent::{
    ConsentCode, ConsentCodeCall, ConsentDone, ConsentGrantCall, ConsentRevokeCall, ConsentShown, IdCall,
};
use tessera_api::{self as api};
use tessera_base::say::say;
use tessera_site::message;

use super::{call, json, own_name};
use crate::cli::Consent;
use crate::locale::{localised, localised_error};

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
            print_state("consent", &done);
        }
        Consent::OptOut { dir, id, site } => {
            let done: ConsentDone = call(&dir, api::consent::opt_out(OptOut { patient: id, site })).await?;
            print_state("opt-out", &done);
            if let Some(effective) = &done.effective_at_latest {
                say!("effective at the latest {effective}, even at hospitals that cannot be reached");
            }
            done.undone.iter().for_each(|warning| say!("warning: {warning}"));
            for denial in [&done.consent].into_iter().chain(&done.other_denials) {
                say!("to lift it, run `tessera consent revoke {denial}` here");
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
    say!(
        "It confirms one grant to {} for {}, until {} at the latest. It must be used within {} days. Give it only to \
         the patient.",
        done.to_site,
        done.purpose,
        done.until,
        done.valid_days
    );
}

fn print_listed(shown: &ConsentShown) {
    say!("{}  {} to {} for {}", shown.consent, shown.decision, shown.to_site, shown.purposes.join(", "));
    if !shown.studies.is_empty() {
        say!("    only for study {}", shown.studies.join(", "));
    }
    let until = shown.until.as_deref().unwrap_or("revoked");
    say!("    recorded by {} on {}, {}, until {until}", shown.recorded_by, shown.evidence, shown.state);
    match (&shown.recorded_at, &shown.effective_at_latest) {
        (Some(recorded), None) => say!("    lifted {recorded}"),
        (_, Some(effective)) => {
            say!("    refused by every holder from {effective} at the latest ({})", recorded(&shown.recorded_at));
        }
        (None, None) => {}
    }
}

fn print_state(what: &str, done: &ConsentDone) {
    say!("{what} {}: {}", done.consent, state(done));
}

fn print_lifted(done: &ConsentDone) {
    print_state("revocation of the denial", done);
    if let Some(recorded) = &done.recorded_at {
        say!("recorded {recorded}; each hospital stops enforcing the denial when this entry reaches it");
    }
    if let Some(access) = &done.access {
        say!("{access}");
    }
}

fn print_revoked(done: &ConsentDone) {
    say!("consent {}: this hospital no longer discloses anything under it", done.consent);
    match &done.denial {
        Some(denial) => say!("denial {denial} with the same scope, binding on every hospital: {}", state(done)),
        None if done.undone.is_empty() => print_state("revocation of", done),
        None => {}
    }
    if let Some(effective) = &done.effective_at_latest {
        let recorded = recorded(&done.recorded_at);
        say!("{recorded}; effective at the latest {effective}, even at hospitals that cannot be reached");
    }
    if let Some(denial) = &done.denial {
        say!("the denial also overrides later consents; to lift it, run `tessera consent revoke {denial}` here");
    }
    done.undone.iter().for_each(|undone| say!("not done: {undone}"));
}

fn recorded(time: &Option<String>) -> String {
    match time {
        Some(time) => format!("recorded {time}"),
        None => "recorded time unknown: this node has pruned the entry and could not fetch it".into(),
    }
}

fn state(done: &ConsentDone) -> String {
    match (done.ledger_index, done.certified) {
        (Some(index), true) => format!("certified as entry {index}"),
        (Some(index), false) => {
            format!("in the ledger as entry {index}, not certified yet; it takes effect once certified")
        }
        (None, _) => "pending in the outbox; check its state with `tessera consent list`".into(),
    }
}
