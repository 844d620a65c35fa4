//! Reads the input as a consent code, a recovery sheet and a PEM file.
#![no_main]

#[allow(dead_code, clippy::format_in_format_args)]
#[path = "../../../federation/site/src/features/access/consent/code_text.rs"]
mod code_text;
#[path = "../../../node/base/src/tls/pem.rs"]
mod pem;
#[path = "../../../node/member/src/off_site/recovery_code.rs"]
mod recovery_code;

// Stands in for the site's macro, which `code_text` imports.
use std::format as message;

const MEGABYTES_MAX: usize = 32;

libfuzzer_sys::fuzz_target!(init: tessera_fuzz::start(seeds), |input: &[u8]| {
    tessera_fuzz::within_memory(MEGABYTES_MAX, || check(input));
});

fn check(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    if let Ok((site, code)) = code_text::parse(&text) {
        let printed = format!("{site}/{}", code.reveal().as_str());
        assert_eq!(code_text::parse(&printed), Ok((site, code)));
    }
    let _ = (pem::normalised(input), recovery_code::read(&text));
    // A mutated line fails its checksum, so the input also becomes the content of valid lines.
    let _ = recovery_code::numbered_lines(input.to_vec()).and_then(|it| recovery_code::read(&it));
    if let Ok(code) = recovery_code::write(input) {
        let typed = code.to_lowercase().replace('0', "O");
        assert_eq!(recovery_code::read(&typed).expect("our own code"), input);
    }
}

fn seeds() -> Vec<Vec<u8>> {
    vec![
        "county-a/0123-4567-89AB-CDEF".into(),
        "ｃｏｕｎｔｙ－ａ、Ol23—4567 89ab cdef".into(),
        recovery_code::write(&[7; 50]).expect("a code").into_bytes(),
        vec![1, 0, 2, 0, 0, 0, 0, 7, 7],
        pem::encoded(&[0x30, 0x81, 1, 0, 0x30, 2, 0x30, 0]).replace("CERT", "TRUSTED CERT").into_bytes(),
    ]
}
