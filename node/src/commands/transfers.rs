//! `tessera fetch` and `tessera transfer`.

use std::time::Duration;

use anyhow::bail;
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use tessera_api::progress::Progress;
use tessera_api::transfers::{FetchCall, FetchDone, Transfer, TransferPriority, TransferState, Transfers};
use tessera_api::{self as api, client};
use tessera_base::say;
use tessera_base::say::say;

use super::{call, json, own_name, socket};
use crate::cli::{self, OneTransfer};

const POLL_PAUSE: Duration = Duration::from_millis(250);

/// Drawn only on a terminal.
fn bar() -> ProgressBar {
    let style = ProgressStyle::with_template("{bar:20} {percent:>3}%  {wide_msg}");
    let style = style.unwrap_or_else(|_| ProgressStyle::default_bar());
    ProgressBar::new(1).with_style(style).with_finish(ProgressFinish::AndClear)
}

fn draw(bar: &ProgressBar, done: u64, total: u64, text: &str) {
    bar.set_length(total.max(1));
    bar.set_position(done);
    bar.set_message(say::plain(text));
}

fn duration(seconds: u64) -> String {
    match seconds {
        0..60 => format!("{seconds} s"),
        60..3_600 => format!("{} min {} s", seconds / 60, seconds % 60),
        _ => format!("{} h {} min", seconds / 3_600, seconds % 3_600 / 60),
    }
}

fn amounts(objects: (u64, u64), bytes: (u64, u64), remaining_s: Option<u64>) -> String {
    let remaining = remaining_s.map(|seconds| format!(", {} left", duration(seconds))).unwrap_or_default();
    let (done, total) = (bytes.0 as f64 / 1e6, bytes.1 as f64 / 1e6);
    format!("{}/{} objects, {done:.1}/{total:.1} MB{remaining}", objects.0, objects.1)
}

pub async fn fetch(options: cli::Fetch) -> anyhow::Result<()> {
    let to = options.to.map(std::path::absolute).transpose()?;
    let cli::Fetch { study, id, purpose, user, from: holder, .. } = options;
    let request = FetchCall { study, id, purpose, user: user.map_or_else(own_name, Ok)?, holder, to };
    if options.background {
        return show(&call(&options.dir, api::transfers::queue_transfer(request)).await?, options.json);
    }
    let bar = bar();
    let step = move |it: Progress| {
        let text = amounts((it.objects_done, it.objects_total), (it.bytes_done, it.bytes_total), it.remaining_s);
        draw(&bar, it.bytes_done, it.bytes_total, if it.objects_total == 0 { &it.stage } else { &text });
    };
    let done: FetchDone = client::call(&socket(&options.dir), api::transfers::fetch_study(request), step).await?;
    if options.json {
        return json(&done);
    }
    let seconds = done.elapsed_ms.max(1) as f64 / 1e3;
    say!(
        "{} objects, {:.1} MB in {seconds:.2} s from {}, all verified ({:.1} MB already present)",
        done.objects,
        done.bytes as f64 / 1e6,
        done.holder,
        done.resumed_bytes as f64 / 1e6
    );
    say!("disclosure {}", done.disclosure);
    Ok(())
}

pub async fn run(command: cli::Transfer) -> anyhow::Result<()> {
    let (request, one) = match command {
        cli::Transfer::List(options) => return list(options).await,
        cli::Transfer::Watch(one) => return watch(one).await,
        cli::Transfer::Cancel(one) => (api::transfers::cancel_transfer(one.id.clone()), one),
        cli::Transfer::Retry(one) => (api::transfers::retry_transfer(one.id.clone()), one),
    };
    show(&call(&one.dir, request).await?, one.json)
}

async fn list(options: cli::Status) -> anyhow::Result<()> {
    let listed: Transfers = call(&options.dir, api::transfers::list_transfers(None)).await?;
    if options.json {
        return json(&listed);
    }
    if listed.transfers.is_empty() {
        say!("no transfers in the last day");
    }
    listed.transfers.iter().try_for_each(|transfer| show(transfer, false))
}

async fn watch(one: OneTransfer) -> anyhow::Result<()> {
    let bar = bar();
    let ended = loop {
        let transfer: Transfer = call(&one.dir, api::transfers::transfer(one.id.clone())).await?;
        if transfer.ended.is_some() {
            break transfer;
        }
        draw(&bar, transfer.bytes_done, transfer.bytes_total, &summary(&transfer));
        tokio::time::sleep(POLL_PAUSE).await;
    };
    drop(bar);
    show(&ended, one.json)?;
    match ended.error {
        Some(error) => bail!(error),
        None => Ok(()),
    }
}

fn summary(it: &Transfer) -> String {
    let state = match it.state {
        TransferState::Queued => "queued".into(),
        TransferState::Running => "running".into(),
        TransferState::Waiting => format!("waiting, next retry in {}", duration(it.next_retry_in_s.unwrap_or(0))),
        TransferState::Completed => "completed".into(),
        TransferState::Failed => "failed".into(),
        TransferState::Cancelled => "cancelled".into(),
    };
    let done = amounts((it.objects_done, it.objects_total), (it.bytes_done, it.bytes_total), it.remaining_s);
    let parts = [
        Some(state),
        (it.objects_total > 0).then_some(done),
        it.link_bytes_per_s.map(|rate| format!("{:.1} Mbit/s", rate as f64 * 8.0 / 1e6)),
        it.compression_ratio.filter(|ratio| *ratio >= 1.05).map(|ratio| format!("compressed {ratio:.1}:1")),
    ];
    Vec::from_iter(parts.into_iter().flatten()).join(", ")
}

fn show(it: &Transfer, as_json: bool) -> anyhow::Result<()> {
    if as_json {
        return json(it);
    }
    let from = it.holder_name.as_ref().map(|name| format!(" from {name}")).unwrap_or_default();
    let priority = if it.priority == TransferPriority::Background { ", in the background" } else { "" };
    say!("{}  {}", it.id, summary(it));
    say!("    {}{from}, for {} by {} at {}{priority}", it.study, it.purpose, it.user, it.created);
    it.error.iter().filter(|_| it.state != TransferState::Cancelled).for_each(|error| say!("    {error}"));
    Ok(())
}
