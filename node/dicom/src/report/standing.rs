//! Whether a report is final, and which reports it replaces (PS3.3 C.17.2).

use dicom_core::header::Tag;
use dicom_dictionary_std::tags;

use super::ReportError;
use super::tree::{Item, Tree};
use crate::source::Source;
use crate::syntax::TransferSyntax;
use crate::walk::Walker;

#[derive(Debug, PartialEq, Eq)]
pub struct Standing {
    /// It is marked neither as preliminary nor as partial. Many systems never mark a report as verified.
    pub is_final: bool,
    /// SOP Instance UIDs.
    pub predecessors: Vec<String>,
}

fn code(item: &Item, tag: Tag) -> String {
    String::from_utf8_lossy(item.bytes(tag)).trim_matches([' ', '\0']).to_owned()
}

pub fn standing(data_set: Box<dyn Source>, syntax: &TransferSyntax) -> Result<Standing, ReportError> {
    let root = Tree::parse(&mut Walker::new(data_set, syntax.encoding()))?.root;
    let studies = root.items(tags::PREDECESSOR_DOCUMENTS_SEQUENCE).iter();
    let series = studies.flat_map(|study| study.items(tags::REFERENCED_SERIES_SEQUENCE));
    let instances = series.flat_map(|series| series.items(tags::REFERENCED_SOP_SEQUENCE));
    Ok(Standing {
        is_final: code(&root, tags::PRELIMINARY_FLAG) != "PRELIMINARY"
            && code(&root, tags::COMPLETION_FLAG) != "PARTIAL",
        predecessors: instances.map(|instance| code(instance, tags::REFERENCED_SOP_INSTANCE_UID)).collect(),
    })
}
