//! The site's features import downwards only, and form no cycle. `features/mod.rs` lists the layers, and a feature's
//! folder gives its own.
//!
//! Tests are left out. So are the wiring, `internal` and `SiteError`, which may name every feature.

use std::collections::{BTreeMap, BTreeSet};

use crate::cycles::{Imports, first_cycle, named_after};
use crate::tree::Tree;

const SITE: &str = "federation/site/src/";
const ABOVE_ALL: [&str; 5] = ["lib", "site", "error", "internal", "tests"];

fn layers(tree: &Tree) -> Vec<&str> {
    let list = tree.files[&format!("{SITE}features/mod.rs")].lines();
    list.filter_map(|line| line.strip_prefix("mod ")?.strip_suffix(';')).collect()
}

/// The parts of each file's path, and the features and layers that it names.
fn files(tree: &Tree) -> Vec<(Vec<&str>, BTreeSet<&str>)> {
    let mut found = Vec::new();
    for (path, text) in tree.rust_files().filter(|(path, _)| !path.ends_with("tests.rs")) {
        let Some(path) = path.strip_prefix(SITE).and_then(|it| it.strip_suffix(".rs")) else { continue };
        let parts = Vec::from_iter(path.split('/'));
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or(text);
        let depth = parts.len() - 1 - usize::from(parts.last() == Some(&"mod"));
        let mut roots = vec!["features::".to_owned()];
        if parts[0] == "features" && depth > 0 {
            roots.push("super::".repeat(depth));
        }
        if parts[0] == "features" && depth > 1 {
            roots.extend([format!("features::{}::", parts[1]), "super::".repeat(depth - 1)]);
        }
        found.push((parts, roots.iter().flat_map(|root| named_after(code, root)).collect()));
    }
    found
}

pub fn upward_imports(tree: &Tree) -> Vec<String> {
    let (layers, files) = (layers(tree), files(tree));
    let rank = |layer: &str| layers.iter().position(|it| *it == layer);
    let features = BTreeMap::from_iter(files.iter().filter_map(|(parts, _)| match parts[..] {
        ["features", layer, feature, ..] => Some((feature, rank(layer)?)),
        _ => None,
    }));
    let mut found = Vec::new();
    for (parts, names) in files.iter().filter(|(parts, _)| !ABOVE_ALL.contains(&parts[0])) {
        let own = parts.get(1).filter(|_| parts[0] == "features").and_then(|layer| rank(layer)).unwrap_or(0);
        for name in names {
            if let Some(layer) = features.get(name).copied().or(rank(name)).filter(|it| *it > own) {
                found.push(format!("{SITE}{}.rs: imports {name} from the layer {}", parts.join("/"), layers[layer]));
            }
        }
    }
    found
}

pub fn feature_cycle(tree: &Tree) -> Option<String> {
    let mut imports = Imports::new();
    for (parts, names) in files(tree) {
        if let ["features", _, feature, ..] = parts[..] {
            imports.entry(feature).or_default().extend(names.into_iter().filter(|name| *name != feature));
        }
    }
    first_cycle(imports).map(|cycle| format!("these features import each other: {}", cycle.join(" -> ")))
}

#[test]
fn finds_an_import_from_a_higher_layer() {
    for (path, text, is_upward) in [
        ("features/low/a/mod.rs", "use crate::features::b::B;", true),
        ("features/low/a/mod.rs", "use crate::features::{a, b};", true),
        ("features/low/a/mod.rs", "use super::super::b;", true),
        ("features/low/a/deep.rs", "use crate::features::high::b;", true),
        ("store/mod.rs", "fn f() { crate::features::b::g() }", true),
        ("features/low/a/deep.rs", "use super::b;", false),
        ("features/low/a/mod.rs", "/// See [`crate::features::b`].", false),
        ("features/high/c.rs", "use crate::features::{a, b};", false),
        ("site/wiring.rs", "use crate::features::b;", false),
    ] {
        let [list, b, path] = ["features/mod.rs", "features/high/b.rs", path].map(|it| format!("{SITE}{it}"));
        let tree = Tree::of(&[(&list, "mod low;\nmod high;"), (&b, ""), (&path, text)]);
        assert_eq!(upward_imports(&tree).len(), usize::from(is_upward), "{path}: {text}");
    }
}

#[test]
fn finds_a_cycle_within_a_layer() {
    for (path, text, is_cycle) in [
        ("c.rs", "use crate::features::a::A;", true),
        ("c.rs", "pub use crate::features::{a, d};", true),
        ("c.rs", "use crate::features::low::a;", true),
        ("c.rs", "use super::a;", true),
        ("c/mod.rs", "fn f() { g(super::a::A) }", true),
        ("c/deep.rs", "use super::super::a;", true),
        ("c/deep.rs", "use super::super::super::a;", true),
        ("c/mod.rs", "#[cfg(test)]\nmod tests;\nuse crate::features::a;", true),
        ("c/deep.rs", "use super::a;", false),
        ("c/deep.rs", "use crate::features::c::C;", false),
        ("c.rs", "/// See [`crate::features::a`].", false),
        ("c/tests.rs", "use crate::features::a;", false),
        ("d.rs", "use crate::features::{a, b, c};", false),
    ] {
        let [a, b, path] = ["a.rs", "b/x.rs", path].map(|it| format!("{SITE}features/low/{it}"));
        let tree = Tree::of(&[(&a, "use crate::features::b;"), (&b, "use crate::features::c;"), (&path, text)]);
        let expected = is_cycle.then_some("these features import each other: a -> b -> c -> a");
        assert_eq!(feature_cycle(&tree).as_deref(), expected, "{path}: {text}");
    }
}
