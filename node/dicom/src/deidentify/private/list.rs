//! Reads `safe.txt`, the list of what the Retain Safe Private option keeps.

use std::sync::LazyLock;

use dicom_core::header::VR;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Plain,
    /// Separated by `|`.
    Forms(&'static str),
    /// Code strings of the standard's words.
    Terms,
    /// Siemens's position of an image in the reconstruction's loops, such as `X_2_1_1_1_1_7_1_1`.
    Indices,
    /// GE's b-value, to which some releases add a billion.
    Offset,
    /// Canon's `b=1000(0.6,0.0,0.8)`.
    Gradient,
    Csa,
    Protocol,
}

#[derive(Clone, Copy)]
pub struct Rule {
    pub vr: VR,
    pub values_max: usize,
    pub kind: Kind,
}

pub struct Section {
    /// `None` for the content of a structure.
    group: Option<u16>,
    titles: &'static str,
    rules: Vec<(&'static str, Rule)>,
}

static SECTIONS: LazyLock<Vec<Section>> = LazyLock::new(|| parse(include_str!("safe.txt")).unwrap_or_default());

fn parse(text: &'static str) -> Option<Vec<Section>> {
    let mut sections = Vec::new();
    for line in text.lines().filter(|it| !it.is_empty() && !it.starts_with('#')) {
        if let Some(head) = line.strip_prefix('[').and_then(|it| it.strip_suffix(']')) {
            let (group, titles) = head.split_once(' ').unwrap_or(("", head));
            sections.push(Section { group: u16::from_str_radix(group, 16).ok(), titles, rules: Vec::new() });
            continue;
        }
        let (line, kind) = match line.split_once(" @") {
            Some((line, "terms")) => (line, Kind::Terms),
            Some((line, "indices")) => (line, Kind::Indices),
            Some((line, "offset")) => (line, Kind::Offset),
            Some((line, "gradient")) => (line, Kind::Gradient),
            Some((line, "csa")) => (line, Kind::Csa),
            Some((line, "protocol")) => (line, Kind::Protocol),
            Some(_) => return None,
            None => line.split_once(" = ").map_or((line, Kind::Plain), |(line, forms)| (line, Kind::Forms(forms))),
        };
        let mut words = line.split(' ');
        let rule = Rule { vr: words.next()?.parse().ok()?, values_max: words.next()?.parse().ok()?, kind };
        sections.last_mut()?.rules.extend(words.map(|name| (name, rule)));
    }
    Some(sections)
}

pub fn section(group: Option<u16>, title: &str) -> Option<&'static Section> {
    SECTIONS.iter().find(|it| it.group == group && it.titles.split('|').any(|it| it == title))
}

impl Section {
    pub fn named(&self, name: &str) -> Option<Rule> {
        self.rules.iter().find(|it| has_form(name, it.0)).map(|it| it.1)
    }

    pub fn numbered(&self, number: u32) -> Option<Rule> {
        self.rules.iter().find(|it| u32::from_str_radix(it.0, 16) == Ok(number)).map(|it| it.1)
    }
}

/// In the form, `%` stands for up to four digits.
pub fn has_form(text: &str, form: &str) -> bool {
    let mut rest = text.as_bytes();
    for wanted in form.bytes() {
        let length = match wanted {
            b'%' => rest.iter().take(4).take_while(|it| it.is_ascii_digit()).count(),
            _ => usize::from(rest.first() == Some(&wanted)),
        };
        if length == 0 {
            return false;
        }
        rest = &rest[length..];
    }
    rest.is_empty()
}
