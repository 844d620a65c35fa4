//! The coded values of a structured report.

use dicom_dictionary_std::tags;

use super::ReportError;
use super::tree::{Item, Tree};
use crate::source;
use crate::syntax::TransferSyntax;
use crate::walk::Walker;

fn collect(item: &Item, found: &mut Vec<String>) {
    for code in item.items(tags::CONCEPT_CODE_SEQUENCE) {
        let value = [code.bytes(tags::CODE_VALUE), code.bytes(tags::LONG_CODE_VALUE)].concat();
        found.push(String::from_utf8_lossy(&value).trim_matches([' ', '\0']).to_owned());
    }
    item.items(tags::CONTENT_SEQUENCE).iter().for_each(|it| collect(it, found));
}

/// The values of the CODE items at any depth, without their concept names.
pub fn coded_values(data_set: &[u8], syntax: &TransferSyntax) -> Result<Vec<String>, ReportError> {
    let tree = Tree::parse(&mut Walker::new(source::in_memory(data_set, syntax), syntax.encoding()))?;
    let mut found = Vec::new();
    collect(&tree.root, &mut found);
    Ok(found)
}
