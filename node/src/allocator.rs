//! The memory allocator, and how soon it returns freed memory to the system.

use std::os::unix::process::CommandExt;
use std::process::Command;

/// The system's took a tenth of a busy core node's time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The default, a second, doubles the peak memory under many clients. A shorter delay than this saves no more, and its
/// page faults slow transfers down.
const PURGE_DELAY_MS: (&str, &str) = ("MIMALLOC_PURGE_DELAY", "100");

/// Replaces this process with itself, with the delay set. mimalloc reads its options before `main`, and only unsafe
/// code can change them later. Returns if the delay is set already, or if that fails, which only costs memory.
pub fn restart_tuned() {
    let ((name, value), mut arguments) = (PURGE_DELAY_MS, std::env::args_os());
    if let (None, Ok(program), Some(first)) = (std::env::var_os(name), std::env::current_exe(), arguments.next()) {
        let _ = Command::new(program).arg0(first).args(arguments).env(name, value).exec();
    }
}
