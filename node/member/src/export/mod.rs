//! Exports the own images of a stopped node or a backup as DICOM files. The site decides which, and where they go.

mod audit;
mod destination;
mod file;
mod layout;
mod manifest;
mod packs;
mod scratch;
mod sweep;
mod writing;

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use indicatif::ProgressBar;
use tessera_base::home::Home;
use tessera_base::say;
use tessera_base::time::now_ms;
use tessera_site::message;

pub use self::audit::collect_records;
use self::destination::Destination;
pub use self::layout::category_folder;
pub use self::manifest::label;
pub use self::scratch::Origin;
use self::scratch::Scratch;
pub use self::writing::Exported;
use self::writing::Writing;
use crate::backup::source::resolve;

#[non_exhaustive]
pub struct Export {
    to: PathBuf,
    /// Gets the audit record, if it is the directory of the exported node.
    node: Home,
    user: String,
    /// The same for each run into one directory, so that a run removes what a killed one has left.
    pub scratch: PathBuf,
    /// `None` for all.
    pub site: Option<String>,
    /// Further directories with the node's restriction journal.
    pub journals: Vec<PathBuf>,
}

impl Export {
    pub fn new(node: Home, user: String, to: &Path, scratch: &Path) -> anyhow::Result<Self> {
        let to = PathBuf::from_iter(resolve(to)?.components());
        let name = format!("tessera-export-{}", &blake3::hash(to.as_os_str().as_encoded_bytes()).to_hex()[..16]);
        Ok(Self { to, node, user, scratch: resolve(scratch)?.join(name), site: None, journals: Vec::new() })
    }

    fn wants(&self, site: &str) -> bool {
        self.site.as_ref().is_none_or(|it| it == site)
    }

    /// Continues an earlier run into the same directory. Blocks, and needs a tokio runtime.
    pub fn run(&self, origin: Origin, progress: &ProgressBar) -> anyhow::Result<Exported> {
        let source = resolve(origin.root())?;
        for (inner, outer) in [(&self.to, &source), (&self.scratch, &source), (&self.scratch, &self.to)] {
            ensure!(!inner.starts_with(outer), message!("{} must not be inside {}", inner.display(), outer.display()));
        }
        let source_ms = if let Origin::Backup(_, snapshot) = &origin { snapshot.created_ms } else { now_ms() };
        let mut destination = Destination::claim(&self.to)?;
        let mut scratch = Scratch::claim(&self.scratch)?;
        let member = scratch.open(origin, &self.journals, progress)?;
        if let Some(site) = &self.site {
            let sites = Vec::from_iter(member.config.site.iter().map(|it| it.id.as_str()));
            ensure!(sites.contains(&site.as_str()), message!("--site must be one of: {}", sites.join(", ")));
        }
        let plan = member.site.image_export()?;
        destination.begin(member.node.to_string(), source_ms)?;
        if let Some(advice) = audit::leave(self, &member, &source)? {
            // At once, because the export may never finish.
            progress.suspend(|| say::error(&say::localised(&advice)));
        }
        let written = Writing::new(self, &member, &plan, progress).run();
        let mut exported =
            written.context("the export is not finished; remove the cause and run it again to continue")?;
        (exported.notes, exported.faults) = (scratch.notes.clone(), scratch.faults.clone());
        destination.finish(exported.is_complete())?;
        Ok(exported)
    }
}
