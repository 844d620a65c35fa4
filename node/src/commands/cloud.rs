//! `tessera cloud`.

use std::ops::ControlFlow;
use std::path::Path;

use anyhow::{Context, bail};
use tessera_api::cloud::{self as api, Cloud, CloudAssignment, CloudPreview, CloudRow, CloudStudies, CloudTable};
use tessera_base::say::{say, tell};
use tessera_site::message;
use tessera_table::{CellKind, Options, Row, Table};

use super::{call, json};
use crate::cli::{self, Dir};

/// In the order of a row's cells.
const COLUMNS: [[&str; 2]; 6] = [
    ["institution", "机构名称"],
    ["stated_issuer", "影像中的分配机构"],
    ["accession_prefix", "检查号前缀"],
    ["uid_root", "UID前缀"],
    ["site", "站点ID"],
    ["issuer", "分配机构"],
];
const SITE: usize = 4;
const IGNORED: [&str; 3] = ["note", "备注", "序号"];
/// More than the node takes, so that it refuses a table that was cut here.
const LINES_MAX: usize = 1_100;

pub async fn run(command: cli::Cloud) -> anyhow::Result<()> {
    match command {
        cli::Cloud::List(options) => {
            let all = call(&options.dir, api::list_clouds()).await?;
            if options.json {
                return json(&all);
            }
            if all.is_empty() {
                tell!("no cloud is configured; add a `[[cloud]]` section and restart the node");
            }
            all.iter().for_each(print);
        }
        cli::Cloud::Table { dir, cloud, file, apply } => import(&dir, cloud, &file, apply).await?,
        cli::Cloud::Waiting { options, cloud, after } => {
            let page = call(&options.dir, api::waiting_cloud_studies(cloud, after)).await?;
            if options.json {
                return json(&page);
            }
            print_waiting(&page);
        }
        cli::Cloud::Assign { dir, cloud, study, to, issuer } => {
            call(&dir, api::assign_cloud_study(cloud, CloudAssignment::new(study, to, issuer))).await?;
            tell!("the study is assigned");
        }
    }
    Ok(())
}

async fn import(dir: &Dir, cloud: String, file: &Path, apply: bool) -> anyhow::Result<()> {
    let (lines, rows) = read(Table::open(file, &Options::default()).with_context(|| file.display().to_string())?)?;
    let known = call(dir, api::list_clouds()).await?.into_iter().find(|it| it.name == cloud);
    let (version, old) = known.map(|it| (it.version, it.rows)).unwrap_or_default();
    let mut table = CloudTable::new(rows, version);
    table.lines = lines;
    let CloudPreview { assigned, waiting, left_out, withdrawn, truncated, .. } =
        call(dir, api::preview_cloud_table(cloud.clone(), table.clone())).await?;
    for (sign, these, others) in [('-', &old, &table.rows), ('+', &table.rows, &old)] {
        these.iter().filter(|it| !others.contains(it)).for_each(|it| say!("{sign} {}", it.cells().join(",")));
    }
    assigned.iter().for_each(|(site, count)| tell!("{site} gets {count} studies"));
    tell!(
        "{waiting} studies wait for a person, {left_out} are left out, and {withdrawn} are withdrawn from their present site"
    );
    if truncated {
        tell!("the cloud has more studies than were counted");
    }
    if apply {
        call(dir, api::set_cloud_table(cloud, table)).await?;
        tell!("the table is in force");
    } else {
        tell!("the table is not saved; if this is right, repeat the command with `--apply`");
    }
    Ok(())
}

/// Returns the line numbers and the rows.
///
/// A misspelt header is refused, because a row without that condition would match other hospitals' studies.
fn read(mut table: Table) -> anyhow::Result<(Vec<u64>, Vec<CloudRow>)> {
    let is_called = |names: &[&str], text: &str| names.iter().any(|it| it.eq_ignore_ascii_case(&text.replace(' ', "")));
    let mut lines = Vec::<Row>::new();
    table.read(|row| {
        // Titles may precede the header.
        if !lines.is_empty() || row.filled().any(|it| is_called(&COLUMNS[SITE], it)) {
            lines.push(row.clone());
        }
        if lines.len() < LINES_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    let Some((header, rows)) = lines.split_first() else { bail!(message!("the table needs a column called `site`")) };
    let columns = COLUMNS.map(|names| (0..header.width()).find(|at| is_called(&names, header.text(*at))));
    for row in &lines {
        for (at, cell) in row.cells.iter().enumerate().filter(|(_, it)| !it.text.is_empty()) {
            let is_readable = columns.contains(&Some(at)) && cell.kind == CellKind::Exact && !row.has_unclosed_quote;
            if !is_readable && !is_called(&IGNORED, header.text(at)) {
                bail!(message!(
                    "line {}: \"{}\" is in an unknown or repeated column, or is not plain text",
                    row.line,
                    cell.text
                ));
            }
        }
    }
    Ok(rows.iter().map(|row| (row.line, CloudRow::new(columns.map(|at| at.map_or("", |at| row.text(at)))))).unzip())
}

fn print(Cloud { name, rows, waiting, due, left_out, .. }: &Cloud) {
    tell!("{name}: {waiting} studies wait for a person, {due} are about to be indexed, {left_out} are left out");
    say!("{}", COLUMNS.map(|it| it[0]).join(","));
    rows.iter().for_each(|it| say!("{}", it.cells().join(",")));
}

fn print_waiting(page: &CloudStudies) {
    for it in &page.items {
        let sources =
            Vec::from_iter(it.sources.iter().map(|it| format!("{},{},{}", it.institution, it.issuer, it.accession)));
        let study = format!("{}  {}  {}", it.study, it.date.as_deref().unwrap_or("-"), sources.join("; "));
        match it.reason.as_str() {
            "unmatched" => tell!("{study}  matches no row"),
            "ambiguous" => tell!("{study}  matches rows that disagree"),
            _ => tell!("{study}  is withdrawn, but in use at its former site"),
        }
    }
    page.next.iter().for_each(|next| tell!("more studies wait: add `--after {next}`"));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_is_read_by_its_headers_and_none_is_skipped_by_mistake() {
        for (text, expected) in [
            ("\u{feff}对照表,,\n序号,站点 ID,机构名称\n1,county-a,甲医院\n", "3 甲医院,,,,county-a,"),
            ("site,instituton\ncounty-a,A\n", "unknown or repeated column"),
            ("site,accession_prefix\ncounty-a,#N/A\n", "line 2"),
            ("institution,issuer\nA,B\n", "needs a column"),
        ] {
            let table = Table::from_bytes(text.into(), &Options::default()).expect(text);
            let outcome = read(table).map_or_else(
                |error| error.to_string(),
                |(lines, rows)| format!("{} {}", lines[0], rows[0].cells().join(",")),
            );
            assert!(outcome.contains(expected), "{text}: {outcome}");
        }
    }
}
