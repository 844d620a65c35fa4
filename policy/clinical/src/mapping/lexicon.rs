//! The words of examination descriptions, and the longest-match tokeniser that finds them.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::LazyLock;

use super::anatomy::PARTS;
use super::folding::Atoms;
use super::phrase::{Kind, Term};
use crate::catalogue::{Contrast, Side};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Token {
    Term(Term),
    Modality(&'static str),
    Side(Side),
    Contrast(Contrast),
    /// The noun "contrast", whose meaning depends on the word before it.
    Agent,
    With,
    Without,
    Not,
    Separator,
}

const TOKENS: &[(Token, &str)] = &[
    (Token::Modality("CT"), "ct 螺旋ct 多排ct msct 计算机断层 电脑断层 computedtomography"),
    (Token::Modality("MR"), "mr mri 磁共振 核磁 核磁共振 磁振 磁振造影 magneticresonance"),
    (Token::Modality("DX"), "dx dr cr xr xray x线 x光 x射线 平片 摄片 拍片 radiograph radiographs radiography"),
    (Token::Modality("MG"), "mg"),
    (Token::Modality("US"), "us 超声 超声波 彩超 b超 彩色多普勒 彩色超声 ultrasound ultrasonography sonography"),
    (Token::Modality("XA"), "xa dsa"),
    (Token::Side(Side::Left), "左 左侧 left lt l"),
    (Token::Side(Side::Right), "右 右侧 right rt r"),
    (Token::Side(Side::Both), "双 双侧 两侧 both bilateral bilat"),
    (Token::Contrast(Contrast::Plain), "平扫 plain native unenhanced noncon nc c− −c −"),
    (
        Token::Contrast(Contrast::Enhanced),
        "增强 强化 动态增强 对比增强 动脉期 静脉期 门脉期 enhanced enhancement contrastenhanced ce c+ +c",
    ),
    (Token::Contrast(Contrast::Both), "平增 wwo wow c± c−+"),
    (Token::Agent, "contrast ivcontrast contrastagent contrastmedium 对比剂 造影剂"),
    (Token::With, "with w post"),
    (Token::Without, "without wo pre"),
    (Token::Not, "no non not 无 非 不 未"),
    (Token::Separator, "+ , and 及 和 与 加 并 以及"),
];

const TERMS: &[(Kind, &str, &str)] = &[
    (Kind::View, "frontal", "正位 后前位 前后位 pa ap"),
    (Kind::View, "lateral", "侧位 lat"),
    (Kind::View, "oblique", "斜位 双斜位 obl"),
    (Kind::Addition, "dwi", "弥散 弥散加权 扩散加权 diffusion"),
    (Kind::Addition, "reconstruction", "重建 三维 三维重建 3d mpr"),
    (Kind::Addition, "thin", "薄层 高分辨 高分辨率 highresolution thinslice"),
    (Kind::Technique, "angiography", "血管 血管成像 血管造影 动脉成像 angio angiogram"),
    (Kind::Technique, "venography", "静脉成像 venogram"),
    (Kind::Technique, "perfusion", "灌注 pwi"),
    (Kind::Technique, "lowdose", "低剂量 ld"),
    (Kind::Technique, "biopsy", "穿刺 活检 puncture"),
    (Kind::Technique, "planning", "定位 模拟定位 放疗 simulation radiotherapy"),
    (Kind::Technique, "guidance", "引导 介入 消融 guided ablation"),
    (Kind::Technique, "spectroscopy", "波谱 mrs"),
    (Kind::Technique, "opacification", "造影"),
    (Kind::Technique, "tomosynthesis", "断层合成 dbt"),
    (Kind::Technique, "bedside", "床旁 床边 portable"),
    (Kind::Technique, "cholangiography", "胰胆管成像"),
    (Kind::Technique, "pet", ""),
    (
        Kind::Scout,
        "scout",
        "定位像 定位片 topogram localizer localiser surview scanogram survey locator tracker monitoring \
         premonitoring",
    ),
];

/// Words that stand for several others.
const COMPOUNDS: &[(&str, &str)] = &[
    ("cta", "ct angiography"),
    ("ctv", "ct venography"),
    ("ctp", "ct perfusion"),
    ("ctpa", "ct pulmonaryartery angiography"),
    ("ccta", "ct coronary angiography"),
    ("mra", "mr angiography"),
    ("mrv", "mr venography"),
    ("mrcp", "mr cholangiography"),
    ("ldct", "ct lowdose"),
    ("hrct", "ct thin"),
    ("ncct nect", "ct plain"),
    ("cect", "ct enhanced"),
    ("胸片 cxr", "chest dx"),
    ("胸正位片", "chest frontal dx"),
    ("正侧位 2views 2view twoviews", "frontal lateral"),
    ("正斜位", "frontal oblique"),
    ("钼靶 乳腺x线 乳腺钼靶x线 钼靶x线 mammography mammogram mammo", "breast mg"),
    ("超声心动图 心超 echocardiography echocardiogram", "heart us"),
    ("颈胸椎", "cspine tspine"),
    ("胸腰椎", "tspine lspine"),
    ("颈腰椎", "cspine lspine"),
    ("腰骶椎", "lspine sacrum"),
    ("上下腹 上下腹部", "upperabdomen lowerabdomen"),
    ("+cspine", "+ cspine"),
];

/// Words that do not change what an examination is.
const FILLERS: &str = "检查 扫描 成像 摄影 常规 普通 数字 数字化 螺旋 片 的 成人 急诊 门诊 住院 复查 of the scan \
         exam examination study imaging routine standard adult protocol helical spiral view views \
         digital cc mlo";

/// A number before one of these describes the device, as in 64排 and 3.0T.
const UNITS: [&str; 5] = ["排", "层", "t", "mm", "slice"];

static WORDS: LazyLock<BTreeMap<&'static str, Vec<Token>>> = LazyLock::new(|| {
    let mut words: BTreeMap<_, _> = FILLERS.split_whitespace().map(|word| (word, Vec::new())).collect();
    for (token, list) in TOKENS {
        words.extend(list.split_whitespace().map(|word| (word, vec![token.clone()])));
    }
    let parts = PARTS.iter().map(|&(name, shape, regions, list)| (Kind::Part(shape, regions), name, list));
    for (kind, name, list) in parts.chain(TERMS.iter().copied()) {
        let token = Token::Term(Term { kind, name: Cow::Borrowed(name) });
        words.extend(list.split_whitespace().chain([name]).map(|word| (word, vec![token.clone()])));
    }
    for (list, meaning) in COMPOUNDS {
        let tokens: Vec<_> = meaning.split(' ').filter_map(|word| words.get(word)).flatten().cloned().collect();
        words.extend(list.split(' ').map(|word| (word, tokens.clone())));
    }
    let pet = [words["pet"].as_slice(), &[Token::Modality("PT")]].concat();
    words.extend([("pet", pet.clone()), ("petct", pet)]);
    words
});

