//! `tessera bench`: figures, measured on this machine and side by side with a peer where there is one.
//! Each benchmark is a command that anybody can repeat; figures are quoted as ratios in docs/reference/benchmarks.md.
//!
//! Nodes run as separate processes of this program and through the commands that a user has; nothing is switched off
//! for a figure. Everything lies in a temporary directory (`TMPDIR`), which should be on the disk that is meant.
//! Not here: tests. A figure is never an assertion, for machines are noisy.

mod aged;
mod alone;
mod arguments;
mod backup;
mod consultation;
mod corrections;
mod crosswalk;
mod decision;
mod etcd;
mod failover;
mod fetch;
mod fill;
mod follow_ups;
mod followers;
mod gateway;
mod ingest;
mod join;
mod ledger;
mod machine;
mod off_site;
mod oversight;
mod parts;
mod query;
mod recognition;
mod research;
mod scale;
mod spread;
mod study;

pub use gateway::Options as GatewayOptions;
pub use ledger::Pass;
pub use scale::Options as ScaleOptions;

use tessera_base::ending::Ending;

pub use self::arguments::Bench;

/// Measures until it is done or this program is asked to end; its nodes and their directories go with it.
pub async fn run(bench: Bench) -> anyhow::Result<()> {
    let mut ending = Ending::listen()?;
    tokio::select! {
        measured = measure(bench) => measured,
        signal = ending.asked() => anyhow::bail!("interrupted by {signal} before the benchmark finished"),
    }
}

async fn measure(bench: Bench) -> anyhow::Result<()> {
    if let Bench::LightFollowers { genesis, keys, until_parent_ends } = &bench {
        return followers::light::run(genesis, keys, *until_parent_ends).await;
    }
    if let Bench::Fill { dir, studies } = &bench {
        return fill::run(dir, *studies).await;
    }
    if !matches!(&bench, Bench::Scale(options) if options.fill.is_some()) {
        machine::describe()?;
    }
    match bench {
        Bench::Ingest { objects, rounds } => ingest::run(objects, rounds).await,
        Bench::Gateway(options) => gateway::run(options).await,
        Bench::Fetch { megabytes, rounds } => fetch::run(megabytes, rounds).await,
        Bench::Crosswalk { rows } => crosswalk::run(rows).await,
        Bench::Backup { megabytes } => backup::run(megabytes).await,
        Bench::Scale(options) => scale::run(options).await,
        Bench::OffSite { megabytes, target } => off_site::run(megabytes, target).await,
        Bench::Corrections => corrections::run().await,
        Bench::FollowUps { open } => follow_ups::run(open).await,
        Bench::Decision => decision::run(),
        Bench::Research => research::run(),
        Bench::Query { records } => query::run(records).await,
        Bench::Recognition { records, decisions, slices, patients } => {
            recognition::run(records, decisions, slices, patients).await
        }
        Bench::Consultation { cases, requests, experts } => consultation::run(cases, requests, experts).await,
        Bench::Oversight { sites, months } => oversight::run(sites, months).await,
        Bench::Join { records } => join::run(records).await,
        Bench::Parts { records } => parts::run(records).await,
        Bench::Failover { kills } => failover::run(kills).await,
        Bench::Followers { followers, entries, every_ms } => followers::run(&followers, entries, every_ms).await,
        Bench::LightFollowers { .. } | Bench::Fill { .. } => Ok(()),
        Bench::Ledger { clients, seconds, rounds, only } => ledger::run(&clients, seconds, rounds, &only).await,
    }
}

/// A directory that goes when the benchmark ends.
fn scratch() -> anyhow::Result<tempfile::TempDir> {
    Ok(tempfile::Builder::new().prefix("tessera-bench-").tempdir()?)
}
