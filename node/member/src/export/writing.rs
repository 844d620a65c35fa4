//! Goes through the studies and the quarantine, with one study in memory at a time.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use anyhow::Context;
use indicatif::ProgressBar;
use tessera_archive::Archive;
use tessera_base::workers;
use tessera_base::{locked, say};
use tessera_consensus::SiteId;
use tessera_site::catalogue::{self, Description};
use tessera_site::features::image_export::{Category, ExportedObject, ExportedStudy, ImageExport, Verdict};
use tessera_site::internal::ExportRefusals;
use tessera_site::message;
use tessera_site::text::Message;
use tessera_storage::pixels::{ObjectHash, StoreError};

use super::file::{self, Outcome};
use super::manifest::{self, Counts, Manifest};
use super::sweep::Sweep;
use super::{Export, layout};
use crate::backup::repository::names_in;
use crate::member::Member;

const PAGE_STUDIES: usize = 256;
/// Files that are written at once, so that they share the disk's syncs.
const THREADS: usize = 8;
const NAMED_MAX: usize = 20;

#[derive(Default)]
#[non_exhaustive]
pub struct Exported {
    pub studies: u64,
    pub files: BTreeMap<Category, u64>,
    pub bytes: u64,
    /// The files that an earlier run wrote.
    pub kept: u64,
    /// Files of an earlier run that the source no longer has.
    pub outdated: u64,
    pub deleted_studies: u64,
    pub moved_studies: u64,
    pub studies_in_pacs: u64,
    pub unreadable: u64,
    /// The first unreadable objects. The manifest has all.
    pub named: Vec<Message>,
    pub notes: Vec<Message>,
    /// What else may make the export wrong or incomplete.
    pub faults: Vec<Message>,
}

impl Exported {
    pub fn is_complete(&self) -> bool {
        self.unreadable == 0 && self.faults.is_empty()
    }
}

pub(super) struct Writing<'a> {
    export: &'a Export,
    archive: &'a Archive,
    plan: &'a ImageExport,
    refusals: ExportRefusals,
    progress: &'a ProgressBar,
    manifests: BTreeMap<String, Manifest>,
    done: Exported,
}

impl<'a> Writing<'a> {
    pub fn new(export: &'a Export, member: &'a Member, plan: &'a ImageExport, progress: &'a ProgressBar) -> Self {
        let archive = &*member.archive;
        let refusals = tessera_site::internal::export_refusals(&member.site);
        Self { export, archive, plan, refusals, progress, manifests: BTreeMap::new(), done: Exported::default() }
    }

    pub fn run(mut self) -> anyhow::Result<Exported> {
        let (view, plan, mut after) = (self.archive.catalogue().view(), self.plan, String::new());
        self.progress.reset();
        self.progress.set_length(catalogue::totals(view)?.bytes);
        self.sweep()?;
        while let page = catalogue::studies_after(view, &after, PAGE_STUDIES)?
            && !page.is_empty()
        {
            for study in page {
                after = study.description.study;
                match self.export.wants(&study.site).then(|| plan.judge(&after)).transpose()? {
                    Some(Verdict::Export(it)) => self.write_study(*it)?,
                    Some(Verdict::Deleted) => self.done.deleted_studies += 1,
                    Some(Verdict::MovedAway) => self.done.moved_studies += 1,
                    _ => {}
                }
                self.progress.inc(study.bytes);
            }
        }
        plan.for_each_quarantined(|site, it| match self.export.wants(site) {
            true => self.write_folder(site, &it.record.description, std::slice::from_ref(&it), ""),
            false => Ok(()),
        })?;
        self.manifests.into_values().try_for_each(Manifest::finish)?;
        Ok(self.done)
    }

    fn sweep(&mut self) -> anyhow::Result<()> {
        let mut quarantined = BTreeSet::new();
        self.plan.for_each_quarantined(|_, it| {
            quarantined.extend(layout::parse(&layout::file_name(&it.record.description, &it)).map(|(_, hash)| hash));
            anyhow::Ok(())
        })?;
        for site in names_in(&self.export.to)? {
            let root = self.export.to.join(&site);
            if self.export.wants(&site) && site.parse::<SiteId>().is_ok() && root.is_dir() {
                self.manifest(&site)?;
                self.done.outdated +=
                    Sweep { plan: self.plan, site: &site, root: &root, quarantined: &quarantined }.run()?;
            }
        }
        Ok(())
    }

