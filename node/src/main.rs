//! The `tessera` program: gateways, sign-in, jobs, console and configuration around the crates that decide.
//! Here lies only the entry; what a command does lies in its own module.
//! Not for decisions: those belong to policy, consensus and federation, where the simulator can run them.

mod accounts_marker;
mod adapters;
mod api;
mod archive;
mod bench;
mod cds;
mod cli;
mod commands;
mod config;
mod connections;
mod control;
mod crosswalk;
mod databases;
mod demo;
mod dicom;
mod doctor;
mod ending;
mod founding;
mod home;
mod http;
mod member;
mod node;
mod oidc;
mod operations;
mod recovery;
mod reporting;
mod runtimes;
mod say;
mod sensitivity_copy;
mod webhook;

use std::io::IsTerminal;
use std::process::ExitCode;

use anyhow::Context;

/// The system's took a tenth of a busy core node's time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// openraft warns at every call to a node that is away, several times a second for as long as it is; the core's network
/// says once that it is lost, and once that it is back.
const LOG_FILTER_DEFAULT: &str = "info,openraft=error,libp2p=warn,libp2p_gossipsub=error";

fn main() -> ExitCode {
    let cli = cli::parse();
    let filter =
        tracing_subscriber::EnvFilter::try_from_env("TESSERA_LOG").unwrap_or_else(|_| LOG_FILTER_DEFAULT.into());
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        .with_ansi(std::io::stderr().is_terminal())
        .init();
    let ended = runtimes::run(commands::run(cli)).context("the runtime could not start").and_then(|ended| ended);
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            say::error(&format!("tessera: {}", say::whole(&error)));
            ExitCode::FAILURE
        }
    }
}
