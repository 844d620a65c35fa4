//! `tessera results`: calls the running node and prints its answers.

use tessera_api::results::{self, ResultCause, UndeliveredResult};
use tessera_base::say::tell;

use super::access::print_all;
use super::call;
use crate::cli::Results;

pub async fn run(command: Results) -> anyhow::Result<()> {
    match command {
        Results::List(listing) => {
            let all = call(&listing.dir, results::list_results()).await?;
            print_all(&listing, &all, "no result is undelivered", print_result)?;
        }
        Results::Retry { dir, ids } => {
            for id in ids {
                call(&dir, results::retry_result(id.clone())).await?;
                tell!("{id}  is being retried; `tessera results list` shows whether it remains");
            }
        }
        Results::Discard { dir, ids } => {
            for id in ids {
                call(&dir, results::discard_result(id.clone())).await?;
                tell!("{id}  discarded");
            }
        }
    }
    Ok(())
}

fn print_result(it: &UndeliveredResult) {
    let why = match it.cause {
        ResultCause::Queued => "it waits for its turn",
        ResultCause::Unreachable | ResultCause::Unacknowledged | ResultCause::Unreadable => it.detail.as_str(),
        ResultCause::InDoubt => "it may be another patient's; see `tessera identity` and the recognition alerts",
        ResultCause::Moved => "the study has moved to another patient; tell the doctor, and discard it",
        ResultCause::NoPatientId if !it.detail.is_empty() => it.detail.as_str(),
        ResultCause::NoPatientId => "the patient has no single ID under the destination's issuer; check the crosswalk",
        ResultCause::Restored => "the restore is not confirmed; see `tessera restrictions status`",
        ResultCause::NoDestination => "no [[results]] section has this name; add it again, or discard the result",
    };
    tell!("{}  {}  {} of {} for {}  {}", it.id, it.since, it.kind, it.about, it.destination, it.accession);
    tell!("    {}: {why}", it.cause);
    if let Some(doctor) = &it.doctor {
        tell!("    doctor: {doctor}");
    }
}
