//! Finds a patient's name in other characters than the hospital has on record, by its sound.
//!
//! A device may know the patient only in pinyin, and a doctor may write traditional characters or a homophone.

use std::collections::BTreeSet;

use pinyin::ToPinyinMulti;
use tessera_clinical::deidentification::KnownValues;

/// Many ordinary words sound like a name of two characters, so such a name must start with one of these.
const FAMILY_NAMES: &str = "王李张刘陈杨黄赵吴周徐孙马朱胡郭何林高罗郑梁谢宋唐许韩邓冯曹彭曾肖田董潘袁蔡蒋余于杜叶程魏苏吕\
    丁任卢姚沈钟姜崔谭陆范汪廖石金韦贾夏付傅方邹熊白孟秦邱侯江尹薛闫阎段雷龙黎史陶贺毛郝顾龚邵万覃武钱戴严欧莫孔汤温康施牛樊葛邢\
    張劉陳楊黃趙吳孫馬羅鄭謝許韓鄧馮蕭蔣葉蘇呂盧鍾譚陸韋賈鄒閻龍賀顧龔萬錢嚴歐湯";
/// They start like a name.
const CLINICAL_WORDS: &str = "周围 周边 周期 高密 高信 高血 高回 高度 高危 黄疸 黄体 黄韧 陈旧 马尾 方向 方法 方式 范围 程度 \
    叶间 叶见 白质 金属 毛刺 毛糙 严重 康复 于左 于右 余未 余肺";
const NAME_CHARS_MAX: usize = 4;

fn syllables(character: char) -> BTreeSet<String> {
    let readings = character.to_pinyin_multi().into_iter().flatten();
    readings.flat_map(|it| ["v", "u", "yu"].map(|vowel| it.plain().replace('ü', vowel))).collect()
}

/// Whether one syllable of each character makes up this pinyin.
fn reads_as(sounds: &[BTreeSet<String>], spelling: &str) -> bool {
    let Some((first, others)) = sounds.split_first() else { return spelling.is_empty() };
    first.iter().filter_map(|it| spelling.strip_prefix(it.as_str())).any(|rest| reads_as(others, rest))
}

pub(crate) fn sounds_like_patient(known: &KnownValues, text: &str) -> bool {
    let spellings = Vec::from_iter(known.reveal().filter(|it| it.bytes().all(|byte| byte.is_ascii_lowercase())));
    let characters = Vec::from_iter(text.chars().filter(|it| !it.is_whitespace() && *it != '^'));
    let may_be_name = |name: &[char]| {
        name.len() > 2 || (FAMILY_NAMES.contains(name[0]) && !CLINICAL_WORDS.contains(String::from_iter(name).as_str()))
    };
    let sounds = Vec::from_iter(characters.iter().copied().map(syllables));
    let mut candidates = (2..=NAME_CHARS_MAX).flat_map(|length| characters.windows(length).zip(sounds.windows(length)));
    candidates.any(|(name, sounds)| may_be_name(name) && spellings.iter().any(|it| reads_as(sounds, it)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_found_in_another_script_and_a_clinical_word_is_not() {
        for (name, text, expected) in [
            ("ZHANG^WEI", "患者张伟，男", true),
            ("ZHANG^WEI", "張 偉", true),
            ("LV FANG", "吕芳复查", true),
            ("ZHUGE^JIANGUO", "诸葛建国", true),
            ("ZENG^QIANG", "胸部增强", false),
            ("ZHOU^WEI", "周围型", false),
        ] {
            let mut known = KnownValues::default();
            known.add(name);
            assert_eq!(sounds_like_patient(&known, text), expected, "{text}");
        }
    }
}
