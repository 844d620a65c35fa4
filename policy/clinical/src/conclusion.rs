//! Finds the conclusion in a report's text. It is quoted whole or not at all, because a part could mislead.

use crate::layout::{BAR, with_bars};

/// A longer conclusion is not quoted.
pub const CHARS_MAX: usize = 1_000;

const CONCLUSIONS: &str = "诊断意见|诊断结论|诊断印象|诊断提示|诊断结果|影像诊断|影像学诊断|影像结论|检查结论|检查提示|\
                           超声提示|超声诊断|ct诊断|mr诊断|mri诊断|x线诊断|印象|结论|意见|\
                           impression|impressions|conclusion|conclusions";
/// These headings are quoted, because what follows may overrule the rest.
const ADDENDA: &str = "补充诊断|补充报告|补充意见|addendum";
/// A sentence is left out only if it has no other clause than these.
const DISCLAIMERS: &str =
    "仅供临床参考|仅供临床医师参考|仅供临床医生参考|仅供参考|不作证明|不作为诊断证明|不作为法律依据|签字有效";
const OTHER_HEADINGS: &str = "影像所见|检查所见|超声所见|所见|影像表现|影像学表现|影像描述|检查方法|临床诊断|病史|备注|\
                              报告医师|报告医生|审核医师|审核医生|报告日期|报告时间|findings|finding|technique|history";

/// The labels of an HL7 message's observation of the patient's age, and the characters of its value and unit.
const AGE_LABELS: &str = "年龄|患者年龄|病人年龄|age|patientage|age-reported";
const AGE_CHARS: &str = "0123456789.<岁周年个月天日小时分钟新生儿 adhikmnorswy";

/// Leaves out an age that a message's report has as a paragraph of two lines. Its label does not end the conclusion,
/// because the next observation may have no label, and a conclusion on bone age states the age itself.
fn without_age(report: &str) -> String {
    let is_label = |line: &str| after_heading(line.trim(), AGE_LABELS) == Some("");
    let is_value = |line: &str| line.trim().to_lowercase().chars().all(|letter| AGE_CHARS.contains(letter));
    let mut kept: Vec<&str> = Vec::new();
    for line in report.split_inclusive('\n') {
        kept.push(line);
        if let &[.., blank, label, value] = kept.as_slice()
            && blank.trim().is_empty()
            && is_label(label)
            && is_value(value)
        {
            kept.truncate(kept.len() - 3);
        }
    }
    kept.concat()
}

/// What follows the heading, if the sentence starts with one of these.
fn after_heading<'a>(sentence: &'a str, headings: &str) -> Option<&'a str> {
    let (head, rest) = sentence.split_once([':', '：', '】', ']']).unwrap_or((sentence, ""));
    let head = head.replace(|it: char| it.is_whitespace() || matches!(it, '【' | '['), "").to_lowercase();
    headings.split('|').any(|it| it == head).then(|| rest.trim_start_matches([':', '：']))
}

fn is_disclaimer(sentence: &str) -> bool {
    let bare = sentence.trim_start().trim_start_matches("注：").trim_matches(|it: char| !it.is_alphanumeric());
    let rest = bare.strip_prefix("本报告").or_else(|| bare.strip_prefix("此报告"));
    rest.is_some_and(|rest| rest.split([',', '，']).all(|clause| DISCLAIMERS.split('|').any(|it| it == clause.trim())))
}

/// The conclusion with its lines and tables, and any advice that follows it.
/// A report of one line without headings is its own.
pub fn conclusion(report: &str) -> Option<String> {
    let (mut found, mut is_inside) = (String::new(), !report.trim().contains([':', '：', '\n']));
    let report = without_age(report);
    let report = with_bars(&report);
    let lines = report.split_inclusive('\n');
    let sentences = lines.flat_map(|line| line.split_inclusive(if line.starts_with(BAR) { '\n' } else { '。' }));
    for sentence in sentences.filter(|it| !is_disclaimer(it)) {
        if sentence.starts_with(BAR) {
            // A row is quoted whole, or its cells would shift.
            is_inside |=
                [CONCLUSIONS, ADDENDA].iter().any(|it| after_heading(&sentence.replace(BAR, ""), it).is_some());
            found.extend(is_inside.then_some(sentence));
            continue;
        }
        let start =
            after_heading(sentence, CONCLUSIONS).or_else(|| after_heading(sentence, ADDENDA).and(Some(sentence)));
        is_inside = start.is_some() || (is_inside && after_heading(sentence, OTHER_HEADINGS).is_none());
        if is_inside {
            found.push_str(start.unwrap_or(sentence));
        }
    }
    let length = Vec::from_iter(found.split_whitespace()).join(" ").chars().count();
    let lines = Vec::from_iter(found.lines().map(str::trim).filter(|it| !it.is_empty()));
    (1..=CHARS_MAX).contains(&length).then(|| lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_conclusion_is_quoted_whole_or_not_at_all() {
        let long = format!("结论：{}", "长".repeat(CHARS_MAX + 1));
        for (report, expected) in [
            ("双肺未见明显异常。\n", Some("双肺未见明显异常。")),
            ("影像所见:\n结节影。\n\n诊断意见:\n1. 结节。\n2. 肺气肿。\n报告医师：王", Some("1. 结节。\n2. 肺气肿。")),
            ("影像所见\n  结节影。\n\n诊断意见\n  结节。\n备注: 王", Some("结节。")),
            ("【所见】结节影。【印 象】结节。建议：随访。", Some("结节。建议：随访。")),
            (
                "IMPRESSION: No bleed.\nFindings: Normal.\nAddendum: Small bleed.",
                Some("No bleed.\nAddendum: Small bleed."),
            ),
            ("补充报告：肋骨骨折。\n本报告仅供临床参考，不作证明。", Some("补充报告：肋骨骨折。")),
            ("结论：结节。本报告仅供参考，建议复查。", Some("结节。本报告仅供参考，建议复查。")),
            ("临床诊断：肺癌？\n影像所见：结节影。", None),
            ("结节影。\n肺气肿。", None),
            ("结论：\n左侧\t右侧\n\t结石\n报告医师：王", Some("│ 左侧 │ 右侧 │\n│      │ 结石 │")),
            ("结论：\t左\t右\n结石\t\t有", Some("│ 结论： │ 左 │ 右 │\n│ 结石   │    │ 有 │")),
            ("项目\t左\t右\n结石\t\t有\n结论：\t右肾结石。", Some("右肾结石。")),
            ("诊断意见:\n未见异常。\n\n年龄:\n5", Some("未见异常。")),
            ("诊断意见:\n1. 肺炎。\n\nAge:\n3 d\n2. 气胸。", Some("1. 肺炎。\n2. 气胸。")),
            ("诊断意见:\n年龄：5岁\n骨龄：7岁", Some("年龄：5岁\n骨龄：7岁")),
            ("诊断意见:\n骨龄7岁。\n\n年龄:\n5岁，骨龄提前", Some("骨龄7岁。\n年龄:\n5岁，骨龄提前")),
            ("", None),
            (long.as_str(), None),
        ] {
            assert_eq!(conclusion(report).as_deref(), expected, "{report}");
        }
    }
}
