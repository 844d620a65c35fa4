//! Imports between the top-level modules of a node crate point one way, so that each can be read after those below it.
//!
//! Tests are left out. So are the library crates, whose module paths are released.

use std::collections::{BTreeMap, BTreeSet};

use crate::tree::{LAYERS, Tree};

pub type Imports<'a> = BTreeMap<&'a str, BTreeSet<&'a str>>;

pub fn cycles(tree: &Tree) -> Vec<String> {
    let folders = LAYERS.iter().map(|layer| format!("node/{layer}/src/")).chain(["node/src/".to_owned()]);
    let cycle_in = |folder: String| {
        let cycle = first_cycle(imports(tree, &folder))?;
        Some(format!("{folder}: these modules import each other: {}", cycle.join(" -> ")))
    };
    folders.filter_map(cycle_in).collect()
}

fn imports<'a>(tree: &'a Tree, folder: &str) -> Imports<'a> {
    let mut imports = Imports::new();
    for (path, text) in tree.rust_files().filter(|(path, _)| !path.ends_with("tests.rs") && !path.contains("/tests/")) {
        let Some(path) = path.strip_prefix(folder) else { continue };
        let module = path.split(['/', '.']).next().unwrap_or(path);
        let depth = path.trim_end_matches("/mod.rs").split('/').count();
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or(text);
        let named = ["crate::".to_owned(), "super::".repeat(depth)].map(|root| named_after(code, &root));
        imports.entry(module).or_default().extend(named.into_iter().flatten().filter(|name| *name != module));
    }
    imports
}

/// The first segment of each path that continues `root`, outside comments.
pub fn named_after<'a>(code: &'a str, root: &str) -> Vec<&'a str> {
    let word = |text: &'a str| text.trim_start().split(|c: char| !c.is_alphanumeric() && c != '_').next();
    let is_comment = |at: usize| code[..at].rsplit('\n').next().is_some_and(|line| line.contains("//"));
    let mut names = Vec::new();
    for (at, _) in code.match_indices(root).filter(|(at, _)| !is_comment(*at)) {
        let rest = &code[at + root.len()..];
        names.extend(word(rest));
        let mut depth = 0;
        for (at, character) in rest.char_indices() {
            depth += i32::from(character == '{') - i32::from(character == '}');
            match (depth, character) {
                (0, _) => break,
                (1, '{' | ',') => names.extend(word(&rest[at + 1..])),
                _ => {}
            }
        }
    }
    names
}

pub fn first_cycle(mut imports: Imports<'_>) -> Option<Vec<&str>> {
    let modules = Vec::from_iter(imports.keys().copied());
    modules.into_iter().find_map(|module| cycle_from(&mut imports, &mut vec![module]))
}

/// Removes the imports that it follows, so that each module is searched once.
fn cycle_from<'a>(imports: &mut Imports<'a>, path: &mut Vec<&'a str>) -> Option<Vec<&'a str>> {
    for next in imports.remove(path.last()?)? {
        let seen = path.iter().position(|module| *module == next);
        path.push(next);
        let cycle = seen.map(|first| path[first..].to_vec()).or_else(|| cycle_from(imports, path));
        if cycle.is_some() {
            return cycle;
        }
        path.pop();
    }
    None
}

#[test]
fn finds_a_cycle_however_the_import_is_written() {
    for (path, text, is_cycle) in [
        ("c.rs", "use crate::a::A;", true),
        ("c.rs", "use super::a;", true),
        ("c/mod.rs", "fn f() { super::a::g() }", true),
        ("c/deep.rs", "use super::super::a::A;", true),
        ("c/deep.rs", "use crate::{\n    d::{D, E},\n    a,\n};", true),
        ("c/deep.rs", "use super::a;", false),
        ("c.rs", "use crate::{d::{D, a}, e};", false),
        ("c.rs", "/// See [`crate::a`].", false),
        ("c.rs", "#[cfg(test)]\nmod tests {\n    use crate::a;\n}", false),
        ("c/tests.rs", "use crate::a;", false),
        ("c/tests/more.rs", "use crate::a;", false),
    ] {
        let path = format!("node/base/src/{path}");
        let (a, b) = (("node/base/src/a.rs", "use crate::b;"), ("node/base/src/b/x.rs", "use crate::c::C;"));
        let expected = is_cycle.then_some("node/base/src/: these modules import each other: a -> b -> c -> a");
        assert_eq!(cycles(&Tree::of(&[a, b, (&path, text)])).first().map(String::as_str), expected, "{path}: {text}");
    }
}
