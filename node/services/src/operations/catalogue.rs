//! `tessera recognition catalogue` and `import`.

use std::sync::Arc;

use anyhow::{Context, bail, ensure};
use data_encoding::BASE64;
use tessera_api::internal::OUTSIDE_ITEM;
use tessera_api::policy::{PolicyApi, PolicyDraft, PolicyOutcome};
use tessera_api::quality::TABLE_BYTES_MAX;
use tessera_api::recognition::{
    AccreditationRow, CatalogueApi, CatalogueItem, ItemName, RecognitionCatalogue, RepeatReason, StudyAssessment,
    TableImport,
};
use tessera_api::{Error, Result};
use tessera_base::internal::spawn_blocking;
use tessera_clinical::accreditation::Accreditation;
use tessera_clinical::catalogue::{Catalogue, Item};
use tessera_clinical::import::TableKind;
use tessera_clinical::internal::outside_institution;
use tessera_clinical::recognition::Assessed;
use tessera_clinical::settings::Settings;
use tessera_clinical::{LineError, Row};
use tessera_consensus::wire::v1::SiteDeclaration;
use tessera_site::features::assessment::Versioned;
use tessera_site::features::policy::PolicyDocument;
use tessera_site::message;
use tessera_site::text::Coded;
use tessera_table::Skipped;

use super::{InvalidField, Operations, spreadsheet};

/// Names items by the catalogue in force. A code that it lacks stands for itself.
pub(super) struct ItemNames(Option<Arc<Versioned<Catalogue>>>);

impl ItemNames {
    pub fn of(&self, code: &str) -> ItemName {
        let item = self.0.as_ref().and_then(|catalogue| catalogue.value.item(code));
        let (name, name_en) = item.map_or((code, code), |it| (&it.name, &it.name_en));
        item_name(code, name, name_en)
    }

    pub fn all(&self, codes: &[String]) -> Vec<ItemName> {
        codes.iter().map(|code| self.of(code)).collect()
    }

    pub fn is_starter(&self) -> bool {
        self.0.as_ref().is_some_and(|catalogue| catalogue.version == 0)
    }

    pub fn assessment(&self, it: &Assessed) -> StudyAssessment {
        let (result, grade) = (it.result.map(Into::into), it.grade.map(Into::into));
        let items = match outside_institution(it) {
            Some(institution) => vec![outside_item(institution)],
            None => self.all(&it.items),
        };
        StudyAssessment { items, result, grade, has_report: it.has_report }
    }
}

/// What an outside study shows in place of its items.
pub(super) fn outside_item(institution: &str) -> ItemName {
    if institution.is_empty() {
        return item_name(OUTSIDE_ITEM, "来源不明的影像", "Study of unknown origin");
    }
    item_name(OUTSIDE_ITEM, &format!("外院影像（{institution}）"), &format!("Outside study ({institution})"))
}

pub(super) fn item_name(code: &str, name: &str, name_en: &str) -> ItemName {
    ItemName { code: code.into(), name: name.into(), name_en: if name_en.is_empty() { name } else { name_en }.into() }
}

pub(super) fn reasons_shown(settings: &Settings) -> Vec<RepeatReason> {
    let shown = settings.reasons.iter().cloned().map(|it| RepeatReason {
        name_en: if it.name_en.is_empty() { it.name.clone() } else { it.name_en },
        code: it.code,
        name: it.name,
        needs_note: it.needs_note,
        exempt: it.exempt,
    });
    shown.collect()
}

fn item_shown(item: &Item) -> CatalogueItem {
    let ItemName { code, name, name_en } = item_name(&item.code, &item.name, &item.name_en);
    CatalogueItem {
        code,
        name,
        name_en,
        modality: item.modality.clone(),
        body_part: item.body_part.clone(),
        laterality: item.laterality.into(),
        contrast: item.contrast.into(),
        validity_days: item.validity_days,
        required_grade: item.required_grade.into(),
        hr_mark: item.hr_mark.clone(),
        price_fen: item.price_fen,
        covers: item.covers.clone(),
        national_codes: item.national_codes.iter().map(|it| it.join("+")).collect(),
    }
}

pub(super) fn decode_file(base64: &str, bytes_max: usize) -> anyhow::Result<Vec<u8>> {
    let text: Vec<u8> = base64.bytes().filter(|byte| !byte.is_ascii_whitespace()).collect();
    let bytes = BASE64.decode(&text).context("the file is not in base64")?;
    ensure!(bytes.len() <= bytes_max, message!("the file is larger than {} MiB", bytes_max >> 20));
    ensure!(!bytes.is_empty(), "the file is empty");
    Ok(bytes)
}

