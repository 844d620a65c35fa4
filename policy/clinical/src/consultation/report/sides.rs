//! Compares left and right between the findings, the impression and the study description.
//!
//! Only a certain mention raises a warning, and any uncertain one that could explain the impression prevents it.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::LazyLock;

use super::assertion::{Status, statuses};
use super::lexicon::{Lexicon, names, pieces, sentences};
use super::{Kind, Text, Warning};
use crate::catalogue::Side;
use crate::mapping::Phrase;

const LEFT: u8 = 1;
const RIGHT: u8 = 2;
const BOTH: u8 = LEFT | RIGHT;

/// Organs with two sides. The first two words are the organ's names.
const ORGANS: [&str; 30] = [
    "lung|肺|上叶|中叶|下叶|lungs|pulmonary|upper lobe|middle lobe|lower lobe",
    "lung markings|肺纹理",
    "pulmonary artery|肺动脉|pulmonary arteries",
    "pleura|胸腔|胸膜|气胸|液气胸|胸水|肋膈角|pleural|pneumothorax|hemithorax|costophrenic",
    "ribs|肋骨|肋|rib",
    "breast|乳腺|乳|breasts",
    "kidney|肾|kidneys|renal|hydronephrosis",
    "adrenal|肾上腺|adrenals",
    "ureter|输尿管|ureters|ureteral|ureteric",
    "ovary|卵巢|附件区|ovaries|ovarian|adnexal",
    "liver|肝|hepatic",
    "thyroid|甲状腺",
    "brain|脑|大脑|小脑|丘脑|额叶|顶叶|颞叶|枕叶|岛叶|额顶|额颞|颞顶|顶枕|颞枕|基底节|放射冠|半卵圆|侧脑室|cerebral|\
     cerebellar|frontal lobe|parietal|temporal lobe|occipital|basal ganglia|thalamus|thalamic",
    "sinus|鼻窦|上颌窦|筛窦|额窦|蝶窦|maxillary sinus",
    "orbits|眼眶|眼|orbit|orbital",
    "temporal bone|颞骨|乳突|中耳|mastoid",
    "shoulder|肩",
    "humerus|肱骨|上臂|humeral",
    "elbow|肘",
    "forearm|前臂|桡骨|尺骨|尺桡骨|radius|ulna",
    "wrist|腕",
    "hand|手",
    "upper limb|上肢|arm",
    "hip|髋",
    "femur|股骨|大腿|femoral",
    "knee|膝|髌骨|半月板|patella|meniscus",
    "lower leg|小腿|胫骨|腓骨|胫腓骨|tibia|tibial|fibula",
    "ankle|踝",
    "foot|足|跟骨|跖骨",
    "lower limb|下肢|leg",
];
/// Body parts of study descriptions that are examined one side at a time. A report may name any part of the group.
const EXAMINED: [&str; 7] = [
    "shoulder humerus elbow forearm wrist hand upperlimb",
    "hip femur knee lowerleg ankle foot lowerlimb",
    "breast",
    "kidney",
    "adrenal",
    "orbits",
    "temporalbone",
];
/// What may stand between a side and its organ, besides numbers and punctuation.
const FILLER_CHARS: &str = "侧上中下前后内外第至及和大少微量张力性";
const FILLER_WORDS: &str = "sided side upper lower middle anterior posterior medial lateral distal proximal of the \
    st nd rd th";

#[derive(Clone, Copy)]
enum Word {
    Side(u8),
    /// A side that refers back to its organ, as in 甲状腺左叶.
    Lobe(u8),
    Organ(usize),
    Abnormal,
    Normal,
    /// Contains another word, but is none.
    Neutral,
}

