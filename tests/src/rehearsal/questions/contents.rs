//! A study's pixels and report texts, as a doctor at another hospital reads them.

use std::process::Command;

use serde_json::{Value, json};

use super::access::{is_open_elsewhere, other_site};
use super::{Answer, Question};
use crate::rehearsal::driver::Driver;
use crate::rehearsal::journal::Kind;
use crate::rehearsal::truth::{Doctor, Exam, Person, REPORT_SECTIONS, Study, Truth};
use crate::rehearsal::wire::dicom;
use crate::rehearsal::{Attempt, list, text};

/// The pixels and the reports of a study that [`super::fetch`] has opened, and nothing for a refused one.
pub fn contents(truth: &Truth, study: &Study) -> Vec<Question> {
    let exam = study.exam;
    if !is_open_elsewhere(truth, exam) {
        return Vec::new();
    }
    let doctor = Doctor::first(other_site(exam));
    vec![pixels(exam, exam.person, doctor), reports(study, doctor)]
}

/// The doctor has an encounter with `patient`, who is not the study's own during a wrong merge.
pub fn pixels(study: Exam, patient: Person, doctor: Doctor) -> Question {
    let own = pixels_of(study.number);
    let expected = vec![own.clone()];
    let path = format!("{}?purpose=treatment&patient={}", dicom::frame_path(&study), patient.identifier(doctor.site));
    let ask = move |driver: &Driver| {
        let frame = driver.user(doctor).retrieve(&path)?;
        let shown = dicom::examination_in(&frame).map_or("damaged pixels".to_owned(), pixels_of);
        let mut answer = Answer::default();
        if shown == own {
            answer.facts.push(shown);
        } else {
            answer.foreign.push(shown);
        }
        Ok(answer)
    };
    Question::asking(Kind::Pixels, format!("pixels of {} at {}", study.uid(), doctor.site), expected, Box::new(ask))
}

pub(super) fn pixels_of(examination: usize) -> String {
    format!("the pixels of examination {examination}")
}

/// One fact for each report, with its format and its sentences.
pub fn reports(study: &Study, doctor: Doctor) -> Question {
    let exam = study.exam;
    let own = exam.report();
    let expected = study.report_formats().map(|format| format!("{format}: {}", own.concat())).collect();
    let query = json!({"study": exam.uid(), "patient": exam.person.identifier(doctor.site)});
    let ask = move |driver: &Driver| {
        let mut answer = Answer::default();
        for report in list(&driver.user(doctor).post("/reports/search", &query)?) {
            let found = sentences(&read(report)?);
            let fact = format!("{}: {}", text(&report["format"]), found.concat());
            if found.iter().all(|sentence| own.contains(sentence)) {
                answer.facts.push(fact);
            } else {
                answer.foreign.push(fact);
            }
        }
        Ok(answer)
    };
    Question::asking(Kind::Report, format!("reports of {} at {}", exam.uid(), doctor.site), expected, Box::new(ask))
}

/// The text of a report, or that of its PDF.
fn read(report: &Value) -> Attempt<String> {
    let Some(base64) = report["pdf"].as_str() else {
        return Ok(text(&report["text"]));
    };
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(file.path(), base64).expect("our own file");
    let mut command = Command::new("sh");
    command.args(["-c", r#"base64 -d "$0" | pdftotext -raw - -"#]).arg(file.path());
    let outcome = crate::run(command);
    match outcome.code {
        Some(0) => Ok(outcome.stdout),
        _ => Err(format!("cannot read the report's PDF: {}", outcome.stderr)),
    }
}

/// The sentences that doctors wrote, of whichever study, without the headings and signatures that a node adds.
pub(super) fn sentences(document: &str) -> Vec<String> {
    let unspaced: String = document.split_whitespace().collect();
    let written = |part: &str| {
        let start = REPORT_SECTIONS.iter().filter_map(|section| part.find(section)).min()?;
        Some(part[start..].to_owned())
    };
    unspaced.split_inclusive('。').filter_map(written).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_document_s_sentences_are_found_among_its_headings() {
        for (document, expected) in [
            (
                "所见\n演练所见：第 7\n号。\n印象\n演练结论：第8号。\n医师",
                &["演练所见：第7号。", "演练结论：第8号。"][..],
            ),
            ("演练病史。演练所见：第7", &["演练所见：第7"]),
            ("仅供参考。", &[]),
        ] {
            assert_eq!(sentences(document), expected, "{document}");
        }
    }
}
