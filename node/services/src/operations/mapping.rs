//! `tessera recognition unmapped`, `map` and `import-codes`.

use tessera_api::Result;
use tessera_api::policy::{PolicyApi, PolicyDraft, PolicyOutcome};
use tessera_api::recognition::{
    LocalMapping, MappingApi, MappingImport, MappingReview, NewMapping, SharedMappings, Unmapped,
};
use tessera_base::internal::spawn_blocking;
use tessera_base::time::rfc3339;
use tessera_clinical::Day;
use tessera_clinical::import::TableKind;
use tessera_clinical::mapping::code_table;
use tessera_site::features::assessment::{self, MappingChange, MappingTarget};
use tessera_site::text::Message;

use super::catalogue::{ItemNames, invalid_file, read_rows};
use super::policy::site_named;
use super::spreadsheet::at_line;
use super::{InvalidField, Operations};

/// Rows of the review list whose studies are looked up.
const LABELLED_MAX: usize = 200;

fn mapping_shown(it: assessment::LocalMapping, names: &ItemNames) -> LocalMapping {
    LocalMapping {
        site: it.site.to_string(),
        modality: it.modality,
        text: it.text,
        items: names.all(&it.items),
        by: it.by,
        time: rfc3339(it.at.0),
    }
}

impl Operations {
    /// It names no patient, because administrators map too.
    fn mapping_label(&self, uid: &str) -> String {
        let Ok(study) = self.site.quality.review.own_study(&self.caller(), uid) else { return String::new() };
        let date = Day::parse(&study.description.study_date).map(|it| it.to_string()).unwrap_or_default();
        format!("{date} {}", study.description.accession).trim().to_owned()
    }
}

impl MappingApi for Operations {
    fn mapping_review(&self) -> Result<MappingReview> {
        let (list, names) = (self.answer(self.site.quality.review.review_list(&self.caller()))?, self.item_names());
        let unmapped = list.unmapped.into_iter().enumerate().map(|(rank, it)| Unmapped {
            study_labels: it
                .studies
                .iter()
                .filter(|_| rank < LABELLED_MAX)
                .map(|uid| self.mapping_label(uid))
                .collect(),
            site: it.site.to_string(),
            modality: it.modality,
            text: it.text,
            doubt: it.doubt.into(),
            suggestions: names.all(&it.suggestions),
            count: it.count,
            studies: it.studies,
        });
        let mappings = list.mappings.into_iter().map(|it| mapping_shown(it, &names));
        Ok(MappingReview {
            unmapped: unmapped.collect(),
            truncated: list.is_truncated,
            scanning: !self.site.base.ledger.is_observer() && self.site.quality.assessor.is_scanning()?,
            mappings: mappings.collect(),
        })
    }

    async fn put_mapping(&self, call: NewMapping) -> Result<()> {
        let target = match (call.text, call.study) {
            (Some(text), None) => MappingTarget::Text { modality: call.modality.unwrap_or_default(), text },
            (None, Some(study)) => MappingTarget::Study(study),
            _ => return Err(InvalidField::new("text", "give either a text or a study").into()),
        };
        let (review, site) = (&self.site.quality.review, site_named(call.site.as_deref())?);
        let items = if call.remove { None } else { Some(self.answer(review.codes(&call.items))?) };
        self.answer(review.map(&self.caller(), site, vec![MappingChange { target, items }]).await)
    }

    fn shareable_mappings(&self) -> Result<Vec<LocalMapping>> {
        let (offered, names) = (self.answer(self.site.quality.review.shareable(&self.caller()))?, self.item_names());
        Ok(offered.into_iter().map(|it| mapping_shown(it, &names)).collect())
    }

    async fn share_mappings(&self, call: SharedMappings) -> Result<PolicyOutcome> {
        let SharedMappings { aliases, note } = call;
        let (review, caller) = (self.site.quality.review.clone(), self.caller());
        let extend = move || {
            let pairs = Vec::from_iter(aliases.iter().map(|(text, code)| (code.as_str(), text.as_str())));
            review.catalogue_sharing(&caller, &pairs)
        };
        let (version, text) = self.answer(spawn_blocking(extend).await?)?;
        let name = "catalogue".to_owned();
        self.propose_policy(PolicyDraft { name, site: None, text, note, replaces: Some(version), dry_run: false }).await
    }

    /// Loads all rows or none.
    async fn import_mappings(&self, import: MappingImport) -> Result<u64> {
        let (review, site) = (self.site.quality.review.clone(), site_named(import.site.as_deref())?);
        let read = move || -> anyhow::Result<Vec<MappingChange>> {
            let change = |(line, text, items): (usize, String, Vec<String>)| {
                let items = review.codes(&items).map_err(|error| at_line(line, &Message::of(&error)))?;
                Ok(MappingChange { target: MappingTarget::Text { modality: String::new(), text }, items: Some(items) })
            };
            let (rows, _) = read_rows(&import.file, import.sheet.as_deref(), TableKind::LocalCodes)?;
            code_table(&rows)?.into_iter().map(change).collect()
        };
        let changes = spawn_blocking(move || read().map_err(invalid_file)).await??;
        let count = changes.len() as u64;
        self.answer(self.site.quality.review.map(&self.caller(), site, changes).await).map(|()| count)
    }
}
