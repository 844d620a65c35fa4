//! The scale benchmark at a small size. It fails on any wrong count.

use tessera_tests::tessera;

#[test]
fn the_scale_benchmark_finds_its_records_after_a_bulk_load() {
    tessera(&["bench", "scale", "--studies", "4000", "--records-per-study", "1"]).success().says("peak memory");
}

#[test]
fn every_step_on_an_aged_node_gets_the_right_answers() {
    tessera(&["bench", "scale", "--aged", "400", "--records-per-study", "1"]).success().says("promotion (s)");
}
