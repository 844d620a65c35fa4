//! Rosters, hosting, and the settings that forms need.

use anyhow::bail;
use tessera_api::Result;
use tessera_api::consultation::{
    ConsultationSettings, CriticalName, HostingEntry, RosterApi, RosterExpert, RosterImport, SiteRoster,
};
use tessera_api::critical_wording::{CriticalWording, CriticalWordingApi};
use tessera_api::policy::{PolicyApi, PolicyDraft, PolicyOutcome};
use tessera_base::internal::spawn_blocking;
use tessera_clinical::Day;
use tessera_clinical::consultation::hosting::{Entry, Hosting};
use tessera_clinical::consultation::roster::{Certificate, Expert, Roster};
use tessera_clinical::consultation::specialty;
use tessera_clinical::directory::groups_line;
use tessera_clinical::import::TableKind;
use tessera_consensus::SiteId;
use tessera_federation::wire::v2::Scope;
use tessera_site::features::consultation::ConsultationError;
use tessera_site::features::governance::DocumentError;
use tessera_site::features::policy::PolicyDocument;
use tessera_site::{SiteError, message};

use super::super::catalogue::{invalid_file, read_rows};
use super::super::policy::site_named;
use super::super::spreadsheet::at_line;
use super::super::{InvalidField, Operations, parse_field};
use super::parse_choice;

/// A roster marks a qualification this long before it expires.
const EXPIRY_NOTICE_DAYS: i32 = 60;

fn expert_shown(it: &Expert, today: Day, minute_of_week: u16) -> RosterExpert {
    let expires =
        |held: &Certificate| matches!(held, Certificate::Until(last) if last.since(today) < EXPIRY_NOTICE_DAYS);
    RosterExpert {
        user: it.user.clone(),
        name: it.name.clone(),
        title: it.title.into(),
        level: it.level.into(),
        hospital_grade: it.hospital_grade.clone(),
        licence: it.licence.to_string(),
        ct: it.ct.to_string(),
        mr: it.mr.to_string(),
        expiring: [it.licence, it.ct, it.mr].iter().any(expires),
        specialties: it.specialties.clone(),
        duty_hours: it.hours.to_string(),
        on_duty: it.hours.includes(minute_of_week),
        capacity: it.capacity,
        outstanding: it.is_outstanding,
    }
}

impl CriticalWordingApi for Operations {
    fn critical_wording(&self) -> Result<Vec<CriticalWording>> {
        let settings = &self.answer(self.site.quality.standards.consultation_settings())?.value;
        Ok(settings.critical.iter().map(|it| CriticalWording::new(it.code.clone(), it.search_names())).collect())
    }
}

impl RosterApi for Operations {
    fn consultation_settings(&self) -> Result<ConsultationSettings> {
        let settings = &self.answer(self.site.quality.standards.consultation_settings())?.value;
        let critical = settings.critical.iter().cloned().map(|it| CriticalName {
            code: it.code,
            name: it.name,
            name_en: it.name_en,
        });
        let templates = settings.templates.iter().cloned().map(super::editor::template_shown);
        let mut specialties = Vec::from_iter(specialty::KNOWN.map(String::from));
        for (_, roster) in self.answer(self.consultations().rosters())? {
            for listed in roster.value.experts().iter().flat_map(|it| &it.specialties) {
                specialties.extend((!specialties.contains(listed)).then(|| listed.clone()));
            }
        }
        let (critical_minutes, critical, templates) =
            (settings.critical_minutes, critical.collect(), templates.collect());
        Ok(ConsultationSettings { specialties, critical_minutes, critical, templates })
    }

    /// The caller's site's roster, and every other that lists an expert.
    fn rosters(&self) -> Result<Vec<SiteRoster>> {
        let (service, caller) = (self.consultations(), self.caller());
        let (partners, today) =
            (self.answer(service.partners(&caller.site))?, self.answer(self.site.quality.standards.today())?);
        let minute = self.answer(service.minute_of_week())?;
        let shown = self.answer(service.rosters())?.into_iter().map(|(site, roster)| SiteRoster {
            site_name: self.site_name(&site),
            version: roster.version,
            own: site == caller.site,
            contract: partners.contains(&site),
            experts: roster.value.experts().iter().map(|it| expert_shown(it, today, minute)).collect(),
            site: site.to_string(),
        });
        Ok(shown.filter(|it| it.own || !it.experts.is_empty()).collect())
    }

