//! The rows that are sent to the node, and its answer.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CrosswalkLine {
    pub line: u64,
    /// Issuer (empty: the site's), patient ID, kind, value, name, sex and birth date.
    pub fields: [String; 7],
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CrosswalkDone {
    pub rows: u64,
    pub new: u64,
    /// Rows that can link studies: accepted, and not contradicted by all of the patient's images.
    pub usable: u64,
    /// Accepted rows whose patient ID has no study in the archive yet.
    pub without_studies: u64,
    /// Rows that were refused, with line and cause.
    pub refused: Vec<(u64, String)>,
    /// Rows that contradict images in the archive. Those studies are not linked.
    pub contradicted: Vec<(u64, String)>,
    /// Rows that were accepted with a warning.
    pub doubtful: Vec<(u64, String)>,
    /// Patients whose registered studies got a new link.
    pub linked_patients: u64,
    pub removed: u64,
}

/// Part of the cause of a refused row whose number looks rounded and may be intact.
pub const MAY_BE_REAL: &str = "but its check digit is right";

impl CrosswalkDone {
    /// Adds the result of another part of the same file.
    pub fn add(&mut self, part: &CrosswalkDone) {
        self.rows += part.rows;
        self.new += part.new;
        self.usable += part.usable;
        self.without_studies += part.without_studies;
        self.linked_patients += part.linked_patients;
        self.removed += part.removed;
        self.refused.extend(part.refused.iter().cloned());
        self.contradicted.extend(part.contradicted.iter().cloned());
        self.doubtful.extend(part.doubtful.iter().cloned());
    }
}
