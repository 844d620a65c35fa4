//! `tessera merge`: calls the running node and prints its answers.

use tessera_api::merges::{self as api, MergeDecision, MergeSearch, MergeUndone, MergedPatient, PatientMerge};
use tessera_base::say::say;

use super::access::print_all;
use super::{call, json};
use crate::cli::{self, Merge};

pub async fn run(command: Merge) -> anyhow::Result<()> {
    let request = |cli::MergeDecision { retired, reason }| MergeDecision { patient: retired, reason };
    match command {
        Merge::List { listing, id } => {
            let merges = call(&listing.dir, api::list_merges(MergeSearch { patient: id })).await?;
            print_all(&listing, &merges, "no merges found", print_merge)?;
        }
        Merge::Undo { listing, decision } => match call(&listing.dir, api::undo_merge(request(decision))).await? {
            undone if listing.json => json(&undone)?,
            undone => print_undone(&undone),
        },
        Merge::Allow { dir, decision } => {
            call(&dir, api::allow_merge(request(decision))).await?;
            say!("the merge is accepted when it is sent again; `tessera hl7 retry` applies a rejected message");
        }
    }
    Ok(())
}

fn print_merge(merge: &PatientMerge) {
    let line = |it: &MergedPatient| format!("{} {} {} {}", it.id, it.name, it.sex, it.birth_date).trim().to_owned();
    let merged = merge.merged.as_deref().unwrap_or("(no journal)");
    say!("{merged}  {} into {}", line(&merge.retired), line(&merge.survivor));
    merge.undone.iter().for_each(print_undone);
}

fn print_undone(undone: &MergeUndone) {
    let by = if undone.by.is_empty() { "the operator" } else { &undone.by };
    say!("undone at {} by {by}: {}", undone.time, undone.reason);
    for (what, items) in [
        ("returned study", &undone.returned_studies),
        ("returned order", &undone.returned_orders),
        ("not shared until `tessera identity keep` or `move` says whose it is", &undone.studies_to_check),
        ("check whose order this is, and have it sent again or cancelled", &undone.orders_to_check),
    ] {
        items.iter().for_each(|it| say!("  {what}: {} {} {} {}", it.date, it.accession, it.description, it.study_uid));
    }
    undone.removed_documents.iter().for_each(|it| say!("  removed from both; add it for its owner: {it}"));
    undone.shared_documents.iter().for_each(|it| say!("  warning: {it} still joins the two; remove the wrong row"));
    for (what, consents) in [("revoked grant", &undone.ended_grants), ("added denial", &undone.added_denials)] {
        consents.iter().for_each(|it| say!("  {what} {} of {}", it.consent, it.patient));
    }
    say!("  ended consent codes: {}; closed encounters: {}", undone.ended_codes, undone.ended_encounters);
    if undone.pending {
        say!("  not finished yet: the node keeps trying; see `tessera merge list`");
    }
}
