//! Imaging orders from the hospital information system.
//!
//! - [`Orders`] places, changes and closes them, lists the worklist, and finds the study that a report is about
//! - [`OrderFollowUp`] checks each for recognisable studies and prefetches priors, in the ordering clinician's name
//! - [`Reception`] registers patients and examinations at a site that has no such system

mod accessions;
mod answered;
mod audience;
pub(crate) mod authorship;
mod book;
mod booked;
mod captures;
mod carried;
mod closing;
pub(crate) mod conditions;
mod contacts;
mod false_dates;
mod follow_up;
mod grounds;
pub(crate) mod order;
mod overtaken;
pub(crate) mod patients;
mod plan;
mod reception;
mod rechecks;
mod removals;
mod repeats;
mod scan_time;
mod screening;
mod service;
mod studies;
mod unchecked;
mod unmerge;
mod unnumbered;
mod waits;

use strum::{IntoStaticStr, VariantNames};

use crate::message;

pub use crate::features::reports::CaptureRefusal;
pub use crate::features::work_items::OrderId;
pub use accessions::{AccessionCache, AccessionSearch, worklist_accession};
pub(crate) use book::OrderBook;
pub(crate) use booked::{BOOKED_STUDIES, Booked, filing, note_for_referrer};
pub use captures::{CaptureTargets, NewCapture};
pub use contacts::{Contacts, Referral};
pub use follow_up::OrderFollowUp;
pub use order::{Order, OrderDetails, OrderState, Step};
pub use patients::TodaysPatient;
pub(crate) use reception::{BOOKING_USER, Placement, Referred, Visit};
pub use reception::{Booking, NewBooking, Prompted, Reception, StatedPatient};
pub(crate) use repeats::{DELETION_DAYS_MAX, Repeats, UNNUMBERED_DAYS_MAX, repeated_prompts};
pub(crate) use scan_time::{local_instant, performed_at};
pub use screening::{Answered, Exposure};
pub(crate) use screening::{ContrastRecord, PersonIds};
pub use service::{OrderChange, OrderRequest, Orders, Treating, Unapplied};
pub use studies::ReportSubject;
pub(crate) use waits::STUDY_WAITS;

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "order.", serialize_all = "snake_case")]
pub enum OrderError {
    #[error("{}", message!("this site has {} open orders, which is the limit", book::ORDERS_MAX))]
    TooMany,
    #[error("the number belongs to another patient's order; cancel that order, or use a new number")]
    OtherPatient,
    #[error("the study is another patient's; correct the report, or the study's patient")]
    StudyOfOtherPatient,
    #[error("{}", message!("the study and the report disagree on the patient's {_0}; correct either"))]
    Contradicted(String),
    #[error("the patient has several studies with this accession number; send the Study Instance UID")]
    AmbiguousStudy,
    #[error("{0} is missing or invalid")]
    Invalid(&'static str),
    #[error("no such registration; it may have expired")]
    NotFound,
    #[error("the registration was cancelled, or its images have arrived")]
    Closed,
    #[error("the patient is already registered for this examination on that day")]
    Duplicate,
    #[error("this site knows the patient under another name, sex or birth date")]
    DetailsDiffer,
    #[error("the resident ID number is another patient's, or this patient has another")]
    NumberDisputed,
    #[error("only a registrar can link this patient ID to a resident ID number")]
    NeedsRegistrar,
    #[error("somebody else has changed this entry; read it again before you change it")]
    Changed,
    #[error("another hospital has booked this examination; change it on its referral")]
    Booked,
}
