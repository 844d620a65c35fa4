//! `tessera directory`, and `tessera approve --county`.

use tessera_api::directory::{
    DirectoryApi, DirectoryImport, DirectoryOutcome, DirectorySite, RegulatorCounties, SiteDirectory,
};
use tessera_api::policy::{PolicyApi, PolicyDraft, PolicyOutcome};
use tessera_api::quality::TABLE_BYTES_MAX;
use tessera_api::{Error, Result};
use tessera_base::internal::spawn_blocking;
use tessera_clinical::directory::to_spreadsheet;
use tessera_clinical::import::TableKind;
use tessera_consensus::SiteId;
use tessera_consensus::wire::v1::SignedJoin;
use tessera_site::features::policy::PolicyDocument;
use tessera_site::ledger::{Directory, DirectoryEntry};
use tessera_site::message;

use super::Operations;
use super::catalogue::{decode_file, invalid_file, read_rows};
use super::policy::outcome;

impl DirectoryApi for Operations {
    fn directory(&self) -> Result<SiteDirectory> {
        let (directory, sites) = (self.site.base.ledger.directory()?, self.site.access.policies.completed_directory()?);
        self.directory_shown(&directory, sites.iter())
    }

    fn export_directory(&self) -> Result<String> {
        Ok(to_spreadsheet(&self.site.access.policies.completed_directory()?))
    }

    async fn import_directory(&self, import: DirectoryImport) -> Result<DirectoryOutcome> {
        let (DirectoryImport { file, sheet, note, replaces, dry_run, .. }, site) = (import, self.site.clone());
        let convert = move || -> Result<_> {
            let (rows, skipped) = read_rows(&file, sheet.as_deref(), TableKind::Directory).map_err(invalid_file)?;
            let policies = &site.access.policies;
            let mut directory = policies.read_directory(&rows)?.map_err(|error| invalid_file(error.into()))?;
            let kept = policies.keep_members(&mut directory)?;
            Ok((directory, skipped, kept))
        };
        let (directory, skipped, kept) = spawn_blocking(convert).await??;
        let mut preview = self.directory_shown(&directory, directory.sites())?;
        preview.warnings.extend(kept);
        let (name, text) = (PolicyDocument::Directory.name().into(), directory.to_text());
        let proposed = self.propose_policy(PolicyDraft { name, site: None, text, note, replaces, dry_run }).await?;
        Ok(DirectoryOutcome::new(PolicyOutcome { skipped: Some(skipped), ..proposed }, preview))
    }

    async fn scope_regulator(&self, call: RegulatorCounties) -> Result<PolicyOutcome> {
        let ticket = SignedJoin::from_bytes(&decode_file(&call.file, TABLE_BYTES_MAX).map_err(invalid_file)?)
            .map_err(|error| Error::invalid("file", message!("invalid ticket: {error}")))?;
        let change = self.site.access.policies.scope_regulator(&self.caller(), &ticket.join, &call.counties).await;
        Ok(outcome(&self.answer(change)?))
    }
}

impl Operations {
    fn directory_shown<'a>(
        &self,
        directory: &Directory,
        sites: impl Iterator<Item = (&'a SiteId, &'a DirectoryEntry)>,
    ) -> Result<SiteDirectory> {
        let mut shown = SiteDirectory::default();
        shown.version = directory.version();
        shown.sites = sites.map(|(id, entry)| DirectorySite::new(id.to_string(), entry.clone())).collect();
        shown.warnings = self.site.access.policies.directory_warnings(directory)?;
        Ok(shown)
    }

    /// A site's name and telephone number.
    pub(super) fn contact(&self, site: &SiteId) -> String {
        self.site.base.ledger.with_telephone(site, self.site_name(site))
    }

    /// The same for an operator, who knows an unlisted site by its ID.
    pub(super) fn listed_contact(&self, site: &SiteId) -> String {
        let ledger = &self.site.base.ledger;
        ledger.with_telephone(site, ledger.name_or(site, site.as_str()))
    }
}
