//! `tessera clock`: calls the running node and prints its answer.

use tessera_api::clock::{self as api, ClockConfirmation, ClockState, ClockStatus};
use tessera_base::say::say;
use tessera_site::message;

use super::{call, json};
use crate::cli::{Clock, ClockCommand};
use crate::locale::{localised, localised_error};

pub async fn run(options: Clock) -> anyhow::Result<()> {
    let (listing, request) = match options.command {
        None => (options.listing, api::clock_status()),
        Some(ClockCommand::Confirm { listing, time }) => (listing, api::confirm_clock(ClockConfirmation { time })),
    };
    match call(&listing.dir, request).await.map_err(localised_error)? {
        status if listing.json => json(&status)?,
        status => print(status),
    }
    Ok(())
}

fn print(status: ClockStatus) {
    let mut lines = vec![message!("This machine's clock: {}", status.machine_time)];
    lines.extend(status.known_time.map(|time| message!("Last known time: {time}")));
    lines.extend(status.warnings);
    if status.can_confirm {
        lines.push(message!("Take the time from your own watch or phone: `tessera clock confirm 'YYYY-MM-DD HH:MM'`"));
    } else if status.state == ClockState::Trusted {
        lines.push(message!("The node trusts this clock."));
    }
    for line in &lines {
        say!("{}", localised(line));
    }
}
