//! Embeds the catalogue of messages, unless this is a development build that reads it from `TESSERA_CHECKOUT`.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

fn main() -> io::Result<()> {
    println!("cargo::rustc-check-cfg=cfg(reads_checkout)");
    println!("cargo::rerun-if-env-changed=TESSERA_CHECKOUT");
    let checkout = match env::var("PROFILE").as_deref() {
        Ok("debug") => env::var("TESSERA_CHECKOUT").unwrap_or_default(),
        _ => String::new(),
    };
    println!("cargo::rustc-env=CHECKOUT={checkout}");
    let embeds = checkout.is_empty();
    if embeds {
        println!("cargo::rerun-if-changed=messages");
    } else {
        println!("cargo::rustc-cfg=reads_checkout");
    }
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets it"));
    for name in ["messages.txt", "indirect.txt", "commands.txt", "errors.txt"] {
        let content = if embeds { fs::read(Path::new("messages").join(name))? } else { Vec::new() };
        fs::write(out.join(name), content)?;
    }
    Ok(())
}
