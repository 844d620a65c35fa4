//! Chooses the language of cards, and words the reasons why a study cannot be recognised.

use axum::http::{HeaderMap, header};
use tessera_base::config::CdsConfig;

const OBSTACLES: [(&str, &str, &str); 22] = [
    ("not-shared", "检查医院的影像不向本院开放", "its hospital's images are not shared with this one"),
    ("outside-scope", "两家医院不在该项目的同一互认范围内", "the item is not recognised between the two hospitals"),
    ("holder-left", "检查医院已退出联盟，影像无法调阅", "its hospital has left the federation"),
    ("order-unclear", "医嘱项目明确后才能判断可否互认", "the order must name one item first"),
    ("incomplete", "图像不完整", "images are missing"),
    ("identity-in-doubt", "患者身份待核实，可能是他人的检查", "patient identity under review"),
    ("same-node", "同一节点上其他医院的检查，请向该院调阅", "held by another hospital on this node"),
    ("own-site", "本院检查", "done at this hospital"),
    ("not-assessed", "检查医院尚未发布评估结果", "not assessed by its hospital yet"),
    ("not-mapped", "未对应到互认项目", "not mapped to an item"),
    ("other-side", "左右侧不符", "the other side"),
    ("other-contrast", "平扫或增强方式不符", "different use of contrast"),
    ("not-covered", "未覆盖所开项目", "does not cover the order"),
    ("no-hr-mark", "该项目没有互认标识", "the item has no HR mark"),
    ("date-unknown", "检查日期不详", "its date is unknown"),
    ("expired", "已超过互认时限", "expired"),
    ("not-accredited", "检查时该医院不具备互认资质", "the hospital was not accredited"),
    ("accreditation-lapsed", "该医院的互认资质已失效", "the hospital's accreditation has lapsed"),
    ("quality-not-checked", "未经质控", "its quality was not checked"),
    ("quality-failed", "质控不合格", "failed the quality check"),
    ("grade-missing", "尚未评级", "not graded yet"),
    ("grade-too-low", "质量等级不足", "its grade is too low"),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Language {
    Chinese,
    English,
}

impl Language {
    fn of_tag(tag: &str) -> Option<Self> {
        match tag.trim().split('-').next()?.to_ascii_lowercase().as_str() {
            "zh" => Some(Self::Chinese),
            "en" => Some(Self::English),
            _ => None,
        }
    }

    /// The client's preference, or else the configured language.
    pub fn of(headers: &HeaderMap, config: &CdsConfig) -> Self {
        let accepted = headers.get(header::ACCEPT_LANGUAGE).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let weighted = |range: &str| {
            let (tag, weight) = range.split_once(';').unwrap_or((range, "q=1"));
            let weight = weight.trim().strip_prefix("q=")?.parse::<f32>().ok().filter(|weight| *weight > 0.0)?;
            Some((Self::of_tag(tag)?, weight))
        };
        let best = accepted.split(',').filter_map(weighted).min_by(|one, other| other.1.total_cmp(&one.1));
        best.map(|(language, _)| language).or(Self::of_tag(&config.language)).unwrap_or(Self::Chinese)
    }

    pub fn pick<T>(self, chinese: T, english: T) -> T {
        if self == Self::Chinese { chinese } else { english }
    }

    /// A name from the catalogue, whose English names are optional.
    pub fn name<'a>(self, chinese: &'a str, english: &'a str) -> &'a str {
        if english.is_empty() { chinese } else { self.pick(chinese, english) }
    }

    /// Words one of a candidate's `reasons`. An unknown code stands for itself.
    pub fn obstacle(self, code: &str) -> &str {
        OBSTACLES.iter().find(|(known, ..)| *known == code).map_or(code, |(_, zh, en)| self.pick(zh, en))
    }
}

#[cfg(test)]
mod tests {
    use super::Language::*;
    use super::*;

    #[test]
    fn the_clients_preference_comes_before_the_configuration() {
        for (accepted, configured, expected) in [
            ("", "zh", Chinese),
            ("", "en", English),
            ("fr, *", "zh", Chinese),
            ("EN-us", "zh", English),
            ("zh-CN, en", "en", Chinese),
            ("zh;q=0.5, en; q=0.8", "zh", English),
            ("en;q=0", "zh", Chinese),
            ("en;q=NaN", "zh", Chinese),
        ] {
            let headers = HeaderMap::from_iter([(header::ACCEPT_LANGUAGE, accepted.parse().expect("a header"))]);
            let config = CdsConfig { language: configured.into(), ..CdsConfig::default() };
            assert_eq!(Language::of(&headers, &config), expected, "{accepted}");
        }
    }
}
