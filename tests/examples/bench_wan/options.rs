//! The benchmark's command line.

use std::ops::RangeInclusive;
use std::path::PathBuf;

pub const USAGE: &str = "\
Usage: bench_wan [OPTIONS]

  --only PARTS        Some of slow, fast, orthanc, compression, stored, loopback and memory, separated by commas.
                      `orthanc` adds its transfers to slow (10 Mbit/s) and fast (200 Mbit/s)
  --megabytes N       The size of the CT study [default: 300]
  --object-mib N      The size of the memory part's object [default: 1536]
  --rounds N          Rounds of the slow and loopback parts [default: 3]
  --baseline FILE     Another tessera program, measured side by side on loopback
  --congestion NAME   TCP's congestion control on the link, such as cubic or bbr [default: the kernel's]";

const PARTS: [&str; 7] = ["slow", "fast", "orthanc", "compression", "stored", "loopback", "memory"];

pub struct Options {
    parts: Vec<String>,
    pub megabytes: u32,
    pub object_mib: u32,
    pub rounds: u32,
    pub baseline: Option<PathBuf>,
    pub congestion: Option<String>,
}

impl Options {
    pub fn parse(mut arguments: impl Iterator<Item = String>) -> Result<Options, String> {
        let parts = PARTS.map(str::to_owned).to_vec();
        let mut options =
            Options { parts, megabytes: 300, object_mib: 1_536, rounds: 3, baseline: None, congestion: None };
        while let Some(name) = arguments.next() {
            let value = arguments.next().ok_or(format!("{name} is no option, or lacks its value"))?;
            let number = |range: RangeInclusive<u32>| {
                let number = value.parse().ok().filter(|number| range.contains(number));
                number.ok_or(format!("{name} must be between {} and {}", range.start(), range.end()))
            };
            match name.as_str() {
                "--only" if value.split(',').all(|part| PARTS.contains(&part)) => {
                    options.parts = value.split(',').map(str::to_owned).collect();
                }
                "--megabytes" => options.megabytes = number(1..=1_000)?,
                "--object-mib" => options.object_mib = number(1..=4_000)?,
                "--rounds" => options.rounds = number(1..=100)?,
                "--baseline" => {
                    options.baseline = Some(std::fs::canonicalize(&value).map_err(|error| format!("{value}: {error}"))?)
                }
                "--congestion" if value.chars().all(|c| c.is_ascii_alphanumeric()) => options.congestion = Some(value),
                _ => return Err(format!("invalid option: {name} {value}")),
            }
        }
        Ok(options)
    }

    pub fn has(&self, part: &str) -> bool {
        self.parts.iter().any(|selected| selected == part)
    }
}
