//! Runs a county's day and compares every answer with the truth: `make rehearsal`.

use std::process::ExitCode;

use tessera_tests::rehearsal::{Options, rehearse};

fn main() -> ExitCode {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    if arguments.iter().any(|argument| argument == "--help") {
        println!("{}", Options::usage());
        return ExitCode::SUCCESS;
    }
    match Options::parse(&Vec::from_iter(arguments.iter().map(String::as_str))) {
        Ok(options) => {
            let report = rehearse(&options);
            println!("\n{}\n{}. See {}", report.measurements(), report.summary(), options.out.display());
            ExitCode::from(u8::from(!report.has_passed()))
        }
        Err(problem) => {
            eprintln!("{problem}\n\n{}", Options::usage());
            ExitCode::from(2)
        }
    }
}
