//! Compares the manual's generated tables with their sources. `TESSERA_GOLDEN=write` updates the pages.

pub(super) mod corrections;

fn path(page: &str) -> String {
    format!("{}/../../docs/reference/{page}.md", std::env::var("CARGO_MANIFEST_DIR").unwrap())
}

pub(super) fn check_page(page: &str, text: &str) {
    if std::env::var("TESSERA_GOLDEN").is_ok_and(|it| it == "write") {
        std::fs::write(path(page), text).unwrap();
    }
    assert!(std::fs::read_to_string(path(page)).is_ok_and(|it| it == text), "run this test with TESSERA_GOLDEN=write");
}

/// The tables follow the page's markers, in order. The rest of the page is edited in place.
fn check_tables(page: &str, tables: impl IntoIterator<Item = String>) {
    let marker =
        format!("<!-- Generated from federation/site/src/tests/manual/{page}.rs with TESSERA_GOLDEN=write. -->");
    let mut blocks = Vec::from_iter(std::fs::read_to_string(path(page)).unwrap().split("\n\n").map(str::to_owned));
    let places =
        Vec::from_iter((1..blocks.len()).filter(|at| blocks[at - 1] == marker && blocks[*at].starts_with('|')));
    let tables = Vec::from_iter(tables);
    assert_eq!(places.len(), tables.len(), "{page}.md needs a marker and a table for each generated table");
    for (at, table) in places.into_iter().zip(tables) {
        blocks[at] = table;
    }
    check_page(page, &blocks.join("\n\n"));
}

fn markdown(header: &[&'static str], rows: impl Iterator<Item = Vec<&'static str>>) -> String {
    let lines = [header.to_vec(), vec!["---"; header.len()]].into_iter().chain(rows).map(|cells| {
        assert_eq!(cells.len(), header.len(), "{}", cells[0]);
        format!("| {} |", cells.join(" | "))
    });
    Vec::from_iter(lines).join("\n")
}
