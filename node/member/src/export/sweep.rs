//! Brings the files of an earlier run up to date, because studies may have been corrected or deleted since.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use tessera_site::features::image_export::{Category, ImageExport, Verdict};

use super::layout::{self, DRAFT_EXTENSION, IMAGES, SET_APART};
use crate::backup::target;

/// Below [`SET_APART`]: files that the source no longer has. They may be the last copy.
const OUTDATED: &str = "outdated";

pub(super) struct Sweep<'a> {
    pub plan: &'a ImageExport,
    pub site: &'a str,
    pub root: &'a Path,
    /// The hashes in the names of the quarantined objects.
    pub quarantined: &'a BTreeSet<u64>,
}

impl Sweep<'_> {
    /// Returns the number of outdated files.
    pub fn run(&self) -> anyhow::Result<u64> {
        let outdated = self.root.join(SET_APART).join(OUTDATED);
        let folders = [outdated, self.root.join(IMAGES), self.root.join(SET_APART)];
        folders.iter().filter(|it| it.exists()).map(|it| self.visit(it)).sum()
    }

    fn visit(&self, folder: &Path) -> anyhow::Result<u64> {
        let (mut outdated, mut names) = (0, Vec::new());
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            if entry.file_type()?.is_dir() && name != OUTDATED {
                outdated += self.visit(&entry.path())?;
            } else if name.strip_suffix(DRAFT_EXTENSION).and_then(layout::parse).is_some() {
                target::remove(&entry.path())?;
            } else if layout::parse(&name).is_some() {
                names.push(name);
            }
        }
        if folder.starts_with(self.root.join(layout::category_folder(Category::Quarantined))) {
            names.retain(|it| layout::parse(it).is_some_and(|(_, hash)| !self.quarantined.contains(&hash)));
        }
        if !names.is_empty() {
            outdated += self.sort_study(folder, &names)?;
        }
        // This succeeds only for an empty folder.
        drop(fs::remove_dir(folder));
        Ok(outdated)
    }

    fn sort_study(&self, folder: &Path, names: &[String]) -> anyhow::Result<u64> {
        let study = folder.file_name().unwrap_or_default();
        let verdict = self.plan.judge(&layout::unescape(&study.to_string_lossy()).unwrap_or_default())?;
        let mut wanted = BTreeMap::<String, PathBuf>::new();
        if let Verdict::Export(it) = &verdict
            && it.site == self.site
        {
            let place = |object| (layout::file_name(&it.description, object), layout::path(&it.description, object));
            wanted.extend(it.objects.iter().map(place));
        }
        let uids = BTreeSet::from_iter(wanted.keys().filter_map(|it| Some(layout::parse(it)?.0)));
        let mut outdated = 0;
        for name in names {
            let (from, is_replaced) = (folder.join(name), layout::parse(name).is_some_and(|it| uids.contains(it.0)));
            let to = match wanted.get(name) {
                Some(path) => self.root.join(path),
                None if is_replaced || matches!(verdict, Verdict::Deleted) => {
                    target::remove(&from)?;
                    continue;
                }
                None => {
                    outdated += 1;
                    self.root.join(SET_APART).join(OUTDATED).join(study).join(name)
                }
            };
            if from != to {
                target::rename(&from, &to)?;
            }
        }
        Ok(outdated)
    }
}
