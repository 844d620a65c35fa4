//! The `tessera` program: gateways, sign-in, jobs, console and configuration around the crates that decide.
//! Here lies only the entry; what a command does lies in its own module.
//! Not for decisions: those belong to policy, consensus and federation, where the simulator can run them.

mod allocator;
mod cli;
mod commands;
mod decoder;
mod doctor;
mod locale;
mod logs;
mod run;
mod standby;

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
    logs::init(format, matches!(cli.command, cli::Command::ExportImages(_) | cli::Command::Recovery(_)));
    let ended =
        tessera_base::runtimes::run(commands::run(cli)).context("the runtime could not start").and_then(|ended| ended);
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            logs::fatal(format, &error);
            ExitCode::FAILURE
        }
    }
}