    fn manifest(&mut self, site: &str) -> anyhow::Result<&mut Manifest> {
        Ok(match self.manifests.entry(site.to_owned()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(Manifest::create(&self.export.to.join(site))?),
        })
    }

    fn write_study(&mut self, mut study: ExportedStudy) -> anyhow::Result<()> {
        // An image that the PACS has deleted may have left the cache before.
        let was_freed = |it: &ExportedObject| {
            it.category == Category::Withdrawn
                && matches!(self.archive.pixels().forgotten(&ObjectHash::blake3(it.record.hash)), Ok(Some(_)))
        };
        study.objects.retain(|it| !was_freed(it));
        // The order of arrival is the order in the packs.
        study.objects.sort_by_key(|it| (it.category, it.record.receipt.received_ms));
        let ExportedStudy { site, description, objects, .. } = &study;
        let notes = manifest::notes(&study, self.refusals.of_study(&description.study)?);
        self.done.studies += u64::from(!objects.is_empty());
        self.done.studies_in_pacs += u64::from(study.is_in_pacs);
        if objects.is_empty() {
            self.manifest(site)?.add_folder(description, study.category, &notes, Counts::default())?;
        }
        let mut folders = objects.chunk_by(|one, other| one.category == other.category);
        folders.try_for_each(|objects| self.write_folder(site, description, objects, &notes))
    }

    /// The objects have one category, and there is at least one.
    fn write_folder(
        &mut self,
        site: &str,
        study: &Description,
        objects: &[ExportedObject],
        notes: &str,
    ) -> anyhow::Result<()> {
        let (root, archive, outcomes) = (self.export.to.join(site), self.archive, Mutex::new(BTreeMap::new()));
        workers::for_each_on(THREADS.min(objects.len()), objects.iter().enumerate(), |(index, object), _| {
            let path = root.join(layout::path(study, object));
            let outcome = file::write(archive, study, object, &path);
            let outcome = outcome.with_context(|| message!("cannot write {}", path.display()))?;
            locked(&outcomes).insert(index, outcome);
            Ok(())
        })?;
        let (mut counts, category) = (Counts::default(), objects[0].category);
        for (object, outcome) in objects.iter().zip(locked(&outcomes).values()) {
            self.done.kept += u64::from(matches!(outcome, Outcome::Kept(_)));
            match outcome {
                Outcome::Written(bytes) | Outcome::Kept(bytes) => {
                    (counts.files, counts.bytes) = (counts.files + 1, counts.bytes + bytes);
                    self.manifest(site)?.add_file(study, object, *bytes)?;
                }
                Outcome::Unreadable(error) => {
                    let (why, sop) = (cause(error), &object.record.description.sop_instance);
                    counts.unreadable += 1;
                    self.manifest(site)?.add_unreadable(study, object, &why)?;
                    if self.done.named.len() < NAMED_MAX {
                        self.done.named.push(message!("object {sop} of study {} was not exported: {why}", study.study));
                    }
                }
            }
        }
        *self.done.files.entry(category).or_default() += counts.files;
        self.done.bytes += counts.bytes;
        self.done.unreadable += counts.unreadable;
        Ok(self.manifest(site)?.add_folder(study, category, notes, counts)?)
    }
}

/// The store's own errors advise the operator of a running node.
fn cause(error: &anyhow::Error) -> Message {
    match error.downcast_ref::<std::io::Error>().and_then(|it| it.get_ref()?.downcast_ref()) {
        Some(StoreError::Damaged { .. } | StoreError::NotFound { .. }) => {
            message!("it is damaged or missing in its pack")
        }
        Some(StoreError::Unavailable { detail }) => Message::from_stored(detail),
        _ => say::coded(error),
    }
}
