//! What all fuzz targets share: writing the seeds, and a limit on the memory that one input may take.

use std::path::Path;

use peak_alloc::PeakAlloc;

#[global_allocator]
static ALLOCATOR: PeakAlloc = PeakAlloc;

/// Writes the seeds into the corpus that `TESSERA_FUZZ_CORPUS` names, before libFuzzer reads it.
pub fn start(seeds: fn() -> Vec<Vec<u8>>) {
    // libFuzzer's hook aborts even on a panic that the code under test catches. One that escapes still aborts.
    std::panic::set_hook(Box::new(|panic| eprintln!("{}", panic.to_string().replace('\n', " "))));
    let Some(corpus) = std::env::var_os("TESSERA_FUZZ_CORPUS") else { return };
    for (number, seed) in seeds().iter().enumerate() {
        std::fs::write(Path::new(&corpus).join(format!("seed-{number}")), seed).expect("the corpus is writable");
    }
}

/// Runs `check`, and fails if it ever held more than `megabytes` of heap.
pub fn within_memory(megabytes: usize, check: impl FnOnce()) {
    let before = ALLOCATOR.current_usage();
    ALLOCATOR.reset_peak_usage();
    check();
    let taken = ALLOCATOR.peak_usage().saturating_sub(before);
    assert!(taken <= megabytes << 20, "the input took {taken} bytes of memory; the limit is {megabytes} MiB");
}
