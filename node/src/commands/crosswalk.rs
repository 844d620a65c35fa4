//! `tessera crosswalk`: reads an export, sends its rows to the node in parts, and reports every row that has a fault.

use std::time::Duration;

use anyhow::{Context, ensure};
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use tessera_api::identity::CrosswalkCall;
use tessera_api::{self as api};
use tessera_base::say;
use tessera_base::say::tell;
use tessera_site::message;
use tessera_site::text::Message;
use tessera_table::crosswalk::{self, Class, Export, Options, Report};

use super::call;
use crate::cli;

impl From<&cli::Crosswalk> for Options {
    fn from(options: &cli::Crosswalk) -> Self {
        Self {
            columns: options.column.clone(),
            issuer: options.issuer.clone(),
            kind: options.kind.clone(),
            country: options.country.clone(),
            region: options.region.clone(),
            sheet: options.sheet.clone(),
            date_order: options.date_order.clone(),
            format: tessera_table::Options { encoding: options.encoding.clone(), separator: options.separator },
            remove: options.remove,
        }
    }
}

pub async fn run(options: cli::Crosswalk) -> anyhow::Result<()> {
    let export = read(&options).with_context(|| format!("cannot read {}", options.file.display()))?;
    if let Some(columns) = &export.columns {
        say::error(&say::localised(&coded(columns)));
    }
    for note in export.skipped.notes() {
        say::error(&say::localised(&coded(&note)));
    }
    let mut is_dry_run = options.dry_run || options.strict;
    let mut report = send(&options, &export, is_dry_run).await?;
    if options.strict && !options.dry_run && verdict(&options, &report).is_ok() {
        is_dry_run = false;
        report = send(&options, &export, is_dry_run).await?;
    }
    print_findings(&mut report);
    match options.json {
        true => say::json(&report.to_wire())?,
        false => print_summary(&report, options.remove, is_dry_run),
    }
    verdict(&options, &report)
}

fn read(options: &cli::Crosswalk) -> anyhow::Result<Export> {
    let bar = progress_bar(0, "{spinner} reading line {human_pos}");
    bar.enable_steady_tick(Duration::from_millis(200));
    crosswalk::read_file(&options.file, &options.into(), |line| bar.set_position(line))
}

fn print_summary(report: &Report, remove: bool, is_dry_run: bool) {
    let (totals, count) = (&report.totals, |class| report.of(class).count());
    let (rows, refused) = (totals.rows, count(Class::Refused));
    let note = if is_dry_run { " (dry run: nothing was changed)" } else { "" };
    match remove {
        true => tell!("{rows} rows, {} removed, {refused} not removed{note}", totals.removed),
        false => tell!(
            "{rows} rows, {} new, {} patients linked, {refused} rejected, {} contradicted, {} warnings, {} \
             without studies{note}",
            totals.new,
            totals.linked_patients,
            count(Class::Contradicted),
            count(Class::Warning),
            totals.without_studies
        ),
    }
}

fn print_findings(report: &mut Report) {
    report.write_findings(|text| say::error(&say::localised(&coded(&text))));
}

/// The reader and the control socket give their notes and findings only in English.
fn coded(text: &str) -> Message {
    let Some((label, rest)) = text.split_once(": ") else { return Message::from_stored(text) };
    match (label, label.strip_prefix("line ").and_then(|it| it.parse::<u64>().ok())) {
        (_, Some(line)) => message!("line {line}: {}", coded(rest)),
        ("warning", _) => message!("warning: {}", coded(rest)),
        ("not linked", _) => message!("not linked: {}", coded(rest)),
        ("columns", _) => match rest.split_once("; ignored: ") {
            Some((used, ignored)) => message!("columns: {used}; ignored: {ignored}"),
            None => message!("columns: {rest}"),
        },
        _ => Message::from_stored(text),
    }
}

/// Sends all rows once.
async fn send(options: &cli::Crosswalk, export: &Export, dry_run: bool) -> anyhow::Result<Report> {
    let (total, mut sent) = (export.rows.len(), 0);
    let bar = progress_bar(total, "{msg:<12} {bar:32} {human_pos}/{human_len} rows  {eta}");
    bar.set_message(if dry_run { "checking" } else { "applying" });
    let mut report = export.refused.clone();
    for part in export.rows.parts() {
        let lines = export.evidence.complete_all(part.rows(), &mut report);
        let request = CrosswalkCall { lines, remove: options.remove, dry_run, ..CrosswalkCall::default() };
        let done = call(&options.dir, api::identity::load_crosswalk(request)).await;
        report.add(match done {
            Ok(done) => done,
            Err(error) if sent == 0 || dry_run => return Err(error),
            Err(error) => {
                bar.finish_and_clear();
                print_findings(&mut report);
                return Err(error.context(message!("stopped after {sent} of {total} rows; run the command again")));
            }
        });
        sent += part.len();
        bar.set_position(sent as u64);
    }
    Ok(report)
}

/// A bar that is drawn only on a terminal, and cleared when dropped.
fn progress_bar(length: usize, template: &str) -> ProgressBar {
    let style = ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar());
    ProgressBar::new(length as u64).with_style(style).with_finish(ProgressFinish::AndClear)
}

/// Decides the exit code.
fn verdict(options: &cli::Crosswalk, report: &Report) -> anyhow::Result<()> {
    let (file, faults, damaged) = (options.file.display(), report.faults(), report.damaged_by_excel());
    ensure!(report.totals.rows > 0, message!("{file} has no usable row: it has a header but no data; export it again"));
    ensure!(
        !options.strict || faults == 0,
        message!(
            "{faults} rows of {file} are refused or contradicted; correct them, or omit --strict to apply the others"
        )
    );
    if options.remove {
        ensure!(report.totals.removed > 0, message!("no row of {file} was removed; see the causes above"));
        return Ok(());
    }
    ensure!(
        damaged == 0,
        message!(
            "Excel has destroyed digits in {damaged} rows of {file}; export it again with those columns formatted as text"
        )
    );
    ensure!(report.totals.usable > 0, message!("{file} has no usable row; correct the rows listed above"));
    Ok(())
}