/// Reads a CSV or Excel file. It may block.
pub(super) fn read_rows(base64: &str, sheet: Option<&str>, kind: TableKind) -> anyhow::Result<(Vec<Row>, Skipped)> {
    spreadsheet::read(decode_file(base64, TABLE_BYTES_MAX)?, sheet, kind)
}

/// Call it on the thread that made the error, or the cause of a [`LineError`] loses its code.
pub(super) fn invalid_file(error: anyhow::Error) -> Error {
    let whole = tessera_base::say::coded(&error);
    let typed = error.downcast_ref().map(LineError::coded).or(error.downcast_ref().map(spreadsheet::table_message));
    Error::invalid("file", typed.filter(|it| it.as_str() == whole.as_str()).unwrap_or(whole))
}

impl CatalogueApi for Operations {
    fn catalogue(&self) -> Result<RecognitionCatalogue> {
        let standards = &self.site.quality.standards;
        let (catalogue, accreditation) = (self.answer(standards.catalogue())?, self.answer(standards.accreditation())?);
        let rows = accreditation.value.entries().iter().map(|it| AccreditationRow {
            site: it.site.clone(),
            items: it.items.clone(),
            from: it.from.map(|day| day.to_string()),
            until: it.until.map(|day| day.to_string()),
        });
        Ok(RecognitionCatalogue {
            version: catalogue.version,
            items: catalogue.value.items().iter().map(item_shown).collect(),
            accreditation_version: accreditation.version,
            accreditation: rows.collect(),
            reasons: reasons_shown(&self.answer(standards.settings())?.value),
        })
    }

    async fn import_table(&self, import: TableImport) -> Result<PolicyOutcome> {
        let TableImport { name, file, sheet, note, dry_run } = import;
        let Ok(document @ (PolicyDocument::Catalogue | PolicyDocument::Accreditation)) = name.trim().parse() else {
            return Err(
                InvalidField::new("name", "only the catalogue and the accreditation list can be imported").into()
            );
        };
        let (sites, catalogue) = (self.site.base.ledger.hospitals()?, self.site.quality.standards.catalogue());
        let is_catalogue = matches!(document, PolicyDocument::Catalogue);
        let kind = if is_catalogue { TableKind::Catalogue } else { TableKind::Accreditation };
        let convert = move || -> anyhow::Result<(String, Skipped)> {
            let (rows, skipped) = read_rows(&file, sheet.as_deref(), kind)?;
            match is_catalogue {
                true => Ok((Catalogue::from_rows(&rows)?.to_text(), skipped)),
                false => Ok((accreditation_text(rows, &sites, &catalogue?.value)?, skipped)),
            }
        };
        let (text, skipped) = spawn_blocking(move || convert().map_err(invalid_file)).await??;
        let outcome =
            self.propose_policy(PolicyDraft { name, site: None, text, note, replaces: None, dry_run }).await?;
        Ok(PolicyOutcome { skipped: Some(skipped), ..outcome })
    }
}

impl Operations {
    pub(super) fn item_names(&self) -> ItemNames {
        ItemNames(self.site.quality.standards.catalogue().ok())
    }
}

/// Sites may be given by their legal names. A name or item that is unknown here would silently accredit nobody.
fn accreditation_text(mut rows: Vec<Row>, sites: &[SiteDeclaration], catalogue: &Catalogue) -> anyhow::Result<String> {
    for cell in rows.iter_mut().flat_map(|row| &mut row.cells) {
        if let [site] = sites.iter().filter(|site| site.legal_name == *cell).collect::<Vec<_>>()[..] {
            *cell = site.id.to_string();
        }
    }
    let list = Accreditation::from_rows(&rows)?;
    for entry in list.entries() {
        if entry.site != "*" && !sites.iter().any(|site| site.id.as_str() == entry.site) {
            let cause = message!("{} is not the ID or legal name of a member hospital", entry.site);
            bail!(spreadsheet::at_line(entry.line, &cause));
        }
        let is_modality = || catalogue.items().iter().any(|item| item.has_modality(&entry.items));
        if entry.items != "*" && catalogue.item(&entry.items).is_none() && !is_modality() {
            let cause = message!("{} is no item code or modality of the catalogue in force", entry.items);
            bail!(spreadsheet::at_line(entry.line, &cause));
        }
    }
    Ok(list.to_text())
}
