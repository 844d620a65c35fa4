//! Reads the input as a signature, a certificate, a revocation list and a time stamp response. `run.sh` makes the seeds.
#![no_main]

use tessera_pki::{RevocationList, Signature};

const MEGABYTES_MAX: usize = 64;

libfuzzer_sys::fuzz_target!(init: tessera_fuzz::start(Vec::new), |input: &[u8]| {
    tessera_fuzz::within_memory(MEGABYTES_MAX, || check(input));
});

fn check(input: &[u8]) {
    let _ = (tessera_pki::identify(input), tessera_pki::summarise(input), RevocationList::parse(input));
    let _ = (tessera_pki::parse_root(&String::from_utf8_lossy(input)), tessera_pki::timestamp::token(input));
    tessera_pki::exercise_constraints(input);
    let signature = Signature { container: input.to_vec(), ..Signature::default() };
    assert!(signature.verify(b"report", &[], 0).is_err(), "a signature is valid without a trusted root");
}
