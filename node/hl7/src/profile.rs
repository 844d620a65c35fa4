//! Where one sender puts the values whose place differs between hospital systems.

use std::fmt;
use std::str::FromStr;

use crate::message::{Field, Group};
use crate::{TestKind, Zone};

/// A component of a field, written as `PID-19` or `ZPI-2.1`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldPath {
    pub(crate) segment: String,
    pub(crate) field: usize,
    pub(crate) component: usize,
}

impl FromStr for FieldPath {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let position = |text: &str| text.parse().ok().filter(|it| (1..100).contains(it));
        let parse = || {
            let (segment, rest) = text.trim().split_once(['-', '.'])?;
            let (field, component) = rest.split_once(['.', '-']).unwrap_or((rest, "1"));
            let is_name = segment.len() == 3 && segment.bytes().all(|it| it.is_ascii_alphanumeric());
            let segment = is_name.then(|| segment.to_ascii_uppercase())?;
            Some(Self { segment, field: position(field)?, component: position(component)? })
        };
        parse().ok_or_else(|| format!("{text:?} is not a field; write it like PID-19 or ZPI-2.1"))
    }
}

impl fmt::Display for FieldPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.segment, self.field)
    }
}

impl FieldPath {
    pub(crate) fn field_in<'a>(&self, group: &Group<'a>) -> Field<'a> {
        group.field(&self.segment, self.field)
    }

    /// From the group if it has the segment, and otherwise from the whole message.
    pub(crate) fn value(&self, group: &Group<'_>, body: &Group<'_>) -> String {
        let field = if group.has(&self.segment) { self.field_in(group) } else { self.field_in(body) };
        field.component(self.component)
    }
}

/// Each setting that is present replaces the standard places.
#[derive(Clone, Debug, Default)]
pub struct Profile {
    pub patient_id: Option<FieldPath>,
    /// The type code or assigning authority of the repetition that is the patient ID.
    pub patient_id_type: Option<String>,
    pub resident_id: Option<FieldPath>,
    /// The type code or assigning authority of the repetition that is the resident ID number.
    pub resident_id_type: Option<String>,
    pub visit: Option<FieldPath>,
    pub accession: Option<FieldPath>,
    /// A flag that the patient was told about access to other hospitals' images.
    pub notice: Option<FieldPath>,
    /// The codes or names of the laboratory and pathology tests whose results are kept.
    pub tests: Vec<(String, TestKind)>,
    /// The zone of times that name none.
    pub sender_zone: Option<Zone>,
    /// The zone to which times are converted.
    pub local_zone: Option<Zone>,
}
