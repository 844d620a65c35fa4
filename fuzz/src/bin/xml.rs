//! Reads the input as a SOAP envelope, an HL7 v3 message and a document. The invariants are in `v3::exercise`.
#![no_main]

use tessera_hl7::v3::{self, Binding};

const MEGABYTES_MAX: usize = 64;
const SAMPLES: [(&str, &str); 6] = [
    ("PatientInfoRegister", include_str!("../../../node/hl7/samples/v3/patient.xml")),
    ("PatientInfoMerge", include_str!("../../../node/hl7/samples/v3/merge.xml")),
    ("OutPatientInfoAdd", include_str!("../../../node/hl7/samples/v3/visit.xml")),
    ("CheckAppInfoAdd", include_str!("../../../node/hl7/samples/v3/order.xml")),
    ("DocumentRegister", include_str!("../../../node/hl7/samples/v3/registration.xml")),
    ("DocumentRegister", include_str!("../../../node/hl7/samples/v3/report.xml")),
];

libfuzzer_sys::fuzz_target!(init: tessera_fuzz::start(seeds), |input: &[u8]| {
    tessera_fuzz::within_memory(MEGABYTES_MAX, || v3::exercise(input));
});

fn seeds() -> Vec<Vec<u8>> {
    let forms = |(action, message): (&str, &str)| {
        let call = |flag| Binding::new(flag, v3::NAMESPACE, flag).request(&[("action", action), ("message", message)]);
        [message.to_owned(), call(false), call(true)]
    };
    let encodings = |text: String| [encoding_rs::GBK.encode(&text).0.into_owned(), text.into_bytes()];
    SAMPLES.into_iter().flat_map(forms).flat_map(encodings).collect()
}
