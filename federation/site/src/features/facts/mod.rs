//! What this node knows about its patients and studies. The audited operations that change it are in the layers above,
//! and so are the public paths of these types.

pub(crate) mod classification;
pub(crate) mod emergencies;
pub(crate) mod encounter_book;
pub(crate) mod look_book;
pub(crate) mod pacs;
pub(crate) mod patients;
pub(crate) mod provenance;
pub(crate) mod visibility;
pub(crate) mod work_items;
