//! The data sets of the Storage Commitment Push Model (PS3.4 annex J).

use dicom_dictionary_std::tags;
use dicom_object::InMemDicomObject;
use serde::{Deserialize, Serialize};

use super::identifier::{self, Identifier, sequence, text_element};
use crate::identifiers::{ReceivedUid, Uid};

pub const SOP_CLASS: &str = "1.2.840.10008.1.20.1";
pub const SOP_INSTANCE: &str = "1.2.840.10008.1.20.1.1";
/// The only action type.
pub const REQUEST_COMMITMENT: u16 = 1;

const ALL_COMMITTED: u16 = 1;
const SOME_FAILED: u16 = 2;

/// An object that a device asks about.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reference {
    pub sop_class: String,
    pub sop_instance: String,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    pub transaction: String,
    pub references: Vec<Reference>,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    #[error("the Transaction UID is missing or invalid")]
    Transaction,
    #[error("the Referenced SOP Sequence is empty or lacks a UID")]
    References,
}

impl Request {
    pub fn of(action: &Identifier) -> Result<Self, RequestError> {
        let transaction = Uid::parse(&action.text(tags::TRANSACTION_UID)).map_err(|_| RequestError::Transaction)?;
        let reference = |item: &InMemDicomObject| {
            let uid = |tag| Some(ReceivedUid::from_value(identifier::text(item, tag).as_bytes())?.as_str().to_owned());
            let (sop_class, sop_instance) = (tags::REFERENCED_SOP_CLASS_UID, tags::REFERENCED_SOP_INSTANCE_UID);
            Some(Reference { sop_class: uid(sop_class)?, sop_instance: uid(sop_instance)? })
        };
        let items = identifier::items(&action.data, tags::REFERENCED_SOP_SEQUENCE);
        let references = items.iter().map(reference).collect::<Option<Vec<_>>>().filter(|all| !all.is_empty());
        Ok(Self { transaction: transaction.into(), references: references.ok_or(RequestError::References)? })
    }

    /// The event type and data set of the report. `failures` has a failure reason, or none, for each reference.
    pub fn report(&self, failures: &[Option<u16>], retrieve_ae: &str) -> (u16, InMemDicomObject) {
        let (mut committed, mut failed) = (Vec::new(), Vec::new());
        for (reference, failure) in self.references.iter().zip(failures) {
            let mut item = InMemDicomObject::from_element_iter([
                text_element(tags::REFERENCED_SOP_CLASS_UID, &reference.sop_class),
                text_element(tags::REFERENCED_SOP_INSTANCE_UID, &reference.sop_instance),
            ]);
            if let Some(reason) = failure {
                item.put(text_element(tags::FAILURE_REASON, &reason.to_string()));
            }
            if failure.is_some() { failed.push(item) } else { committed.push(item) }
        }
        let event = if failed.is_empty() { ALL_COMMITTED } else { SOME_FAILED };
        let lists = [(tags::FAILED_SOP_SEQUENCE, failed), (tags::REFERENCED_SOP_SEQUENCE, committed)];
        let lists = lists.into_iter().filter(|(_, items)| !items.is_empty()).map(|(tag, items)| sequence(tag, items));
        let head = [(tags::RETRIEVE_AE_TITLE, retrieve_ae), (tags::TRANSACTION_UID, &self.transaction)];
        let head = head.into_iter().map(|(tag, text)| text_element(tag, text));
        (event, InMemDicomObject::from_element_iter(head.chain(lists)))
    }
}
