//! `tessera hl7`: calls the running node and prints its answers.

use anyhow::ensure;
use tessera_api as api;
use tessera_api::hl7::{Hl7Message, Hl7Retry, ImagingOrder, MessageState};
use tessera_api::internal::KeptMessageView;
use tessera_base::say;
use tessera_base::say::{say, tell};
use tessera_site::message;

use super::access::print_all;
use super::{call, json};
use crate::cli::{Dir, Hl7};
use crate::locale::{cause, padded, term};

pub async fn run(command: Hl7) -> anyhow::Result<()> {
    match command {
        Hl7::List(listing) => {
            let messages = call(&listing.dir, api::internal::all_hl7_messages()).await?;
            print_all(&listing, &messages, "no HL7 message is kept", print_row)
        }
        Hl7::Show { listing, id } => {
            let message: Hl7Message = call(&listing.dir, api::hl7::hl7_message(id)).await?;
            if listing.json {
                return json(&message);
            }
            print_message(&message);
            say::lines(&format!("\n{}", message.text.unwrap_or_default()));
            Ok(())
        }
        Hl7::Retry { dir, ids, all } => retry(&dir, chosen(&dir, ids, all).await?).await,
        Hl7::Discard { dir, ids, all } => {
            for id in chosen(&dir, ids, all).await? {
                call(&dir, api::hl7::discard_hl7_message(id.clone())).await?;
                tell!("{id}  discarded");
            }
            Ok(())
        }
        Hl7::Orders(listing) => {
            let orders = call(&listing.dir, api::hl7::list_orders()).await?;
            print_all(&listing, &orders, "there are no orders", print_order)
        }
    }
}

async fn chosen(dir: &Dir, ids: Vec<String>, all: bool) -> anyhow::Result<Vec<String>> {
    if !all {
        return Ok(ids);
    }
    let kept: Vec<Hl7Message> = call(dir, api::hl7::list_hl7_messages()).await?;
    let rejected: Vec<String> =
        kept.into_iter().filter(|it| it.state == MessageState::Rejected).map(|it| it.id).collect();
    if rejected.is_empty() {
        tell!("no rejected message is kept");
    }
    Ok(rejected)
}

async fn retry(dir: &Dir, ids: Vec<String>) -> anyhow::Result<()> {
    let mut rejected = 0;
    for id in &ids {
        let Hl7Retry { accepted, remarks, kept } = call(dir, api::hl7::retry_hl7_message(id.clone())).await?;
        tell!("{id}  {}", term(kept.map_or("applied", |it| it.state.into())));
        remarks.iter().for_each(|remark| tell!("    {}", cause(remark)));
        rejected += usize::from(!accepted);
    }
    ensure!(rejected == 0, message!("{rejected} of {} messages were rejected again", ids.len()));
    Ok(())
}

fn print_message(it: &Hl7Message) {
    tell!(
        "{}  {}  {}  {} {} from {} at {}",
        it.id,
        padded(&term(it.state.into()), 8),
        it.received,
        it.kind,
        it.control_id,
        it.application,
        it.address
    );
    tell!("    {}", cause(&it.cause));
}

fn print_row(row: &KeptMessageView) {
    print_message(&row.message);
    if !row.patient_ids.is_empty() {
        tell!("    stated patient ID: {}", row.patient_ids.join(", "));
    }
    if !row.order_numbers.is_empty() {
        tell!("    stated order or accession number: {}", row.order_numbers.join(", "));
    }
}

fn print_order(it: &ImagingOrder) {
    say!(
        "{}  {:<9}  {}  {} {}  {} {}",
        it.accession,
        it.state,
        it.scheduled,
        it.patient,
        it.patient_name,
        it.modality,
        it.procedure
    );
    if !it.clinician.is_empty() {
        tell!("    ordered by {}; {} priors prefetched", it.clinician, it.prefetched.len());
    }
}
