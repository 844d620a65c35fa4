//! The two judgements of a study's quality: the rules' technical result, and a reviewer's grade.

use std::str::FromStr;

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

/// The technical result, best first. The order of variants is part of the disk and wire formats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Outcome {
    Pass,
    Warning,
    Fail,
}

/// 甲乙丙丁, best first. Only 丁 is not diagnostic. The order of variants is part of the disk and wire formats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, IntoStaticStr)]
pub enum Grade {
    A,
    B,
    C,
    D,
}

impl Outcome {
    pub const ALL: [Self; 3] = [Self::Pass, Self::Warning, Self::Fail];

    pub fn name(self) -> &'static str {
        self.into()
    }
}

impl Grade {
    pub const ALL: [Self; 4] = [Self::A, Self::B, Self::C, Self::D];

    pub fn letter(self) -> &'static str {
        self.into()
    }

    pub const fn chinese(self) -> &'static str {
        match self {
            Self::A => "甲",
            Self::B => "乙",
            Self::C => "丙",
            Self::D => "丁",
        }
    }

    pub fn meets(self, required: Self) -> bool {
        self <= required && self != Self::D
    }
}

impl FromStr for Grade {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim().trim_end_matches(['级', '等', '片']);
        let is_named = |grade: &Self| text == grade.chinese() || text.eq_ignore_ascii_case(grade.letter());
        Self::ALL.into_iter().find(is_named).ok_or("the grade must be 甲, 乙, 丙 or 丁, or A to D")
    }
}
