//! Prepares a message's reports: makes PDF files of their pictures, and tells those with the same numbers apart.

use tessera_dicom::report::{Content, Document, Pictures};
use tessera_hl7::{Condition, Event, Fault, Reading, Report, ReportContent};
use tessera_policy::internal::{is_placeholder_name, unescape_line_breaks};

/// The heading of a text's last section, which names the auditor. A stored report has a field only for its author.
pub const AUDITOR: &str = "审核医师";

/// A text without its auditor's section, and that name.
pub fn split_auditor(text: &str) -> (&str, Option<&str>) {
    match text.rsplit_once(&format!("\n\n{AUDITOR}:\n")) {
        Some((body, name)) if !name.contains('\n') => (body, Some(name)),
        _ => (text, None),
    }
}

/// The `order` of a report's message in the site's feed.
pub fn order_of(report: &Report) -> [String; 4] {
    let procedure = format!("{}\n{}", report.procedure, report.step.join("\n")).trim_end().to_owned();
    [report.accession.clone(), report.filler_number.clone(), report.placer_number.clone(), procedure]
}

fn convert(report: &mut Report, pictures: &mut Pictures, warnings: &mut Vec<Fault>) -> Result<(), Fault> {
    let mut pages = Vec::new();
    for content in std::mem::take(&mut report.contents) {
        match content {
            ReportContent::Picture(file) => pages.push(file),
            other => report.contents.push(other),
        }
    }
    if !pages.is_empty() {
        match pictures.pdf(&pages) {
            Ok(file) => report.contents.push(ReportContent::Pdf(file)),
            Err(why) if report.contents.is_empty() => return Err(Fault::new(Condition::DataType, "OBX-5", why)),
            Err(why) => warnings.push(Fault::warning("OBX-5", format!("the pictures were left out: {why}"))),
        }
    }
    Ok(())
}

/// Splits a report's text before each heading.
fn sections(text: &str) -> Vec<&str> {
    let mut starts = vec![0];
    let paragraphs = text.match_indices('\n').map(|(at, _)| at + 1).filter(|at| text[..*at].ends_with("\n\n"));
    starts.extend(paragraphs.filter(|at| heading(&text[*at..]).ends_with(':')));
    starts.push(text.len());
    starts.windows(2).map(|it| text[it[0]..it[1]].trim_end()).collect()
}

pub fn has_sections(report: &Report) -> bool {
    matches!(report.contents.first(), Some(ReportContent::Text(text)) if sections(text).len() > 1)
}

fn heading(section: &str) -> &str {
    section.lines().next().unwrap_or_default()
}

/// Fills in a correction's unchanged sections. `None` unless the earlier text has the same headings.
pub fn completed(correction: &str, earlier: &str) -> Option<String> {
    let (new, old) = (sections(correction), sections(earlier));
    if !new.iter().copied().map(heading).eq(old.iter().copied().map(heading)) {
        return None;
    }
    let is_omitted = |section: &str| {
        section.split_once(":\n").is_some_and(|(label, rest)| !label.contains('\n') && rest == Report::UNCHANGED)
    };
    let all = new.into_iter().zip(old).map(|(new, old)| if is_omitted(new) { old } else { new });
    Some(Vec::from_iter(all).join("\n\n")).filter(|it| !it.contains(Report::UNCHANGED))
}

/// Takes the text and author of a filed report that differs only by escaped line breaks, by a placeholder for its
/// author, or by having the auditor as its author. Releases up to 0.4 filed reports in these forms.
pub fn adopt_filed_form(text: &mut String, author: &mut String, filed: &[Document]) {
    for document in filed {
        let Content::Text(earlier) = &document.content else { continue };
        let unescaped = unescape_line_breaks(earlier);
        let is_filed = |sent: &str| {
            let is_respelled =
                unescaped != earlier.as_str() && unescaped.split_whitespace().eq(sent.split_whitespace());
            is_respelled || earlier == sent
        };
        let (body, auditor) = split_auditor(text);
        let last_name = document.author.trim_end_matches('、').rsplit('、').next().unwrap_or_default();
        let is_by_auditor = auditor.is_some_and(|name| name.trim() == last_name.trim());
        if is_filed(text.as_str()) || (is_by_auditor && is_filed(body)) {
            // The same text under the same auditor is the same report, whoever is named as its author.
            if auditor.is_some() || (author.is_empty() && is_placeholder_name(&document.author)) {
                author.clone_from(&document.author);
            }
            text.clone_from(earlier);
            return;
        }
    }
}

/// Leaves no picture. It may take seconds.
pub fn prepared(mut reading: Reading) -> Result<Reading, Fault> {
    if let Event::Reports(_, reports) = &mut reading.event {
        let (orders, mut pictures) = (Vec::from_iter(reports.iter().map(order_of)), Pictures::default());
        for (at, report) in reports.iter_mut().enumerate() {
            convert(report, &mut pictures, &mut reading.warnings)?;
            let alike = |among: &[[String; 4]]| among.iter().filter(|it| **it == orders[at]).count();
            // Only their place in the message tells these apart, so it counts as a further ID.
            if alike(&orders) > 1 {
                report.step[2] += &format!("\n{}", alike(&orders[..at]));
            }
        }
    }
    Ok(reading)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_resent_report_takes_the_form_in_which_it_was_filed() {
        let sent = "结节\n积液";
        for (filed, expected) in [
            (["结节<br>积液", "张三"], ["结节<br>积液", ""]),
            ([r"结节 \r\n积液\r\n", ""], [r"结节 \r\n积液\r\n", ""]),
            ([sent, "null"], [sent, "null"]),
            (["结节 积液", "null"], [sent, ""]),
            (["结节<br>无积液", "null"], [sent, ""]),
        ] {
            let content = Content::Text(filed[0].to_owned());
            let document = Document { title: String::new(), author: filed[1].to_owned(), time: String::new(), content };
            let mut text = sent.to_owned();
            let mut author = String::new();
            adopt_filed_form(&mut text, &mut author, &[document]);
            assert_eq!([text, author], expected, "{filed:?}");
        }
    }

    #[test]
    fn a_resent_report_is_the_one_that_was_filed_under_its_auditor() {
        let sent = "结节\n\n审核医师:\n李四";
        for (filed, expected) in [
            (["结节", "李四"], ["结节", "李四"]),
            (["结节", "张三、李四"], ["结节", "张三、李四"]),
            (["结节", "张三、 李四"], ["结节", "张三、 李四"]),
            (["结节", "张三、李四、"], ["结节", "张三、李四、"]),
            (["结节", "王五"], [sent, "张三"]),
            (["积液", "李四"], [sent, "张三"]),
        ] {
            let content = Content::Text(filed[0].to_owned());
            let document = Document { title: String::new(), author: filed[1].to_owned(), time: String::new(), content };
            let mut text = sent.to_owned();
            let mut author = "张三".to_owned();
            adopt_filed_form(&mut text, &mut author, &[document]);
            assert_eq!([text, author], expected, "{filed:?}");
        }
    }

    #[test]
    fn a_correction_keeps_the_unchanged_sections() {
        let correction = format!("所见:\n{}\n\n诊断:\n肺炎", Report::UNCHANGED);
        for (earlier, expected) in [
            ("所见:\n结节\n\n积液\n\n诊断:\n肺癌", Some("所见:\n结节\n\n积液\n\n诊断:\n肺炎")),
            ("所见:\n结节\n肺癌", None),
            (correction.as_str(), None),
            ("", None),
        ] {
            assert_eq!(completed(&correction, earlier).as_deref(), expected, "{earlier}");
        }
    }
}
