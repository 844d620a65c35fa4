//! `tessera crosswalk`.

use tessera_site::features::audit::{Action, Concerning};
use tessera_site::features::identity::{Contradiction, CrosswalkReport, LoadCrosswalk, RowWarning};

use super::{Operations, joined};
use crate::control::wire::{CrosswalkCall, CrosswalkDone};

/// Texts or rows, each with its line number.
type Lines<T> = Vec<(u64, T)>;

/// The records of a CSV text after an optional header, and the lines that cannot be read.
fn csv_records(text: &str) -> (Lines<Vec<String>>, Lines<String>) {
    // The reader would count the lines of other line ends wrong.
    let text = text.replace("\r\n", "\n");
    let mut reader =
        csv::ReaderBuilder::new().has_headers(false).flexible(true).comment(Some(b'#')).from_reader(text.as_bytes());
    let (mut records, mut unreadable) = (Vec::new(), Vec::new());
    for (number, record) in reader.records().enumerate() {
        let position = record.as_ref().map_or_else(csv::Error::position, csv::StringRecord::position);
        let line = position.map_or(0, csv::Position::line);
        match record {
            Ok(record) if number == 0 && record.get(0).is_some_and(|field| field.eq_ignore_ascii_case("issuer")) => {}
            Ok(record) => records.push((line, record.iter().map(str::to_owned).collect())),
            Err(error) => unreadable.push((line, error.to_string())),
        }
    }
    (records, unreadable)
}

fn contradiction_text(contradiction: &Contradiction) -> String {
    match contradiction {
        Contradiction::OwnNumber(fields) => {
            format!("the row contradicts its own ID number in {}", joined(fields, " and "))
        }
        Contradiction::Images { fields, study, more } => {
            let more = if *more > 0 { format!(" and {more} more") } else { String::new() };
            let fields = joined(fields, " and ");
            format!("the row contradicts the images in {fields} (study {study}{more}), which are not linked")
        }
    }
}

fn worded<T>(lines: &Lines<T>, text: impl Fn(&T) -> String) -> Lines<String> {
    let mut worded: Lines<String> = lines.iter().map(|(line, item)| (*line, text(item))).collect();
    worded.sort();
    worded
}

impl Operations {
    pub async fn load_crosswalk(&self, call: CrosswalkCall) -> anyhow::Result<CrosswalkDone> {
        let CrosswalkCall { csv, lines, remove, dry_run } = call;
        let (mut rows, unreadable) = tokio::task::spawn_blocking(move || csv_records(&csv)).await?;
        rows.extend(lines.into_iter().map(|line| (line.line, line.fields.into())));
        let count = (rows.len() + unreadable.len()) as u64;
        let report = self.site.identity.crosswalk.load(&self.caller(""), LoadCrosswalk { rows, remove, dry_run }).await;
        let mut done =
            CrosswalkDone { rows: count, ..self.crosswalk_done(&report.map_err(|error| self.failed(error))?) };
        done.refused.extend(unreadable);
        done.refused.sort();
        if !dry_run && done.new + done.removed > 0 {
            let detail = format!("{} rows added, {} removed", done.new, done.removed);
            self.record("", Action::CrosswalkChanged, Concerning::Nobody, detail).await;
        }
        Ok(done)
    }

    /// Everything but the number of rows.
    pub(super) fn crosswalk_done(&self, report: &CrosswalkReport) -> CrosswalkDone {
        CrosswalkDone {
            rows: 0,
            new: report.new,
            usable: report.usable,
            without_studies: report.without_studies,
            refused: worded(&report.refused, |error| self.describe(error)),
            contradicted: worded(&report.contradicted, contradiction_text),
            doubtful: worded(&report.warnings, |warning| self.row_warning_text(warning)),
            linked_patients: report.linked_patients,
            removed: report.removed,
        }
    }

    fn row_warning_text(&self, warning: &RowWarning) -> String {
        match warning {
            RowWarning::LostZeros { written, known } => format!(
                "patient ID {written} is unknown here, but {known} is known. If a spreadsheet removed leading zeros, \
                 export the column as text"
            ),
            RowWarning::UnknownIssuer { written, own } => {
                format!("the issuer {written} is not this site's ({own}), and no study here has it")
            }
            RowWarning::OtherIssuer { written, known } => format!(
                "this patient ID is unknown under the issuer {written}, but known under {known}. If the file's patient \
                 IDs are that issuer's, use --issuer {known}"
            ),
            RowWarning::LinksDeferred(error) => {
                format!("the rows are stored; their links will be updated later: {}", self.describe(error))
            }
        }
    }
}
