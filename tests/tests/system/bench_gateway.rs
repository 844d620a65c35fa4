//! The gateway benchmark at its smallest, beside Orthanc. It fails on any wrong answer of either server.

use tessera_tests::{cache_folder, tessera};

#[test]
fn the_gateway_benchmark_measures_every_row() {
    let orthanc = cache_folder().join("orthanc").display().to_string();
    let scale = "bench gateway --slices 4 --studies 9 --large-studies 99 --rounds 1 --poll-seconds 1 --orthanc";
    let arguments: Vec<&str> = scale.split(' ').chain([orthanc.as_str()]).collect();
    let printed = tessera(&arguments).success().says("DICOMweb plugin 1.").says("with 99 studies").stdout;
    assert!(printed.contains("recognisable elsewhere"), "{printed}");
    assert_eq!(printed.matches("times Orthanc's speed").count(), 18, "{printed}");
    assert_eq!(printed.matches("  floor ").count(), 22, "{printed}");
    let shares = printed.lines().filter_map(|it| it.strip_suffix(" % of its size")?.rsplit(' ').next()?.parse().ok());
    assert_eq!(Vec::from_iter(shares.map(|percent: f64| percent < 80.0)), [false, false, true, true], "{printed}");
}
