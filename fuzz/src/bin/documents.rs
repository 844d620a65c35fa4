//! Reads the input as each clinical document that a federation governs.
#![no_main]

use tessera_clinical::consultation::{self, hosting, roster};
use tessera_clinical::{accreditation, catalogue, directory, quality, settings};

const MEGABYTES_MAX: usize = 128;

libfuzzer_sys::fuzz_target!(init: tessera_fuzz::start(seeds), |input: &[u8]| {
    tessera_fuzz::within_memory(MEGABYTES_MAX, || check(&String::from_utf8_lossy(input)));
});

fn check(text: &str) {
    let _ = (catalogue::Catalogue::parse(text), catalogue::Catalogue::parse_published(text));
    let _ = (accreditation::Accreditation::parse(text), settings::Settings::parse(text), quality::Rules::parse(text));
    let _ = (hosting::Hosting::parse(text), roster::Roster::parse(text), consultation::settings::Settings::parse(text));
    let _ = (directory::parse::<String>(text), directory::parse_scopes::<String>(text));
}

fn seeds() -> Vec<Vec<u8>> {
    let catalogue = String::from_iter(catalogue::STARTER.split_inclusive('\n').take(30));
    let experts =
        roster::EMPTY.to_owned() + "a,测试甲,chief,county,3A,2030-06-30,有,,chest,周一至周五 8点半-17:30,8,\n";
    let samples = [
        catalogue.as_str(),
        accreditation::DEFAULT,
        settings::DEFAULT_SETTINGS,
        hosting::DEFAULT,
        experts.as_str(),
        consultation::settings::DEFAULT,
        include_str!("../../../policy/clinical/data/national-quality-rules.toml"),
        "site,name,city,county,alliances\ncounty-a,示例医院,示例市,示例县,示例医共体\n",
    ];
    samples.iter().map(|it| it.as_bytes().to_vec()).collect()
}
