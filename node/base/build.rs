//! Embeds the descriptions of the configuration keys.

use std::io::Result;
use std::path::PathBuf;

fn main() -> Result<()> {
    let out = PathBuf::from(std::env::var_os("OUT_DIR").expect("cargo sets it"));
    std::fs::write(out.join("config_structs.txt"), config_structs()?)
}

/// The struct definitions of the configuration, with the doc comments of their fields.
fn config_structs() -> Result<String> {
    println!("cargo::rerun-if-changed=src/config.rs\ncargo::rerun-if-changed=src/config");
    let sections = std::fs::read_dir("src/config")?.map(|entry| Ok(entry?.path()));
    let mut files: Vec<PathBuf> = sections.chain([Ok("src/config.rs".into())]).collect::<Result<_>>()?;
    files.retain(|file| file.extension().is_some_and(|extension| extension == "rs"));
    files.sort();
    let mut structs = String::new();
    for file in files {
        for rest in std::fs::read_to_string(file)?.split("\npub struct ").skip(1) {
            structs += &format!("pub struct {}\n}}\n", rest.split("\n}").next().unwrap_or_default());
        }
    }
    Ok(structs)
}
