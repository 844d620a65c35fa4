//! What a project's manifest says of a copy: what it lacks, and whether its patient has other pseudonyms.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tessera_clinical::copy_options::{Findings, Options};
use tessera_storage::engine::Batch;

use super::port::{Job, Outcome};
use super::{Copies, CopyKey, DeidentifiedCopy, State, Usage, sounds_like_patient};
use crate::store::tables;
use crate::{Result, catalogue, lock};

tables! {
    /// A research copy's UID and site: what it lacks and, at its holder, its texts that need approval.
    pub(super) COPY_OMISSIONS: Table<CopyKey, Omissions> {
        number: 698, scope: Node, key: By(CopyKey::bytes), format: Frozen, indexes: [],
        owner: Copy, restore: Backup, correction: Checked, deletion: When("its copy closes, unless that is empty"),
    }
}

/// Unapproved texts of one copy. Further ones are replaced and counted, and cannot be approved.
const TEXTS_MAX: usize = 500;

/// What a copy lacks. It is stored and sent as postcard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Omitted {
    /// Reports and other objects without pixels.
    pub documents: u32,
    /// Images of an unsupported kind, or that cannot be decoded.
    pub unsupported: u32,
    /// Images in which a known value was found.
    pub withheld: u32,
    /// Images that the reviewer excluded.
    pub excluded: u32,
    /// Texts, dates and malformed values that were removed from the remaining images.
    pub values: u32,
    /// Their elements outside the allow-list. A sequence counts once.
    pub elements: u32,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Omissions {
    pub counts: Omitted,
    /// False if release 0.3 made the copy.
    pub is_counted: bool,
    pub same_person: Option<String>,
    /// By ID: the text, and whether the copy has it.
    pub texts: BTreeMap<u64, (String, bool)>,
}

impl Omissions {
    /// What is kept of an empty copy. No erasure reaches it, so it has no texts.
    pub fn of_empty(counts: Omitted) -> Self {
        Self { counts, is_counted: true, ..Self::default() }
    }

    pub fn add_image(&mut self, outcome: Outcome, findings: &Findings, options: &Options) {
        let counts = &mut self.counts;
        counts.unsupported += u32::from(outcome == Outcome::Unsupported);
        counts.withheld += u32::from(outcome == Outcome::IdentifierFound);
        counts.values = counts.values.saturating_add(findings.removed_values);
        counts.elements = counts.elements.saturating_add(findings.dropped_elements);
        for (id, text) in &findings.texts {
            let is_kept = options.approved_texts.contains(id);
            if is_kept || self.texts.len() < TEXTS_MAX {
                self.texts.entry(*id).or_insert_with(|| (text.clone(), is_kept));
            }
        }
    }
}

impl Copies {
    /// `None` for a closed copy that is not empty, and for one whose holder has not counted.
    pub fn omitted(&self, key: &CopyKey) -> Result<Option<Omitted>> {
        Ok(COPY_OMISSIONS.get(&self.store, key)?.filter(|it| it.is_counted).map(|it| it.counts))
    }

    /// If the project has the copy's patient under several pseudonyms, the lowest of them.
    pub fn same_person(&self, key: &CopyKey) -> Result<Option<String>> {
        Ok(COPY_OMISSIONS.get(&self.store, key)?.and_then(|it| it.same_person))
    }

    fn count_documents(&self, study: &str) -> Result<u32> {
        let objects = catalogue::objects_of(self.holder.catalogue.view(), study, None)?;
        Ok(objects.iter().filter(|it| it.description.rows == 0).count() as u32)
    }

    /// At the holder: follows the documents and links that have come or gone since the copy was made.
    pub(super) fn update_manifest(&self, key: &CopyKey) -> Result<()> {
        let _updating = lock(&self.updating);
        let copy = self.get(key)?.filter(|it| it.state == State::Ready && it.set.usage == Usage::Research);
        let Some((mut copy, origin)) = copy.zip(self.origin(key)?) else { return Ok(()) };
        let Some(study) = self.source(&origin.source)? else { return Ok(()) };
        let mut noted = COPY_OMISSIONS.get(&self.store, key)?.unwrap_or_default();
        let (same_person, before) = (self.shared_pseudonym(&copy, &study)?, noted.counts.documents);
        if noted.is_counted && study.objects != origin.images.len() as u32 + before {
            noted.counts.documents = self.count_documents(&origin.source)?;
        }
        if noted.counts.documents == before && noted.same_person == same_person {
            return Ok(());
        }
        noted.same_person = same_person;
        copy.left_out = copy.left_out.saturating_sub(before) + noted.counts.documents;
        self.save(&copy, None, self.with_omissions(&copy, Some(&noted)))
    }

    /// Completes what was counted while a study's images were written.
    pub(super) fn finish_omissions(&self, omissions: &mut Omissions, study: &str, job: &Job) -> Result<()> {
        (omissions.counts.documents, omissions.is_counted) = (self.count_documents(study)?, true);
        omissions.texts.retain(|_, (text, is_kept)| *is_kept || !sounds_like_patient(&job.known, text));
        Ok(())
    }

    /// A batch to save the copy with.
    pub(super) fn with_omissions(&self, copy: &DeidentifiedCopy, omissions: Option<&Omissions>) -> Batch {
        let mut batch = Batch::new();
        if copy.set.usage == Usage::Research {
            COPY_OMISSIONS.set(&self.store, &mut batch, &copy.key, omissions);
        }
        batch
    }
}
