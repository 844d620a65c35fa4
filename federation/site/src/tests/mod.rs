//! Tests of the workflows on several sites that share a ledger. Start with [`harness`].

mod accounts;
mod audit;
mod authorship;
mod clock;
mod consents;
mod crosswalk;
mod deadlines;
mod denials;
mod errors;
mod harness;
mod history;
mod issuer_scoping;
mod lookup_log;
mod patient_keys;
mod population;
mod receipts;
mod registrar;
mod retries;
mod statistics;
mod supervisor;
mod unreadable;
mod workers;
mod working_copies;