static WORDS: LazyLock<Lexicon<Word>> = LazyLock::new(|| {
    let organs = ORGANS.into_iter().enumerate().map(|(at, words)| (Word::Organ(at), words));
    Lexicon::new(organs.chain([
        (Word::Side(LEFT), "左|left"),
        (Word::Side(RIGHT), "右|right"),
        (Word::Side(BOTH), "双|两|左右|左右侧|左、右|both|bilateral|bilaterally|left and right|right and left"),
        (Word::Lobe(LEFT), "左叶|左侧叶|左外叶|左内叶|left lobe"),
        (Word::Lobe(RIGHT), "右叶|右侧叶|右前叶|右后叶|right lobe"),
        (
            Word::Abnormal,
            "见|探及|结节|肿块|肿物|占位|囊肿|结石|积液|积水|骨折|脱位|撕裂|损伤|炎|癌|瘤|灶|梗死|梗塞|出血|血肿|实变|\
             高密度|低密度|混杂密度|密度影|密度增高|密度减低|高信号|低信号|异常信号|信号影|低回声|高回声|强回声|无回声|\
             混合回声|异常强化|片状|团块|阴影|磨玻璃|空洞|水肿|肿胀|骨质破坏|充盈缺损|闭塞|血栓|梗|挫伤|脓肿|\
             hyperdensity|hypodensity|hyperintensity|edema|oedema|abscess|\
             不张|斑片|钙化|扩张|狭窄|增厚|增大|肿大|萎缩|感染|病变|栓塞|nodule|nodules|mass|lesion|lesions|cyst|cysts|\
             stone|stones|calculus|calculi|effusion|fracture|fractures|tear|pneumonia|consolidation|opacity|opacities|\
             atelectasis|infarct|infarction|hemorrhage|haemorrhage|hematoma|haematoma|tumor|tumour|carcinoma|cancer|\
             enlarged|dilated|thickening|calcification|embolism",
        ),
        (
            Word::Normal,
            "正常|清晰|清楚|自然|光滑|光整|锐利|对称|均匀|通畅|如常|分界清|不大|不厚|normal|normally|clear|unremarkable|intact",
        ),
        (
            Word::Neutral,
            "左心|右心|左室|右室|左房|右房|左右径|向左|向右|左侧位|右侧位|左侧卧|右侧卧|两个|两枚|两处|所见|\
             手术|不足|不均匀|不清晰|不清楚|不光滑|不光整|不对称|欠均匀|欠清晰|欠光滑|欠光整|欠通畅|left ventricle|\
             left ventricular|right ventricle|right ventricular|left atrium|right atrium|to the left|to the right",
        ),
    ]))
});

#[derive(Clone, Copy, PartialEq, Eq)]
struct Mention {
    organ: usize,
    /// 0 if the text names no side.
    sides: u8,
    is_certain: bool,
}

#[derive(Default)]
struct Clause {
    /// Without repetitions, and so of bounded length.
    mentions: Vec<Mention>,
    /// Every side that it names, of whatever organ.
    sides: u8,
    is_abnormal: bool,
    /// It calls something normal, or negates something.
    is_normal: bool,
    starts_sentence: bool,
}

/// The sides of an organ that the findings call abnormal.
#[derive(Clone, Copy, Default)]
struct Described {
    certainly: u8,
    possibly: u8,
}

fn is_filler(gap: &str) -> bool {
    gap.chars().all(|c| c.is_ascii() || c == '、' || FILLER_CHARS.contains(c))
        && !gap.contains([':', '(', ')'])
        && (gap.split(|c: char| !c.is_ascii_alphabetic()))
            .all(|word| word.is_empty() || FILLER_WORDS.split(' ').any(|it| it == word))
}

impl Clause {
    /// `last_organ` is the latest organ of the sentence.
    fn read(text: &str, statuses: &[Status], last_organ: &mut Option<usize>) -> Self {
        let mut clause = Self { is_normal: statuses.contains(&Status::Negated), ..Self::default() };
        let words = WORDS.scan(text);
        for (at, (range, word)) in words.iter().enumerate() {
            let is_stated = statuses[range.start] != Status::Negated;
            let next_organ = |(next, word): &(Range<usize>, Word)| match word {
                Word::Organ(organ) if is_filler(&text[range.end..next.start]) => Some(*organ),
                _ => None,
            };
            match *word {
                Word::Side(sides) | Word::Lobe(sides) => {
                    let own = words.get(at + 1).and_then(next_organ);
                    // Without an organ, 左右 means "about".
                    if own.is_none() && &text[range.clone()] == "左右" {
                        continue;
                    }
                    let is_certain = own.is_some() || matches!(word, Word::Lobe(_));
                    clause.sides |= sides;
                    clause.add(own.or(*last_organ).map(|organ| Mention { organ, sides, is_certain }));
                }
                Word::Organ(organ) => {
                    *last_organ = Some(organ);
                    let name = &text[range.clone()];
                    clause.is_abnormal |=
                        is_stated && ["气胸", "液气胸", "pneumothorax", "hydronephrosis"].contains(&name);
                    clause.add(Some(Mention { organ, sides: 0, is_certain: false }));
                }
                Word::Abnormal => clause.is_abnormal |= is_stated,
                Word::Normal => clause.is_normal = true,
                Word::Neutral => {}
            }
        }
        let all = clause.mentions.clone();
        clause
            .mentions
            .retain(|it| it.sides != 0 || !all.iter().any(|other| other.organ == it.organ && other.sides != 0));
        clause
    }

    fn add(&mut self, mention: Option<Mention>) {
        self.mentions.extend(mention.filter(|it| !self.mentions.contains(it)));
    }

    /// Whether the abnormality belongs to every side that the clause names, unlike in "a left cyst and a normal right".
    fn is_plainly_abnormal(&self) -> bool {
        self.is_abnormal && !(self.is_normal && self.sides == BOTH)
    }
}

