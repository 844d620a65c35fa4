//! Embeds the built console, patient's page and viewer patches. Empty files stand in for those that are not built, so
//! that `cargo build` works without Node.js, and for all in a development build that reads them from `TESSERA_CHECKOUT`.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

const BUILT: &str = "../console/dist";
const FILES: [&str; 8] = [
    "index.html",
    "app.js.gz",
    "app.css.gz",
    "portal.html",
    "portal.js.gz",
    "portal.css.gz",
    "ohif.js",
    "ohif_film.js",
];

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-env-changed=TESSERA_CHECKOUT");
    let is_development = env::var("PROFILE").as_deref() == Ok("debug");
    let embeds = !is_development || env::var("TESSERA_CHECKOUT").unwrap_or_default().is_empty();
    if embeds {
        println!("cargo::rerun-if-changed={BUILT}");
    }
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets it"));
    for name in FILES {
        let source = Path::new(BUILT).join(name);
        let content = if embeds && source.try_exists()? { fs::read(source)? } else { Vec::new() };
        fs::write(out.join(name), content)?;
    }
    Ok(())
}
