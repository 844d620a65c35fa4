//! Measures transfers between two nodes over a slow, long link, beside Orthanc's peer transfer. `make bench-wan` runs it
//! against the release build.
//!
//! Each node has its own network namespace. A relay delays frames by 20 ms each way, and a token bucket limits the
//! rate, without random loss. The benchmark stops if the link proves better than stated. The real images come from the
//! public package pydicom-data. The CT repeats its least compressible slice; blocks are compressed independently, so
//! the repetition gains nothing.

mod isolation;
mod link;
mod options;
mod orthanc_peers;
mod pair;
mod parts;

use std::process::ExitCode;

use options::{Options, USAGE};

fn main() -> ExitCode {
    if std::env::args().any(|argument| argument == "--help") {
        println!("{USAGE}");
        return ExitCode::SUCCESS;
    }
    match Options::parse(std::env::args().skip(1)) {
        Ok(options) => isolation::run(|| parts::run(&options)),
        Err(problem) => {
            eprintln!("{problem}\n\n{USAGE}");
            ExitCode::from(2)
        }
    }
}
