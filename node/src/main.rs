//! The `tessera` program: gateways, sign-in, jobs, console and configuration around the crates that decide.
//! Here lies only the entry; what a command does lies in its own module.
//! Not for decisions: those belong to policy, consensus and federation, where the simulator can run them.

mod accounts_marker;
mod adapters;
mod allocator;
mod api;
mod archive;
mod backup;
mod bench;
mod cds;
mod cli;
mod commands;
mod config;
mod connections;
mod control;
mod crosswalk;
mod databases;
mod decoder;
mod demo;
mod devices;
mod dicom;
mod doctor;
mod encryption;
mod ending;
mod fhir;
mod founding;
mod harvest;
mod hl7;
mod home;
mod http;
mod member;
mod monitoring;
mod moving;
mod node;
mod oidc;
mod operations;
mod portal;
mod recovery;
mod reporting;
mod runtimes;
mod say;
mod sensitivity_copy;
mod transfers;
mod web_files;
mod webhook;

use std::process::ExitCode;

use anyhow::Context;

fn main() -> ExitCode {
    if let Some(exit) = decoder::run_if_asked() {
        return exit;
    }
    let cli = cli::parse();
    if matches!(cli.command, cli::Command::Node(_) | cli::Command::Backup(_)) {
        allocator::restart_tuned();
    }
    let format = if let cli::Command::Node(node) = &cli.command { node.log_format } else { cli::LogFormat::Text };
    monitoring::logs::init(format);
    let ended = runtimes::run(commands::run(cli)).context("the runtime could not start").and_then(|ended| ended);
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            monitoring::logs::fatal(format, &error);
            ExitCode::FAILURE
        }
    }
}
