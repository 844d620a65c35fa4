//! Loads crosswalk rows for `tessera crosswalk` and for uploads.

use tessera_api::Result;
use tessera_api::identity::{CrosswalkApi, CrosswalkCall, CrosswalkDone};
use tessera_base::internal::spawn_blocking;
use tessera_policy::{CrosswalkRowError, Defect};
use tessera_site::features::identity::{Contradiction, CrosswalkReport, IdentityError, LoadCrosswalk, RowWarning};
use tessera_site::{InputError, SiteError};
use tessera_table::crosswalk::upload::Rows;
use tessera_table::crosswalk::{Cause, Class, Report};

use super::{Operations, joined};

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

fn contradiction_cause(contradiction: &Contradiction) -> Cause {
    match contradiction {
        Contradiction::OwnNumber(fields) => {
            let text = format!("the row contradicts its own ID number in {}", joined(fields, " and "));
            Cause::new("crosswalk.contradicts_number", text).in_columns(fields)
        }
        Contradiction::Images { fields, study, more } => {
            let more = if *more > 0 { format!(" and {more} more") } else { String::new() };
            let names = joined(fields, " and ");
            let text = format!("the row contradicts the images in {names} (study {study}{more}), which are not linked");
            Cause::new("crosswalk.contradicts_images", text).in_columns(fields).with_value(study)
        }
    }
}

/// The site's code, or a finer one where the remedies differ.
fn refusal_code(error: &SiteError) -> &'static str {
    match error {
        SiteError::Identity(IdentityError::RowDefective(defect)) => match defect {
            Defect::Placeholder => "crosswalk.placeholder",
            Defect::Rounded => "crosswalk.rounded",
            Defect::ScientificNotation => "crosswalk.scientific_notation",
            Defect::Malformed(..) => "crosswalk.malformed_number",
            _ => error.code(),
        },
        SiteError::Input(InputError::InvalidRow(CrosswalkRowError::Placeholder)) => "crosswalk.placeholder_patient_id",
        _ => error.code(),
    }
}

fn counts(report: &CrosswalkReport) -> CrosswalkDone {
    let CrosswalkReport { new, usable, without_studies, linked_patients, removed, .. } = *report;
    CrosswalkDone { new, usable, without_studies, linked_patients, removed, ..CrosswalkDone::default() }
}

fn worded<T>(lines: &Lines<T>, text: impl Fn(&T) -> String) -> Lines<String> {
    let mut worded: Lines<String> = lines.iter().map(|(line, item)| (*line, text(item))).collect();
    worded.sort();
    worded
}

impl CrosswalkApi for Operations {
    async fn load_crosswalk(&self, call: CrosswalkCall) -> Result<CrosswalkDone> {
        let CrosswalkCall { csv, lines, remove, dry_run } = call;
        let (mut rows, unreadable) = spawn_blocking(move || csv_records(&csv)).await?;
        rows.extend(lines.into_iter().map(|line| (line.line, line.fields.into())));
        let count = (rows.len() + unreadable.len()) as u64;
        let report = self.site.identity.crosswalk.load(&self.caller(), LoadCrosswalk { rows, remove, dry_run }).await;
        let mut done =
            CrosswalkDone { rows: count, ..self.crosswalk_done(&report.map_err(|error| self.failed(error))?) };
        done.refused.extend(unreadable);
        done.refused.sort();
        Ok(done)
    }
}

impl Operations {
    /// Applies an uploaded file part by part. Unless it is a dry run, each part is audited.
    pub async fn upload_crosswalk(&self, rows: Rows, remove: bool, dry_run: bool) -> Result<Report> {
        let Rows { parts, refused: mut report, .. } = rows;
        for part in parts {
            let count = part.len() as u64;
            let rows = part.into_iter().map(|line| (line.line, line.fields.into())).collect();
            let loaded =
                self.site.identity.crosswalk.upload(&self.caller(), LoadCrosswalk { rows, remove, dry_run }).await;
            self.add_part(&mut report, count, &loaded.map_err(|error| self.failed(error))?);
        }
        Ok(report)
    }

    fn add_part(&self, report: &mut Report, rows: u64, part: &CrosswalkReport) {
        report.totals.add(&CrosswalkDone { rows, ..counts(part) });
        for (line, error) in &part.refused {
            report.record(*line, Class::Refused, Cause::new(refusal_code(error), self.describe(error)));
        }
        for (line, contradiction) in &part.contradicted {
            report.record(*line, Class::Contradicted, contradiction_cause(contradiction));
        }
        for (line, warning) in &part.warnings {
            report.record(*line, Class::Warning, self.warning_cause(warning));
        }
    }

    /// Everything but the number of rows.
    pub(super) fn crosswalk_done(&self, report: &CrosswalkReport) -> CrosswalkDone {
        CrosswalkDone {
            refused: worded(&report.refused, |error| self.describe(error).into()),
            contradicted: worded(&report.contradicted, |contradiction| contradiction_cause(contradiction).text),
            doubtful: worded(&report.warnings, |warning| self.warning_cause(warning).text),
            ..counts(report)
        }
    }

    fn warning_cause(&self, warning: &RowWarning) -> Cause {
        match warning {
            RowWarning::LostZeros { written, known } => {
                let text = format!(
                    "patient ID {written} is unknown here, but {known} is known. If a spreadsheet removed leading \
                     zeros, export the column as text"
                );
                Cause::new("crosswalk.lost_zeros", text).with_value(known)
            }
            RowWarning::UnknownIssuer { written, own } => {
                let text = format!("the issuer {written} is not this site's ({own}), and no study here has it");
                Cause::new("crosswalk.unknown_issuer", text).with_value(written)
            }
            RowWarning::OtherIssuer { written, known } => {
                let text = format!(
                    "this patient ID is unknown under the issuer {written}, but known under {known}. If the file's \
                     patient IDs are that issuer's, use --issuer {known}"
                );
                Cause::new("crosswalk.other_issuer", text).with_value(known)
            }
            RowWarning::UnsharedDocument => {
                let text = "only one of these two patient IDs has a document; load it for both, or it finds only that ID's studies";
                Cause::new("crosswalk.unshared_document", text)
            }
            RowWarning::UndoesMerge => {
                let text = "removing this row undoes a merge; `tessera merge list` shows the result";
                Cause::new("crosswalk.undoes_merge", text)
            }
            RowWarning::LinksDeferred(error) => {
                let text = format!("the rows are stored; their links will be updated later: {}", self.describe(error));
                Cause::new("crosswalk.links_deferred", text)
            }
        }
    }
}
