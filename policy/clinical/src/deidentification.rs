//! What the de-identifier and its callers share: masks, the patient's known values, and the words that may stay.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use serde::{Deserialize, Serialize};

/// A shorter ASCII value counts only as one or two whole words, because it also occurs inside ordinary ones.
const SUBSTRING_BYTES_MIN: usize = 6;
/// A text with this many digits could hold a date or a patient's number.
const IDENTIFYING_DIGITS: usize = 6;
const TERM_CHARS_MAX: usize = 4;

/// Anatomy, technique and makers. It has no diagnoses, which would give an exercise away.
const VOCABULARY: &str = "ct cta mr mri mra mrv mrcp pet us dx dr cr mg nm xa rf hu od mm ml kv ap pa lat ll rl cc mlo l r c \
    head brain skull neck face orbit sinus temporal pituitary thyroid carotid chest thorax lung heart cardiac coronary \
    aorta breast mediastinum rib abdomen abd liver spleen pancreas kidney renal adrenal bowel colon rectum stomach \
    pelvis bladder prostate uterus spine cervical thoracic lumbar shoulder elbow wrist hand hip knee ankle foot femur \
    bone soft tissue body whole upper lower left right bilateral segment segmentation axial ax tra sagittal sag coronal \
    cor oblique lateral scout localizer topogram plain native contrast with without pre post arterial venous portal \
    delayed phase thin thick low dose standard std sharp smooth routine helical mpr mip vr flair dwi adc swi dti tof \
    stir pd fs se tse fse gre epi mprage dixon perfusion diffusion dynamic cine doppler fdg iohexol iodixanol iopromide \
    gadolinium ge siemens philips canon toshiba uih neusoft mindray hitachi fujifilm carestream hologic medical systems \
    healthcare healthineers mgml z eff ed edw mod pct no non w o wo lt rt middle lobe t1 t2 t1w t2w t1wi t2wi 2d 3d \
    头 头部 头颅 颅脑 脑 颈 颈部 眼眶 鼻窦 鼻咽 颞骨 垂体 颌面 甲状腺 胸 胸部 肺 肺部 纵隔 心脏 冠脉 \
    主动脉 乳腺 肋骨 腹 腹部 上腹 上腹部 下腹 下腹部 全腹 肝 肝脏 胆 胰 脾 肾 肾上腺 胃 肠 盆腔 骨盆 膀胱 前列腺 子宫 泌尿系 脊柱 \
    颈椎 胸椎 腰椎 肩 肘 腕 手 髋 膝 踝 足 关节 骨 软组织 全身 左侧 右侧 双侧 双肺 双肾 双膝 双髋 双手 双足 \
    上叶 中叶 下叶 上肺 下肺 上肢 下肢 股骨 肱骨 心室 心房 乳 非增强 未增强 无增强 \
    平扫 增强 动脉 静脉 动脉期 静脉期 门脉期 延迟期 薄层 低剂量 重建 三维 定位 定位像 轴位 横断位 矢状位 冠状位 正位 侧位 斜位 \
    正侧位 窗 血管 灌注 弥散 超声 彩超 磁共振";

static WORDS: LazyLock<BTreeSet<&str>> = LazyLock::new(|| VOCABULARY.split_whitespace().collect());

/// A rectangle that is blanked in every frame, in pixels from the top left corner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mask {
    pub x: u16,
    pub y: u16,
    pub width: u16,
    pub height: u16,
}

/// A patient's names and numbers. Case, character width and separators are ignored.
#[derive(Clone, Default)]
pub struct KnownValues(BTreeSet<String>);

fn words(text: &str) -> Vec<String> {
    let plain: String = text.chars().map(crate::mapping::narrow).flat_map(char::to_lowercase).collect();
    plain.split(|it: char| !it.is_alphanumeric()).filter(|it| !it.is_empty()).map(str::to_owned).collect()
}

impl KnownValues {
    /// Ignores a value that is too short to identify anybody.
    pub fn add(&mut self, value: &str) {
        let value = words(value).concat();
        if value.len() >= 4 {
            self.0.insert(value);
        }
    }

    /// In lower case, without separators.
    pub fn reveal(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    pub fn occur_in(&self, text: &str) -> bool {
        let words = words(text);
        let joined = words.concat();
        self.0.iter().filter(|it| joined.contains(it.as_str())).any(|it| {
            it.len() >= SUBSTRING_BYTES_MIN || words.contains(it) || words.windows(2).any(|pair| pair.concat() == *it)
        })
    }
}

/// The longest Chinese word of the vocabulary with which the text starts.
fn leading_term(text: &str) -> Option<&str> {
    let prefixes = text.char_indices().take(TERM_CHARS_MAX).map(|(at, it)| &text[..at + it.len_utf8()]);
    prefixes.filter(|it| !it.is_ascii() && WORDS.contains(*it)).max_by_key(|it| it.len())
}

/// What remains of a description: words of the vocabulary, small numbers, and short technical names such as `B30f`.
pub fn clean_description(text: &str) -> String {
    let has_few_digits = text.bytes().filter(u8::is_ascii_digit).count() < IDENTIFYING_DIGITS;
    let (mut rest, mut kept, mut is_adjacent) = (text, String::new(), false);
    while let Some(first) = rest.chars().next() {
        let term = if first.is_ascii_alphanumeric() {
            rest.split(|it: char| !it.is_ascii_alphanumeric() && it != '.').next()
        } else {
            leading_term(rest)
        };
        let term = term.unwrap_or(&rest[..first.len_utf8()]);
        let digits = term.bytes().filter(u8::is_ascii_digit).count();
        let is_technical = has_few_digits && (1..=3).contains(&digits) && term.len() - digits <= 3;
        // A side stays only before a listed word, because "left" is also a surname.
        let is_side = rest.strip_prefix(['左', '右']).and_then(leading_term).is_some();
        let stays = is_technical || is_side || WORDS.contains(term.to_ascii_lowercase().as_str());
        if stays {
            kept.extend((!is_adjacent && !kept.is_empty()).then_some(' '));
            kept.push_str(term);
        }
        (rest, is_adjacent) = (&rest[term.len()..], stays);
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_description_keeps_only_anatomy_and_technique() {
        for (text, expected) in [
            ("胸部CT平扫 王建国", "胸部CT平扫"),
            ("Lung 1.25mm B30f Dr.Smith", "Lung 1.25mm B30f"),
            ("t2_tse_sag", "t2 tse sag"),
            ("chest 138 001 380 00", "chest"),
            ("t2_tse_sag_20240301", "t2 tse sag"),
            ("Wang^Jianguo", ""),
            ("右肺上叶结节", "右肺上叶"),
            ("左建国 左踝关节", "左踝关节"),
            ("右膝非增强", "右膝非增强"),
            ("RT knee non-contrast", "RT knee non contrast"),
            ("CHEST W/O CONTRAST", "CHEST W O CONTRAST"),
        ] {
            assert_eq!(clean_description(text), expected);
        }
    }

    #[test]
    fn known_values_are_found_however_they_are_written() {
        let mut known = KnownValues::default();
        ["李^娜", "Li^Na", "P004711", "1"].iter().for_each(|it| known.add(it));
        for (text, expected) in
            [("患者李 娜", true), ("LI_NA", true), ("idｐ００４７１１", true), ("declination", false), ("1", false)]
        {
            assert_eq!(known.occur_in(text), expected, "{text}");
        }
    }
}
