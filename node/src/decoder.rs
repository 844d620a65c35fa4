//! The program as its own image decoder: the node starts it with one argument and talks to it through pipes.

use std::process::{Command, ExitCode};

use rustix::process::{Resource, Rlimit, setrlimit};
use tessera_dicom::pixels::worker;

const ARGUMENT: &str = "--decode-frames";
/// Enough for the largest frame in JPEG 2000.
const MEMORY_BYTES_MAX: u64 = 960 << 20;

/// Serves as a decoder if this process was started as one. Otherwise arranges for its decoders, and returns `None`.
pub fn run_if_asked() -> Option<ExitCode> {
    if std::env::args_os().nth(1).is_none_or(|argument| argument != ARGUMENT) {
        worker::isolate(command);
        return None;
    }
    // A core dump would hold a patient's image. A limit that cannot be set is lower already.
    for (resource, limit) in [(Resource::Data, MEMORY_BYTES_MAX), (Resource::Core, 0)] {
        let _ = setrlimit(resource, Rlimit { current: Some(limit), maximum: Some(limit) });
    }
    let served = worker::serve(&mut std::io::stdin().lock(), &mut std::io::stdout().lock());
    let is_closed = served.is_err_and(|error| error.kind() == std::io::ErrorKind::UnexpectedEof);
    Some(if is_closed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// This path stays the running program when an upgrade replaces its file.
fn command() -> Command {
    let mut command = Command::new("/proc/self/exe");
    // The allocator would otherwise reserve more than the limit at once.
    command.arg(ARGUMENT).env("MIMALLOC_ARENA_RESERVE", "32MiB");
    command
}
