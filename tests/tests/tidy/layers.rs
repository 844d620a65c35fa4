//! The site's features import downwards only. `features/mod.rs` lists the layers, and a feature's folder gives its own.
//!
//! Tests are left out. So are the wiring and `SiteError`, which name every feature.

use std::collections::BTreeMap;

use crate::cycles::named_after;
use crate::tree::Tree;

const SITE: &str = "federation/site/src/";
const ABOVE_ALL: [&str; 4] = ["lib", "site", "error", "tests"];

pub fn upward_imports(tree: &Tree) -> Vec<String> {
    let list = tree.files[&format!("{SITE}features/mod.rs")].lines();
    let layers = Vec::from_iter(list.filter_map(|line| line.strip_prefix("mod ")?.strip_suffix(';')));
    let rank = |layer: &str| layers.iter().position(|it| *it == layer);
    let files = tree.rust_files().filter(|(path, _)| !path.ends_with("tests.rs"));
    let files = files.filter_map(|(path, text)| Some((path.strip_prefix(SITE)?.strip_suffix(".rs")?, text)));
    let files = Vec::from_iter(files.map(|(path, text)| (Vec::from_iter(path.split('/')), text)));
    let features = BTreeMap::from_iter(files.iter().filter_map(|(parts, _)| match parts[..] {
        ["features", layer, feature, ..] => Some((feature, rank(layer)?)),
        _ => None,
    }));
    let mut found = Vec::new();
    for (parts, text) in files.iter().filter(|(parts, _)| !ABOVE_ALL.contains(&parts[0])) {
        let own = parts.get(1).filter(|_| parts[0] == "features").and_then(|layer| rank(layer)).unwrap_or(0);
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or(text);
        let depth = parts.len() - 1 - usize::from(parts.last() == Some(&"mod"));
        let relative = (parts[0] == "features" && depth > 0).then(|| "super::".repeat(depth));
        for name in relative.iter().map(String::as_str).chain(["features::"]).flat_map(|it| named_after(code, it)) {
            if let Some(layer) = features.get(name).copied().or(rank(name)).filter(|it| *it > own) {
                found.push(format!("{SITE}{}.rs: imports {name} from the layer {}", parts.join("/"), layers[layer]));
            }
        }
    }
    found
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
