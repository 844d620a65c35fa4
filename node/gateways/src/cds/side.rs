//! Finds the side of the body in an order's text and in its `bodySite`.

use serde_json::Value;

use super::fhir::{codes, descriptions, list, mentions};

/// 双 also means dual source, dual energy and two phases.
const NO_SIDES: [&str; 3] = ["双源", "双能", "双期"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    Left,
    Right,
    Both,
}

impl Side {
    const ALL: [Self; 3] = [Self::Left, Self::Right, Self::Both];

    /// In Chinese, and then in English.
    fn words(self) -> [&'static str; 2] {
        match self {
            Self::Left => ["左", "left"],
            Self::Right => ["右", "right"],
            Self::Both => ["双", "bilateral"],
        }
    }

    fn snomed_code(self) -> &'static str {
        match self {
            Self::Left => "7771000",
            Self::Right => "24028007",
            Self::Both => "51440002",
        }
    }

    fn together(sides: impl Iterator<Item = Self>) -> Option<Self> {
        sides.reduce(|one, other| if one == other { one } else { Self::Both })
    }

    pub fn of_text(text: &str) -> Option<Self> {
        let text = NO_SIDES.iter().fold(text.replace("两侧", "双"), |text, word| text.replace(word, " "));
        let is_named =
            |side: &Self| mentions(&text, &side.words()) || (*side == Self::Both && mentions(&text, &["both"]));
        Self::together(Self::ALL.into_iter().filter(is_named))
    }

    pub fn of_body_sites(sites: &Value) -> Option<Self> {
        let coded = list(sites).iter().flat_map(codes);
        let coded = coded.filter_map(|code| Self::ALL.into_iter().find(|side| side.snomed_code() == code));
        Self::together(coded.chain(list(sites).iter().flat_map(descriptions).filter_map(Self::of_text)))
    }

    pub fn added_to(self, text: &str) -> String {
        let [chinese, english] = self.words();
        if text.is_ascii() { format!("{english} {text}") } else { format!("{chinese}侧{text}") }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::Side::*;
    use super::*;

    #[test]
    fn a_body_site_names_its_side_by_code_or_in_words() {
        for (sites, expected) in [
            (json!([{"coding": [{"code": "7771000"}]}]), Some(Left)),
            (json!([{"coding": [{"code": "1", "display": "Structure of RIGHT knee"}]}]), Some(Right)),
            (json!({"text": "左膝"}), Some(Left)),
            (json!([{"text": "左膝"}, {"text": "右膝"}]), Some(Both)),
            (json!([{"text": "双侧乳腺"}]), Some(Both)),
            (json!([{"text": "both knees"}]), Some(Both)),
            (json!([{"text": "upright, cleft palate"}]), None),
            (json!([{"text": "双源CT"}]), None),
            (Value::Null, None),
        ] {
            assert_eq!(Side::of_body_sites(&sites), expected, "{sites}");
        }
    }
}
