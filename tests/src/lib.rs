//! The black-box harness: starts the built `tessera` program and other people's DICOM tools as processes, waits for
//! what should happen, kills them without warning, and shows their logs when a test fails.
//!
//! It knows the program only as a user does, by its command line, its sockets and its files; it must never depend on
//! the crates. Invariants: every wait has a deadline; every process started is dead when its handle is dropped; ports
//! are on loopback, or in network namespaces that nobody else reaches. What a test started is printed with the log's end
//! if the test panics.

mod browser;
mod calendar;
mod cases;
mod chance;
mod clients;
mod county;
mod device;
mod federation;
mod files;
mod kept;
mod meeting;
mod network;
mod node;
mod orthanc;
mod port;
mod process;
mod program;
pub mod rehearsal;
mod s3;
mod samples;
mod scratch;
mod settling;
mod socket;
mod wait;
mod web;

// Only for its features; see Cargo.toml.
use url as _;

pub use browser::{Browser, Visit};
pub use calendar::{compact_days_ago, days_ago, days_ahead};
pub use cases::{Case, run_cases};
pub use chance::Chance;
pub use clients::{
    Answer, cache_folder, curl, dcmtk, page, python, python_command, python_program, retrieve, storescu_answers,
    tests_folder,
};
pub use county::{Booking, County};
pub use device::Devices;
pub use federation::{
    A, ALLIANCE, B, C, D, Examination, Federation, Person, Phantom, REGULATOR, join_all, study_entries, ticket,
};
pub use files::{Stored, copy_directory, files_below, files_with, flip, largest, put_back, stored_below, stored_with};
pub use kept::{kept_exactly, registered_once};
pub use meeting::{MEETING_SEATS, hold_meeting};
pub use network::{Network, Place, forward_web_port};
pub use node::{Node, Ports, Role, SMALL_DISKS, START_DEADLINE, Seat, WORK_DEADLINE, entries_of, warns};
pub use orthanc::Orthanc;
pub use port::free_port;
pub use process::Process;
pub use program::{Outcome, build_folder, run, tessera, tessera_program, viewer_folder};
pub use s3::S3;
pub use samples::{
    DataSet, RealFile, Sample, assert_same_data_sets, ct_study, data_sets, large_object, objects, real_files,
    real_studies, small_objects,
};
pub use scratch::Scratch;
pub use socket::call_socket;
pub use wait::{let_pass, poll, wait_until};
pub use web::{Client, Reply};
