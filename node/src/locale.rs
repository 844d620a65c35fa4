//! The language of `tessera status`, `tessera doctor` and `tessera oversight verify`.

use tessera_base::say;
use tessera_site::text::Message;

/// As in POSIX, the first of these that is not empty decides.
const VARIABLES: [&str; 3] = ["LC_ALL", "LC_MESSAGES", "LANG"];

fn is_chinese() -> bool {
    let locale = VARIABLES.iter().filter_map(|name| std::env::var(name).ok()).find(|it| !it.is_empty());
    let locale = locale.unwrap_or_default().to_lowercase();
    // The output is UTF-8, which a terminal in another encoding, such as GBK, would garble.
    locale.starts_with("zh") && locale.split_once('.').is_none_or(|(_, encoding)| encoding.starts_with("utf"))
}

pub fn localised(message: &Message) -> String {
    if is_chinese() { message.chinese() } else { message.to_string() }
}

pub fn localised_error(error: anyhow::Error) -> anyhow::Error {
    anyhow::Error::msg(localised(&say::coded(&error)))
}

/// A localised label, padded to `width` columns. A Chinese character takes two.
pub fn column(label: &str, width: usize) -> String {
    let label = localised(&label.into());
    let width = width.saturating_sub(label.chars().filter(|it| !it.is_ascii()).count());
    format!("{label:<width$}")
}
