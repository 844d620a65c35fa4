//! The language of the commands' output.

use tessera_base::say;
pub use tessera_base::say::localised;

pub fn localised_error(error: anyhow::Error) -> anyhow::Error {
    anyhow::Error::msg(localised(&say::coded(&error)))
}

/// A localised label, padded to `width` columns. A Chinese character takes two.
pub fn column(label: &str, width: usize) -> String {
    let label = localised(&label.into());
    let width = width.saturating_sub(label.chars().filter(|it| !it.is_ascii()).count());
    format!("{label:<width$}")
}