/// The end and the meaning of the longest word that starts at an atom.
fn longest_word(atoms: &Atoms, from: usize) -> Option<(usize, &'static [Token])> {
    let first = atoms.span(from, from + 1);
    if first.starts_with(|c: char| c.is_ascii_digit()) && UNITS.contains(&atoms.span(from + 1, from + 2)) {
        return Some((from + 2, &[]));
    }
    let mut longest = None;
    for until in from + 1..=atoms.count() {
        let span = atoms.span(from, until);
        match WORDS.range::<str, _>((Bound::Included(span), Bound::Unbounded)).next() {
            Some((word, tokens)) if *word == span => longest = Some((until, tokens.as_slice())),
            Some((word, _)) if word.starts_with(span) => {}
            _ => break,
        }
    }
    longest
}

/// Each Latin word, number or run of other characters that is not in the lexicon becomes an unknown term.
pub(super) fn tokenise(text: &str) -> Vec<Token> {
    let atoms = Atoms::of(text);
    let (mut tokens, mut at, mut is_in_run) = (Vec::new(), 0, false);
    while at < atoms.count() {
        if let Some((until, meaning)) = longest_word(&atoms, at) {
            tokens.extend_from_slice(meaning);
            (at, is_in_run) = (until, false);
            continue;
        }
        let atom = atoms.span(at, at + 1);
        match tokens.last_mut() {
            Some(Token::Term(run)) if is_in_run && !atom.is_ascii() => run.name.to_mut().push_str(atom),
            _ => tokens.push(Token::Term(Term::unknown(atom))),
        }
        (at, is_in_run) = (at + 1, !atom.is_ascii());
    }
    tokens
}

/// Replaces "with", "without", "not" and "contrast" by what they mean together.
pub(super) fn resolve_contrast(tokens: &[Token]) -> Vec<Token> {
    let (plain, enhanced) = (Token::Contrast(Contrast::Plain), Token::Contrast(Contrast::Enhanced));
    let (mut resolved, mut rest) = (Vec::with_capacity(tokens.len()), tokens);
    loop {
        let (token, used) = match rest {
            [] => return resolved,
            [Token::Not | Token::Without, Token::Agent | Token::Contrast(Contrast::Enhanced), ..] => (plain.clone(), 2),
            [Token::Without, Token::Term(term), ..] if term.shape().is_none() => (Token::Term(Term::unknown("not")), 1),
            [Token::Not, ..] => (Token::Term(Term::unknown("not")), 1),
            [Token::Without, ..] => (plain.clone(), 1),
            [Token::Contrast(contrast), Token::Agent, ..] => (Token::Contrast(*contrast), 2),
            [Token::Agent, ..] | [Token::With] | [Token::With, Token::Without | Token::Separator, ..] => {
                (enhanced.clone(), 1)
            }
            [Token::With, ..] => (Token::Separator, 1),
            [token, ..] => (token.clone(), 1),
        };
        resolved.push(token);
        rest = &rest[used..];
    }
}
