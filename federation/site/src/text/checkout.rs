//! Reads the catalogue and the console from the checkout in development, so that editing them compiles nothing.
//!
//! Every other build embeds them, and reads no file here. `build.rs` decides.

/// The content of a file of the repository, or `None` if this build embeds it.
///
/// # Panics
/// If the checkout is gone, because the program is incomplete without it.
pub fn read_from_checkout(path: &str) -> Option<Vec<u8>> {
    // packaging/build.sh refuses a program that contains this text.
    const REMEDY: &str = "this development program needs its checkout: run `make build` there";
    if !cfg!(reads_checkout) {
        return None;
    }
    let path = format!("{}/{path}", env!("CHECKOUT"));
    Some(std::fs::read(&path).unwrap_or_else(|error| panic!("cannot read {path}: {error}; {REMEDY}")))
}