fn clauses(text: &str) -> Vec<Clause> {
    let (statuses, mut all) = (statuses(text), Vec::new());
    for (start, sentence) in sentences(text) {
        let mut last_organ = None;
        for (at, piece) in pieces(sentence, &[',']) {
            let clause = Clause::read(piece, &statuses[start + at..][..piece.len()], &mut last_organ);
            all.push(Clause { starts_sentence: at == 0, ..clause });
        }
    }
    all
}

fn described(findings: &[Clause]) -> BTreeMap<usize, Described> {
    let (mut organs, mut subject) = (BTreeMap::<_, Described>::new(), Vec::<Mention>::new());
    // Whether the current sentence named the subject.
    let mut is_in_sentence = false;
    for clause in findings {
        if clause.starts_sentence {
            subject.iter_mut().for_each(|it| it.is_certain = false);
        }
        // A clause continues the one before unless it names a side or another organ.
        let is_new =
            |it: &Mention| it.sides != 0 || clause.starts_sentence || !subject.iter().any(|old| old.organ == it.organ);
        let has_subject = clause.mentions.iter().any(is_new);
        if has_subject {
            subject.clone_from(&clause.mentions);
        }
        is_in_sentence = has_subject || (is_in_sentence && !clause.starts_sentence);
        for mention in &subject {
            let organ = organs.entry(mention.organ).or_default();
            if clause.is_abnormal || (is_in_sentence && !clause.is_normal) {
                organ.possibly |= if mention.sides == 0 { BOTH } else { mention.sides };
            }
            if mention.is_certain && clause.is_plainly_abnormal() {
                organ.certainly |= mention.sides;
            }
        }
    }
    organs
}

fn side_names(side: u8) -> (&'static str, &'static str) {
    if side == LEFT { ("left", "左") } else { ("right", "右") }
}

fn contradictions(findings: &[Clause], impression: &[Clause]) -> Vec<Warning> {
    let described = described(findings);
    let is_contradicted = |it: &&Mention| {
        let is_opposite = |found: &Described| found.certainly == BOTH ^ it.sides && found.possibly == found.certainly;
        it.is_certain && it.sides != BOTH && described.get(&it.organ).is_some_and(is_opposite)
    };
    let stated = impression.iter().filter(|it| it.is_plainly_abnormal()).flat_map(|it| &it.mentions);
    let wrong: BTreeMap<_, _> = stated.filter(is_contradicted).map(|it| (it.organ, it.sides)).collect();
    let warning = |(organ, side): (usize, u8)| {
        let ((organ, organ_zh), (side, side_zh), (other, other_zh)) =
            (names(ORGANS[organ]), side_names(side), side_names(BOTH ^ side));
        Warning {
            kind: Kind::Side,
            message: format!(
                "{organ}: the impression has a finding on the {side}, but the findings describe one only on the \
                 {other}; check the side"
            ),
            message_zh: format!("{organ_zh}：诊断意见为{side_zh}侧，影像所见仅描述{other_zh}侧异常，请核对左右"),
        }
    };
    wrong.into_iter().map(warning).collect()
}

fn opposite_to_examined(report: &[&Clause], description: &str) -> Option<Warning> {
    let examined = Phrase::parse(description).whole;
    let side = match examined.side {
        Side::Left => LEFT,
        Side::Right => RIGHT,
        _ => return None,
    };
    let has = |group: &str, part: &str| group.split(' ').any(|it| it == part);
    let groups = EXAMINED.into_iter().filter(|group| examined.terms.iter().any(|term| has(group, &term.name)));
    // With several examinations in one description, it is unclear to which the side belongs.
    let [group] = Vec::from_iter(groups)[..] else { return None };
    let is_examined = |it: &Mention| it.is_certain && has(group, &names(ORGANS[it.organ]).0.replace(' ', ""));
    let is_wrong =
        report.iter().all(|it| it.sides & side == 0) && report.iter().any(|it| it.mentions.iter().any(is_examined));
    let ((side, side_zh), (other, other_zh)) = (side_names(side), side_names(BOTH ^ side));
    is_wrong.then(|| Warning {
        kind: Kind::Side,
        message: format!("the study is of the {side} side, but the report speaks only of the {other}; check the side"),
        message_zh: format!("检查部位为{side_zh}侧，报告却只提到{other_zh}侧，请核对左右"),
    })
}

/// Takes a folded report.
pub(super) fn check(report: &Text<'_>, description: &str) -> Vec<Warning> {
    let (findings, impression) = (clauses(report.findings), clauses(report.impression));
    let mut warnings = contradictions(&findings, &impression);
    warnings.extend(opposite_to_examined(&Vec::from_iter(findings.iter().chain(&impression)), description));
    warnings
}