    async fn import_roster(&self, import: RosterImport) -> Result<PolicyOutcome> {
        let RosterImport { file, sheet, site, note, dry_run } = import;
        let id = self.managed_site(site.as_deref())?;
        let names = [
            id.to_string(),
            self.site_name(&id),
            self.site.base.config.site_or_default(id.as_str()).legal_name.clone(),
        ];
        let convert = move || {
            let (rows, skipped) = read_rows(&file, sheet.as_deref(), TableKind::Roster)?;
            let roster = Roster::from_rows(&rows)?;
            if let Some((line, other)) =
                roster.sites().find(|(_, it)| !names.iter().any(|name| name.eq_ignore_ascii_case(it)))
            {
                bail!(at_line(line, &message!("this is the roster of {}, but the row names {other}", names[1])));
            }
            // An export that lost its rows must not take every expert off duty.
            anyhow::ensure!(
                !roster.experts().is_empty(),
                "the table lists no expert; to take one off duty, set the capacity to 0"
            );
            Ok((roster.to_text(), skipped))
        };
        let (text, skipped) = spawn_blocking(move || convert().map_err(invalid_file)).await??;
        let name = PolicyDocument::ExpertRoster.name().into();
        let outcome = self.propose_policy(PolicyDraft { name, site, text, note, replaces: None, dry_run }).await?;
        Ok(PolicyOutcome { skipped: Some(skipped), ..outcome })
    }

    fn hosting(&self, site: Option<String>) -> Result<Vec<HostingEntry>> {
        let hosting = self.answer(self.site.quality.standards.hosting(&self.managed_site(site.as_deref())?))?;
        let shown = |it: Entry| HostingEntry {
            provider: it.provider,
            mode: it.mode.to_string(),
            modalities: it.modalities,
            responsible: it.responsible,
        };
        Ok(hosting.value.entries.iter().cloned().map(shown).collect())
    }

    async fn set_hosting(&self, site: Option<String>, entries: Vec<HostingEntry>) -> Result<Vec<HostingEntry>> {
        let (known, id) = (self.hosting(site.clone())?, self.managed_site(site.as_deref())?);
        let (partners, mut hosting) =
            (self.answer(self.consultations().partners(&id))?, Hosting { entries: Vec::new() });
        for HostingEntry { provider, mode, modalities, responsible } in entries {
            let provider: SiteId = parse_field("provider", &provider)?;
            if provider != id
                && !partners.contains(&provider)
                && known.iter().all(|it| it.provider != provider.as_str())
            {
                return Err(self.failed(ConsultationError::NoContract(provider).into()));
            }
            let mode = parse_choice("mode", &mode.to_lowercase(), "whole or half")?;
            hosting.entries.push(Entry {
                provider: provider.to_string(),
                mode: mode.ok_or_else(|| InvalidField::new("mode", "mode must be whole or half"))?,
                modalities: modalities.iter().map(|it| it.trim().to_uppercase()).filter(|it| !it.is_empty()).collect(),
                responsible: responsible.trim().into(),
            });
        }
        let groups = self.answer(self.site.quality.standards.preferred_groups(&id))?;
        let text = [groups_line("prefer_groups", &groups), hosting.to_text()].concat();
        let name = PolicyDocument::Hosting.name().into();
        let draft = PolicyDraft { name, site: site.clone(), text, note: String::new(), replaces: None, dry_run: false };
        match self.propose_policy(draft).await {
            Err(error) if error.code != SiteError::from(DocumentError::Unchanged).code() => Err(error),
            _ => self.hosting(site),
        }
    }
}

impl Operations {
    /// The named site if the caller may manage it, and otherwise the caller's.
    fn managed_site(&self, site: Option<&str>) -> Result<SiteId> {
        let caller = self.caller();
        match self.answer(self.site.access.policies.subject(&caller, PolicyDocument::Hosting, site_named(site)?))?.scope
        {
            Scope::Site(site) | Scope::SiteApproved(site) => Ok(site),
            Scope::Federation => Ok(caller.site),
        }
    }
}
