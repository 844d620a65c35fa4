//! The small size of `make rehearsal`. `TESSERA_SEED` chooses another day.

use tessera_tests::rehearsal::{Kind, Options, rehearse};
use tessera_tests::{Scratch, cache_folder};

#[test]
fn a_small_county_s_day_agrees_with_the_truth_and_planted_faults_do_not() {
    let scratch = Scratch::new();
    let seed = std::env::var("TESSERA_SEED").map_or(1, |seed| seed.parse().expect("TESSERA_SEED is a number"));
    // tests/suite.py says so when SeaweedFS could not be installed.
    let deaths = if cache_folder().join("state/s3-missing").exists() { 0 } else { Options::small().deaths };
    let options = Options { seed, deaths, out: scratch.path().join("rehearsal.html"), ..Options::small() };
    let report = rehearse(&options);
    assert!(report.differences.is_empty(), "{:#?}", report.differences);
    assert!(report.has_passed(), "a planted fault was missed: {:#?}", report.planted);
    let page = std::fs::read_to_string(&options.out).expect("the page");
    assert_eq!(page.matches("until the county serves").count(), deaths);
    let of_the_day = [Kind::History, Kind::Offer, Kind::Worklist, Kind::Alert, Kind::Figure, Kind::Oversight];
    let of_the_year =
        [Kind::Pixels, Kind::Report, Kind::Access, Kind::Expiry, Kind::Storage, Kind::Research, Kind::FollowUp];
    for kind in of_the_day.into_iter().chain(of_the_year) {
        assert!(report.answers[&kind].exact > 0, "no answer of the kind {kind:?} was exact");
        let (_, fault, caught) = report.planted.iter().find(|it| it.0 == kind).expect("a planted fault");
        assert!(caught.first().is_some_and(|difference| page.contains(difference)), "missed: {fault}");
    }
}
