//! `tessera oversight`: calls the running node and prints its answers.

use tessera_api::oversight::{self as api, Oversight, OversightValue};
use tessera_base::say::say;

use super::{call, json};
use crate::cli::OversightCommand;

pub async fn run(command: OversightCommand) -> anyhow::Result<()> {
    match command {
        OversightCommand::Reports(command) => super::monthly_reports::run(command).await,
        OversightCommand::Show { listing, area, month } => {
            let overview = call(&listing.dir, api::oversight(area, month)).await?;
            if listing.json {
                return json(&overview);
            }
            print_overview(&overview);
            Ok(())
        }
    }
}

fn print_overview(overview: &Oversight) {
    let Oversight { total, month, checkpoint, .. } = overview;
    let running = if *month == overview.last_month { " so far" } else { "" };
    say!("{}, {month}{running}; sites: {}", total.name.en, total.sites);
    say!("checkpoint: {} entries at {}, root {}", checkpoint.size, checkpoint.time, checkpoint.root);
    if overview.checkpoint_old {
        say!("warning: the checkpoint is over 48 hours old; see `tessera status`");
    }
    for question in &overview.questions {
        say!("\n{}", question.name.en);
        for (figure, value) in overview.figures.iter().zip(&total.values).filter(|it| it.0.question == question.code) {
            say!("  {:<25}{:<10}{}", figure.name.en, figure.source, value_text(overview, &figure.unit, value));
        }
        for finding in overview.findings.iter().filter(|it| it.question == question.code) {
            say!("  ! {}: {}", finding.site_name, finding.text.en);
        }
    }
    if !overview.children.is_empty() {
        say!("\nFor its parts, use --area:");
        overview.children.iter().for_each(|it| say!("  {}  {}", it.area, it.name.en));
    }
}

fn value_text(overview: &Oversight, unit: &str, it: &OversightValue) -> String {
    let reason = overview.reasons.iter().find(|reason| it.missing.as_ref() == Some(&reason.code));
    let number = |value: u64| match unit {
        "count" => value.to_string(),
        "percent" => format!("{}.{:02}%", value / 100, value % 100),
        "fen" => format!("{}.{:02} yuan", value / 100, value % 100),
        _ => format!("{}.{:02}", value / 100, value % 100),
    };
    let parts = [
        it.value.map(number),
        reason.map(|it| it.name.en.to_lowercase()),
        it.value.and(it.terms).map(|[part, whole]| format!("{part}/{whole}")),
        it.sites.map(|sites| format!("covers {sites} of {} sites", overview.total.sites)),
        it.stale.then(|| "stale".to_owned()),
        it.partial.then(|| "partial".to_owned()),
    ];
    Vec::from_iter(parts.into_iter().flatten()).join(", ")
}
