//! `tessera demo`: three hospitals, two townships and a regulator as four local processes, and the whole story.
//!
//! Everything is done as a user would do it: this program's own commands on real processes, DICOM by DCMTK's
//! `storescu` where it is installed. Each step says what it did with the figures of this very run, and fails the
//! demo when what should happen does not. The patients are generated and obviously so. Only the regulator's
//! past year is written into the ledger directly, before the nodes start.
//!
//! However the demo ends, its nodes end with it. Their directories go unless somebody wants to see them: `--keep`, or a
//! step that failed. Only `kill -9` of the demo leaves its temporary directory behind.

pub(crate) mod account;
pub(crate) mod agreements;
mod algorithm;
mod consultation;
mod county;
pub(crate) mod federation;
mod film;
mod functions;
mod his;
mod histories;
mod meeting;
mod new_reports;
pub(crate) mod oversight;
pub(crate) mod past;
mod recognition;
mod referral;
mod research;
pub(crate) mod scans;
mod sign_ins;
pub(crate) mod story;
mod teaching;
mod tour;

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use clap::Args;
use federation::Federation;
use tessera_api::clock::{self, ClockConfirmation, ClockState};
use tessera_base::config::ArchiveConfig;
use tessera_base::ending::Ending;
use tessera_base::time::{now_ms, rfc3339};

/// What the whole story writes, in bytes: four databases take most of it.
const STORY_BYTES: u64 = 1536 << 20;
const CLOCK_CHECK_INTERVAL: std::time::Duration = std::time::Duration::from_secs(5);

/// Where the nodes lie; a temporary directory goes when this is dropped.
enum Root {
    Temporary(tempfile::TempDir),
    Kept(PathBuf),
}

impl Root {
    fn make(keep: Option<PathBuf>) -> anyhow::Result<Self> {
        let Some(keep) = keep else {
            return Ok(Self::Temporary(tempfile::Builder::new().prefix("tessera-demo-").tempdir()?));
        };
        std::fs::create_dir_all(&keep).with_context(|| keep.display().to_string())?;
        let is_empty = std::fs::read_dir(&keep).with_context(|| keep.display().to_string())?.next().is_none();
        ensure!(is_empty, "{} is not empty; choose another directory with --keep", keep.display());
        Ok(Self::Kept(keep))
    }

    fn path(&self) -> &Path {
        match self {
            Self::Temporary(directory) => directory.path(),
            Self::Kept(directory) => directory,
        }
    }

    /// Keeps it in any case. Returns where it lies.
    fn keep(self) -> PathBuf {
        match self {
            Self::Temporary(directory) => directory.keep(),
            Self::Kept(directory) => directory,
        }
    }
}

/// How the demo came to its end.
enum Told {
    /// The story, and with `--once` no more than that.
    Whole,
    /// Somebody ended it; whether after the story.
    Ended {
        signal: &'static str,
        after_story: bool,
    },
    Failed(anyhow::Error),
}

/// Runs the story; with `once` it ends after it, otherwise the nodes stay until Ctrl-C.
pub async fn run(options: Demo) -> anyhow::Result<()> {
    let mut ending = Ending::listen()?;
    let root = Root::make(options.keep)?;
    check_room(root.path(), free_bytes(root.path())?)?;
    let mut federation = Federation::plan(root.path(), options.viewer)?;
    let told = tell(&mut federation, root.path(), options.data.as_deref(), options.once, &mut ending).await;
    federation.stop().await;
    match told {
        Told::Whole | Told::Ended { after_story: true, .. } => Ok(()),
        Told::Ended { signal, .. } => Err(anyhow::anyhow!("the demo was interrupted by {signal} before its last step")),
        Told::Failed(error) => {
            Err(error
                .context(format!("the demo failed; the nodes and their logs are kept in {}", root.keep().display())))
        }
    }
}

async fn tell(federation: &mut Federation, root: &Path, data: Option<&Path>, once: bool, ending: &mut Ending) -> Told {
    let story = async {
        federation.initialise().await?;
        county::add_sites(federation)?;
        let last_month = oversight::past().found(federation, root).await?;
        if !once {
            film::enable_portal(federation)?;
            consultation::shorten_tally_interval(federation)?;
        }
        federation.start_all().await?;
        let experts = story::tell(federation, root, data, last_month).await?;
        if once { Ok(None) } else { sign_ins::prepare(federation, root, experts).await.map(Some) }
    };
    let told = tokio::select! {
        told = story => told,
        signal = ending.asked() => return Told::Ended { signal, after_story: false },
    };
    match told {
        Err(error) => Told::Failed(error),
        Ok(None) => Told::Whole,
        Ok(Some(address)) => {
            federation.print_addresses();
            tour::announce(&address);
            tokio::select! {
                signal = ending.asked() => Told::Ended { signal, after_story: true },
                never = confirm_held_clocks(federation) => match never {},
            }
        }
    }
}

/// A laptop that sleeps pauses its virtual machines, whose clocks then step. The demo has no operator to confirm that.
async fn confirm_held_clocks(federation: &Federation) -> std::convert::Infallible {
    loop {
        tokio::time::sleep(CLOCK_CHECK_INTERVAL).await;
        for index in 0..federation.members.len() {
            let state = federation.call(index, clock::clock_status()).await.map(|it| it.state);
            if matches!(state, Ok(ClockState::Held | ClockState::Waiting)) {
                drop(federation.call(index, clock::confirm_clock(ClockConfirmation { time: rfc3339(now_ms()) })).await);
            }
        }
    }
}

fn free_bytes(directory: &Path) -> anyhow::Result<u64> {
    let found = rustix::fs::statvfs(directory).with_context(|| directory.display().to_string())?;
    Ok(found.f_bavail.saturating_mul(found.f_frsize))
}

/// The nodes refuse images when little is free, in the middle of the story; so it is said before.
fn check_room(directory: &Path, free: u64) -> anyhow::Result<()> {
    let needed = ArchiveConfig::default().free_bytes_min + STORY_BYTES;
    let (free_mb, needed_mb) = (free / 1_000_000, needed / 1_000_000);
    ensure!(
        free >= needed,
        "only {free_mb} MB are free in {}, but the demo needs {needed_mb} MB, because nodes refuse images when their \
         disk is nearly full; choose a directory on another disk with --keep or TMPDIR",
        directory.display()
    );
    Ok(())
}

#[derive(Args)]
pub struct Demo {
    /// Also import the DICOM files in this directory
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// Exit after the last step instead of running until Ctrl-C; the exit code shows whether all steps passed
    #[arg(long)]
    pub once: bool,
    /// Create the nodes in this directory and keep them; it must be empty or not exist [default: a temporary directory]
    #[arg(long, value_name = "DIR")]
    pub keep: Option<PathBuf>,
    /// Directory of the prebuilt OHIF viewer [default: the one installed with the program]
    #[arg(long, env = "TESSERA_VIEWER_DIR", value_name = "DIR")]
    pub viewer: Option<PathBuf>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nearly_full_disk_is_named_before_anything_starts() {
        let error = check_room(Path::new("/tmp"), 1_000_000_000).expect_err("too little").to_string();
        assert!(error.contains("only 1000 MB are free in /tmp") && error.contains("--keep"), "{error}");
        assert!(check_room(Path::new("/tmp"), 4_000_000_000).is_ok());
    }
}
