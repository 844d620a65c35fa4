//! `tessera identity`: lists patient identities that need review, and sends the operator's decisions to the node.

use tessera_api::identity::{
    Attributes, IdentityAction, IdentityDecideCall, IdentityDecideDone, IdentityListCall, IdentityListDone, IssueKind,
    RealName,
};
use tessera_api::quality::{Report, StudyToMove};
use tessera_api::{self as api, client};
use tessera_base::say::{say, tell};

use super::{bar, call, json, own_name, socket};
use crate::cli::{self, IdentityCommand, IdentityDecision, IdentityList, PatientAttributes};
use crate::locale::{localised, term};

pub async fn run(options: cli::Identity) -> anyhow::Result<()> {
    let wire = |PatientAttributes { name, sex, birth_date }| Attributes { name, sex, birth_date };
    let mut keep_reports = None;
    let (action, decision) = match options.command.unwrap_or(IdentityCommand::List(options.list)) {
        IdentityCommand::List(options) => return list(options).await,
        IdentityCommand::Move { study, dry_run: true, decision, .. } => return show_reports(study, decision).await,
        IdentityCommand::Move { study, patient_id, issuer, attributes, decision, keep_report, .. } => {
            keep_reports = Some(keep_report).filter(|it| !it.is_empty());
            (IdentityAction::Move { study, patient_id, issuer, attributes: wire(attributes) }, decision)
        }
        IdentityCommand::Correct { study, attributes, decision } => {
            (IdentityAction::Correct { study, attributes: wire(attributes) }, decision)
        }
        IdentityCommand::Accept { studies, decision } => (IdentityAction::Accept { studies }, decision),
        IdentityCommand::Keep { study, decision } => (IdentityAction::Keep { study }, decision),
        IdentityCommand::Confirm { patient, id, real_name: Some(name), decision } => {
            return confirm_name(RealName::new(patient, id, name, decision.reason.clone()), decision).await;
        }
        IdentityCommand::Confirm { patient, id, decision, .. } => (IdentityAction::Confirm { patient, id }, decision),
    };
    decide(action, keep_reports, decision).await
}

async fn confirm_name(name: RealName, options: IdentityDecision) -> anyhow::Result<()> {
    let acting = cli::Acting { listing: cli::Listing { dir: options.dir, json: options.json }, user: options.user };
    super::recognition::show_as(&acting, api::identity::confirm_real_name(name), print_outcome).await
}

async fn show_reports(study: String, options: IdentityDecision) -> anyhow::Result<()> {
    let acting = cli::Acting { listing: cli::Listing { dir: options.dir, json: options.json }, user: options.user };
    super::recognition::show_as(
        &acting,
        api::quality::reports_to_move(StudyToMove { study }),
        |reports: &Vec<Report>| {
            reports.iter().for_each(|it| super::quality::print_report(it, None));
            say!("nothing was moved; the study has {} reports, and --keep-report UID takes one along", reports.len());
        },
    )
    .await
}

async fn decide(
    action: IdentityAction,
    keep_reports: Option<Vec<String>>,
    options: IdentityDecision,
) -> anyhow::Result<()> {
    let request = IdentityDecideCall {
        action,
        keep_reports,
        by: options.user.map_or_else(own_name, Ok)?,
        reason: options.reason,
    };
    let done: IdentityDecideDone =
        client::call(&socket(&options.dir), api::identity::decide_identity(request), bar()).await?;
    if options.json {
        return json(&done);
    }
    print_outcome(&done);
    Ok(())
}

fn print_outcome(done: &IdentityDecideDone) {
    say!("{}", done.outcome);
    for it in &done.reports {
        let fate = if it.kept { "kept" } else { "retired, because it was written for the first patient" };
        say!("report {} ({} {} {}): {fate}", it.sop_instance_uid, it.title, it.author, it.time);
    }
    done.notes.iter().for_each(|note| say!("note: {note}"));
}

/// What an issue of this kind means, and how to resolve it.
fn explanation(kind: IssueKind) -> [&'static str; 2] {
    match kind {
        IssueKind::Resend => [
            "Resent under another patient ID. These studies are not disclosed.",
            "Resolve with `tessera identity move STUDY --patient-id ID` or `tessera identity keep STUDY`.",
        ],
        IssueKind::Conflict => [
            "Identity conflicts. A patient-wide consent does not cover the contradicting studies.",
            "Resolve with `tessera identity move` or `correct`, or with `accept STUDY...` if they are one person's.",
        ],
        IssueKind::CrosswalkMismatch => [
            "Studies that do not match their crosswalk row. They are not linked, and a patient-wide consent does not cover them.",
            "Load the right row with `tessera crosswalk`, or use `tessera identity move` or `correct`.",
        ],
        IssueKind::CompetingNumbers => [
            "Patients with two resident IDs or similar numbers. A patient-wide consent does not cover their studies.",
            "Undo a wrong merge with `tessera merge undo`, or remove the wrong number with A47 or `tessera crosswalk --remove`.",
        ],
        IssueKind::InvalidIdentifier => [
            "Stored crosswalk rows with invalid identifiers.",
            "Load the right row, remove this one with `tessera crosswalk --remove`, or use `tessera identity confirm`.",
        ],
    }
}

async fn list(options: IdentityList) -> anyhow::Result<()> {
    let request = IdentityListCall { limit: options.limit, decided: options.decided };
    let done: IdentityListDone = call(&options.dir, api::identity::list_identities(request)).await?;
    if options.json {
        return json(&done);
    }
    for issues in done.issues.chunk_by(|one, other| one.kind == other.kind) {
        explanation(issues[0].kind).iter().for_each(|line| tell!("{line}"));
        for issue in issues {
            // A node of an earlier release sends no code.
            let detail = if issue.coded_detail.is_coded() { issue.coded_detail.clone() } else { term(&issue.detail) };
            say!("  {}: {}", issue.patient, localised(&detail));
            issue
                .studies
                .iter()
                .for_each(|study| say!("    {}  {:<8}  {}", study.study_uid, study.study_date, study.patient));
        }
        say!("");
    }
    for decision in &done.decisions {
        say!("{}  {}: {}", decision.decided, decision.subject, decision.what);
        say!("    by {}: {}", decision.by, decision.reason);
    }
    let more = if done.more { "; there are more, use --limit" } else { "" };
    match options.decided {
        true => tell!("{} decisions{more}", done.decisions.len()),
        false => tell!("{} identities need review{more}", done.issues.len()),
    }
    Ok(())
}
