//! Classifies impressions for the figures: positive or negative, and changed by the audit or not. It matches words.

use std::sync::LazyLock;

use super::assertion::{Status, statuses};
use super::lexicon::{Lexicon, fold, pieces};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Word {
    Normal,
    /// The rest of the clause is no diagnosis.
    Advice,
    /// It counts also before a negation, as in 结节未见增大.
    Lesion,
}

static WORDS: LazyLock<Lexicon<Word>> = LazyLock::new(|| {
    Lexicon::new([
        (Word::Normal, "正常|阴性|清晰|通畅|normal|unremarkable|negative|clear|rads 1|rads1|rads:1|tirads 1|tirads1"),
        (Word::Advice, "请|建议|必要时|随诊|随访|定期|结合临床|如有|recommend|suggest|please"),
        // A remark on the report itself.
        (Word::Advice, "本报告|此报告|该报告|示例报告|仅供|不作为|不作证明|this report"),
        (
            Word::Lesion,
            "结节|肿块|占位|癌|瘤|囊肿|骨折|积液|结石|出血|血肿|梗死|术后|不正常|不清晰|欠清晰|不通畅|欠通畅|\
             炎|结核|气胸|气肿|脂肪肝|钙化|硬化|增多|增粗|增厚|增生|增大|斑块|息肉|\
             nodule|mass|cyst|fracture|effusion",
        ),
    ])
});

/// These describe a normal organ only at a clause's end, unlike in 对称性水肿.
const NORMAL_ENDINGS: &str = "不大|不宽|不厚|不扩张|居中|对称|锐利|光滑|光整|规则|规整|整齐|自然|均匀|完整|连续|良好|\
    尚可|如常|清楚|在位|曲度存在";

fn ends_as_normal(clause: &str) -> bool {
    let before = NORMAL_ENDINGS.split('|').find_map(|word| clause.trim_end().strip_suffix(word));
    before.is_some_and(|it| !it.contains(['不', '欠', '失', '变', '灶']) && !it.contains("较前"))
}

/// Whether an impression states or suspects anything abnormal, old findings included.
pub fn is_positive(impression: &str) -> bool {
    let text = fold(impression);
    let statuses = statuses(&text);
    pieces(&text, &[';', '\n', ',']).any(|(at, clause)| states_finding(clause, &statuses[at..at + clause.len()]))
}

/// A folded clause up to its first advice.
pub(super) fn diagnosis_in(clause: &str) -> &str {
    let advice = WORDS.scan(clause).into_iter().find(|(_, word)| *word == Word::Advice);
    advice.map_or(clause, |(range, _)| &clause[..range.start])
}

fn states_finding(clause: &str, statuses: &[Status]) -> bool {
    let clause = diagnosis_in(clause);
    let words = WORDS.scan(clause);
    let has = |wanted: Word| words.iter().any(|it| it.1 == wanted && statuses[it.0.start] != Status::Negated);
    // A single character is an item of a list, as in 心，肺未见异常.
    let last = clause.char_indices().filter(|it| it.1.is_alphabetic()).skip(1).map(|it| it.0).max();
    let is_heading = clause.trim_end().ends_with(':');
    let is_normal = has(Word::Normal) || ends_as_normal(clause);
    has(Word::Lesion) || (!is_heading && !is_normal && last.is_some_and(|at| statuses[at] != Status::Negated))
}

/// Whether two impressions differ only in blanks and separators. A question mark is a doubt, so it counts.
pub fn is_same_impression(one: &str, other: &str) -> bool {
    let bare = |text: &str| fold(&text.replace(['?', '？'], "疑")).replace([' ', '\n', ',', ';', '、'], "");
    bare(one) == bare(other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_impression_is_positive_if_any_clause_states_a_finding() {
        for (impression, expected) in [
            ("", false),
            ("双肺纹理清晰，心影不大。", false),
            ("纵隔居中，胸廓对称，两膈光整，肋膈角锐利。", false),
            ("肺纹理走行自然，胸膜无增厚。", false),
            ("脾不大，回声均匀，胆囊壁不厚。", false),
            ("腰椎曲度存在，骨质完整。", false),
            ("肝回声不均匀。", true),
            ("左肋膈角欠锐利。", true),
            ("骨皮质不连续。", true),
            ("双肺纹理增多、心影不大。", true),
            ("斑片影较前变化不大。", true),
            ("对称性脑水肿。", true),
            ("胸部CT平扫未见明显异常。", false),
            ("胸片：\n1. 心，肺未见异常，请结合临床。", false),
            ("未见骨折；建议复查以除外隐匿性骨折。", false),
            ("未见异常。（本报告仅供临床参考，不作证明材料）", false),
            ("左乳：BI-RADS 1类。", false),
            ("Normal study. No fracture.", false),
            ("左乳：BI-RADS 4A类。", true),
            ("脂肪肝，余未见异常。", true),
            ("右肺结节未见增大。", true),
            ("不除外肺炎建议复查", true),
            ("陈旧性肺结核。", true),
        ] {
            assert_eq!(is_positive(impression), expected, "{impression}");
        }
    }

    #[test]
    fn only_separators_may_differ_in_the_same_impression() {
        for (audited, expected) in [
            ("右肺结节 1.5cm", true),
            ("左肺结节，1.5 cm。", false),
            ("右肺结节，15 cm。", false),
            ("右肺结节？1.5 cm。", false),
        ] {
            assert_eq!(is_same_impression("右肺结节，1.5 cm。", audited), expected, "{audited}");
        }
    }
}
