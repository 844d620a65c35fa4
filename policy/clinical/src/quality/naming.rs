//! Checks protocol names and descriptions against an agreed convention.

use serde::Deserialize;

use super::Remark;
use super::series::Series;

/// Patterns that a message lists.
const PATTERNS_SHOWN: usize = 4;

#[derive(Clone, Copy, Debug, Deserialize)]
pub enum Field {
    ProtocolName,
    SeriesDescription,
    StudyDescription,
}

/// A name must match one of the patterns, if there are any, and contain all the words. Both are in upper case.
#[derive(Clone, Debug)]
pub struct Naming {
    pub field: Field,
    pub patterns: Vec<String>,
    pub words: Vec<String>,
}

/// The message never quotes the name, since operators sometimes type patient data into it.
pub fn check(series: &Series<'_>, naming: &Naming) -> Option<Remark> {
    let (name, english, chinese) = match naming.field {
        Field::ProtocolName => (&series.first.protocol_name, "protocol name", "协议名称"),
        Field::SeriesDescription => (&series.first.series_description, "series description", "序列描述"),
        Field::StudyDescription => (&series.first.study_description, "study description", "检查描述"),
    };
    let name = name.to_uppercase();
    let (english, chinese) = if name.is_empty() {
        (format!("the {english} is empty"), format!("{chinese}为空"))
    } else if !naming.patterns.is_empty() && !naming.patterns.iter().any(|pattern| matches(pattern, &name)) {
        let shown: Vec<&str> = naming.patterns.iter().take(PATTERNS_SHOWN).map(String::as_str).collect();
        let shown = shown.join(", ") + if naming.patterns.len() > PATTERNS_SHOWN { ", …" } else { "" };
        (format!("the {english} matches no agreed pattern: {shown}"), format!("{chinese}不符合命名规范：{shown}"))
    } else {
        let word = naming.words.iter().find(|word| !name.contains(*word))?;
        (format!("the {english} must contain \"{word}\""), format!("{chinese}应包含“{word}”"))
    };
    Some(Remark::found(series.images.len(), english, chinese))
}

/// Whether all of `name` matches a pattern in which `*` stands for any text.
fn matches(pattern: &str, name: &str) -> bool {
    let mut parts = pattern.split('*');
    let Some(rest) = name.strip_prefix(parts.next().unwrap_or_default()) else { return false };
    let Some(last) = parts.next_back() else { return rest.is_empty() };
    let rest = parts.try_fold(rest, |rest, part| rest.split_once(part).map(|(_, after)| after));
    rest.is_some_and(|rest| rest.ends_with(last))
}
