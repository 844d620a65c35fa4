//! The command `tessera verify-media`.

use std::io::Write;

use anyhow::{Context, ensure};
use tessera_services::media::verify::{self, Verified};

use crate::cli;

pub fn run(options: &cli::VerifyMedia) -> anyhow::Result<()> {
    let Verified { statement: it, files, faults, ignored } =
        verify::verify(&options.media).with_context(|| format!("cannot verify {}", options.media.display()))?;
    let is_expected = options.key.as_ref().is_none_or(|key| key.trim().eq_ignore_ascii_case(&it.key));
    ensure!(is_expected, "the media are signed with another key, {}; do not rely on them", it.key);
    // A stranger's text must not control the terminal.
    let say = |line: String| writeln!(std::io::stdout(), "{}", line.replace(char::is_control, " "));
    for path in &ignored {
        say(format!("unsigned system file, not checked: {path}"))?;
    }
    for (fault, path) in &faults {
        say(format!("{fault}: {path}"))?;
    }
    ensure!(faults.is_empty(), "the media differ from what was signed; ask the hospital for new ones");
    say(format!("all {files} files are as signed on {}", it.issued))?;
    say(format!("study: {} {} {}", it.patient_name, it.study_date, it.description))?;
    say(match options.key {
        Some(_) => format!("issuer: {}, confirmed by the given key", it.hospital),
        None => format!("issuer NOT confirmed: ask {} whether its key is {}, or pass --key", it.hospital, it.key),
    })?;
    if let Some(holder) = &it.copy_of {
        say(format!("this is a copy of a study of {holder}"))?;
    }
    if it.incomplete {
        say("the hospital lacked some of the study's images".to_owned())?;
    }
    Ok(say(format!("later corrections: {}", it.url.as_deref().unwrap_or("ask the hospital")))?)
}
