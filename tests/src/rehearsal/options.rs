//! The sizes of a rehearsal, and the options that override them.

use std::path::PathBuf;
use std::time::Duration;

/// The longest story has this many consecutive events.
pub const ROUNDS_MIN: usize = 4;

macro_rules! options {
    ($($name:ident: $small:literal, $full:literal, $help:literal;)*) => {
        #[derive(Clone, Debug)]
        pub struct Options {
            $(#[doc = $help] pub $name: usize,)*
            /// Where the page is written.
            pub out: PathBuf,
        }

        impl Options {
            fn sized(is_small: bool) -> Options {
                Options { $($name: if is_small { $small } else { $full },)* out: "target/rehearsal.html".into() }
            }

            fn number(&mut self, option: &str) -> Option<&mut usize> {
                [$((flag(stringify!($name)), &mut self.$name)),*].into_iter().find(|it| it.0 == option).map(|it| it.1)
            }

            /// The arguments that repeat this rehearsal.
            pub fn arguments(&self) -> String {
                [$(format!("{} {}", flag(stringify!($name)), self.$name)),*].join(" ")
            }

            pub fn usage() -> String {
                let rows = [$(format!("{:<20}{:>6}{:>7}  {}", flag(stringify!($name)), $small, $full, $help)),*];
                let synopsis = "make rehearsal ARGS=\"[--size small|full] [--out FILE] [OPTION NUMBER]...\"";
                format!("{synopsis}\n\n{:>26}{:>7}\n{}", "small", "full", rows.join("\n"))
            }
        }
    };
}

options! {
    seed: 1, 1, "Chooses the population, its events and the order of the outages";
    townships: 3, 30, "Sites on the county's node, besides the county hospital";
    east_townships: 2, 15, "The same in the second county, whose node has a light replica";
    newest_entries: 256, 4096, "The ledger entries that the light replica always keeps";
    visits: 46, 3000, "Visits with an order; every story occurs, even if that takes more";
    readings: 16, 2000, "Township studies that the counties read";
    consoles: 8, 300, "Open consoles at the county's node";
    backlog: 100, 20000, "Studies of ten years in the city's PACS";
    backlog_first: 0, 0, "With 1, the day waits for the whole backlog, so that its rate is measured alone";
    rounds: 4, 6, "Parts of the day, each with an outage and a comparison";
    round_seconds: 4, 120, "The time over which a round's events are spread";
    outage_seconds: 3, 40, "The length of an outage; 0 for none";
    deaths: 2, 2, "Of the county's server: the first with a standby, the second with S3 alone; 0 needs no S3";
    idle_seconds: 0, 60, "The time for which idle consoles are measured after the day";
    workers: 8, 24, "Events that can be in progress at once";
    round_trip_ms: 10, 40, "Between any two nodes";
    quiet_ms: 500, 30000, "The nodes' quiet period";
    poll_seconds: 2, 20, "Between the harvest's searches for new studies";
    harvest_rate: 10, 500, "The harvest's queries a second";
    timeout_seconds: 180, 180, "The time without progress after which a wrong answer is a difference";
}

fn flag(name: &str) -> String {
    format!("--{}", name.replace('_', "-"))
}

pub fn seconds(count: usize) -> Duration {
    Duration::from_secs(count as u64)
}

impl Options {
    pub fn small() -> Options {
        Options::sized(true)
    }

    pub fn parse(arguments: &[&str]) -> Result<Options, String> {
        let mut options = Options::sized(arguments.chunks(2).any(|pair| pair == ["--size", "small"]));
        for pair in arguments.chunks(2) {
            match *pair {
                ["--size", "small" | "full"] => {}
                ["--out", file] => options.out = file.into(),
                [name, value] => {
                    let number = options.number(name).ok_or(format!("unknown option: {name} {value}"))?;
                    *number = value.parse().map_err(|_| format!("{name} takes a number, not {value}"))?;
                }
                _ => return Err(format!("{} needs a value", pair[0])),
            }
        }
        if options.rounds < ROUNDS_MIN || options.townships.min(options.east_townships) == 0 || options.workers == 0 {
            return Err(format!(
                "a rehearsal needs at least {ROUNDS_MIN} rounds, a worker and a township in each county"
            ));
        }
        if options.deaths > 2 {
            return Err("the county's server dies at most twice".into());
        }
        Ok(options)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_override_the_size_in_any_order() {
        let options = Options::parse(&["--round-seconds", "9", "--size", "small"]).expect("valid");
        assert_eq!((options.round_seconds, options.visits), (9, Options::small().visits));
        for wrong in [&["--size", "huge"][..], &["--seed"], &["--seed", "x"], &["--rounds", "3"], &["--x", "1"]] {
            assert!(Options::parse(wrong).is_err(), "{wrong:?}");
        }
    }
}
