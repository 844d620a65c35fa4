//! Searching and exporting the audit trail and the site's disclosures.

use std::collections::BTreeMap;

use tessera_api::audit::{AuditApi, AuditEntry, AuditQuery, AuditVerification, Disclosure};
use tessera_api::paging::{Page, Paging};
use tessera_api::{Error, Kind, Result};
use tessera_base::roles::role_name;
use tessera_base::time::rfc3339;
use tessera_policy::Identifier;
use tessera_site::features::accounts::ExportKind;
use tessera_site::features::audit::{Action, AuditFilter, AuditPage, AuditRecord, Concerning};
use tessera_site::message;

use super::Context;
use crate::operations::policies_used;

const EXPORTED_MAX: usize = 200_000;

impl AuditApi for Context {
    async fn search_audit(&self, paging: Paging, query: AuditQuery) -> Result<Page<AuditEntry>> {
        let filter = admitted(self, query, Action::AuditSearch, "audit trail").await?;
        let filter = AuditFilter { before: paging.cursor.map(u64::from), limit: paging.limit, ..filter };
        let is_of_patient = filter.patient.is_some();
        let mut page = self.site().users.audit.search(&self.caller, filter).await?;
        // There is one for each examination, which would bury what people did.
        page.records.retain(|it| is_of_patient || it.event.action != Action::RepeatLookup);
        let items = entries(&mut page).collect();
        Ok(Page { items, next: page.next.map(|next| next.to_string()), truncated: page.is_incomplete })
    }

    async fn verify_audit(&self) -> Result<AuditVerification> {
        let chain = self.site().lookups.log.report(&self.caller, None).await?.chain;
        let dates = |days: Vec<tessera_consensus::UnixMillis>| days.into_iter().map(|day| rfc3339(day.0)).collect();
        Ok(AuditVerification {
            records: chain.records + chain.events,
            days_confirmed: chain.days_confirmed,
            days_with_sm3: chain.days_with_sm3,
            days_differing: dates(chain.days_differing),
            days_missing: dates(chain.days_missing),
            gaps: self.site().users.audit.gaps()?.into_iter().map(Into::into).collect(),
        })
    }

    async fn search_disclosures(&self, paging: Paging, query: AuditQuery) -> Result<Page<Disclosure>> {
        let (found, has_more) = disclosures(self, query, Action::AuditSearch, paging.items_needed() as usize).await?;
        Ok(paging.page(with_repeats(found), has_more))
    }
}

impl Context {
    /// One patient's records are no bulk export.
    async fn require_approval(&self, kind: ExportKind, query: &AuditQuery) -> Result<()> {
        if query.patient.as_deref().is_none_or(|patient| patient.trim().is_empty()) {
            let of_user = query.user.as_deref().unwrap_or_default();
            self.site().users.accounts.admit_list_export(&self.caller, kind, of_user).await?;
        }
        Ok(())
    }

    /// All matching records, or an error if they are too many.
    pub async fn export_audit(&self, query: AuditQuery) -> Result<Vec<AuditEntry>> {
        self.require_approval(ExportKind::AuditTrail, &query).await?;
        let (filter, mut records) = (admitted(self, query, Action::AuditExport, "audit trail").await?, Vec::new());
        let mut before = Some(u64::MAX);
        while before.is_some() {
            let filter = AuditFilter { before, limit: EXPORTED_MAX + 1 - records.len(), ..filter.clone() };
            let mut page = self.site().users.audit.search(&self.caller, filter).await?;
            if page.is_incomplete {
                let message = "cannot look up the patient's IDs at other hospitals; try again later, or export by user";
                return Err(Error::new(Kind::Unavailable, "audit.incomplete", message));
            }
            records.extend(entries(&mut page));
            if records.len() > EXPORTED_MAX {
                return Err(too_many());
            }
            before = page.next;
        }
        Ok(records)
    }

    /// All matching disclosures, or an error if they are too many.
    pub async fn export_disclosures(&self, query: AuditQuery) -> Result<Vec<Disclosure>> {
        self.require_approval(ExportKind::Disclosures, &query).await?;
        let (found, is_truncated) = disclosures(self, query, Action::AuditExport, EXPORTED_MAX).await?;
        if is_truncated { Err(too_many()) } else { Ok(found) }
    }
}

fn revealed(identifiers: &[Identifier]) -> Vec<String> {
    identifiers.iter().map(Identifier::reveal_command_form).collect()
}

fn entries(page: &mut AuditPage) -> impl Iterator<Item = AuditEntry> {
    page.records.drain(..).map(|AuditRecord { number, time, user, patient, event }| AuditEntry {
        number,
        time: rfc3339(time.0),
        user,
        role: event.role.map(role_name),
        site: event.site.to_string(),
        action: event.action.into(),
        patient: revealed(&patient),
        study: event.study,
        detail: event.detail,
        coded_detail: page.details.remove(&number),
    })
}

fn too_many() -> Error {
    let message = message!("more than {EXPORTED_MAX} records match; export by patient or user");
    Error::new(Kind::Refused, "audit.too_many", message)
}

/// Reading the audit trail is itself audited.
async fn admitted(context: &Context, query: AuditQuery, action: Action, what: &str) -> Result<AuditFilter> {
    if query.patient.as_deref().is_some_and(looks_like_name) {
        return Err(Error::invalid(
            "patient",
            "give an ID, not a name; write an ID without digits as hospital:ISSUER/ID",
        ));
    }
    let stated = |text: Option<String>| text.map(|text| text.trim().to_owned()).filter(|text| !text.is_empty());
    let (patient, user) = (stated(query.patient).map(|text| context.operations.patient(&text)), stated(query.user));
    let detail = user.as_ref().map_or_else(|| what.into(), |user| message!("{what} of user {user}"));
    context.log(action, patient.clone().map_or(Concerning::Nobody, Concerning::Patient), detail).await?;
    Ok(AuditFilter { patient, user, ..AuditFilter::default() })
}

async fn disclosures(
    context: &Context,
    query: AuditQuery,
    action: Action,
    limit: usize,
) -> Result<(Vec<Disclosure>, bool)> {
    let AuditFilter { patient, user, .. } = admitted(context, query, action, "disclosures").await?;
    let (found, is_truncated) =
        context.site().users.audit.newest_disclosures(&context.caller, patient, user, limit).await?;
    let shown = found.into_iter().map(|it| Disclosure {
        time: rfc3339(it.requested.0),
        patient: revealed(&it.patient),
        requester: it.requester.to_string(),
        requester_name: context.site().base.ledger.site_name(&it.requester),
        user: it.user.user().as_str().to_owned(),
        role: role_name(it.user.role()),
        title: it.user.title().map(|title| title.as_str()),
        purpose: it.purpose.as_str(),
        study: it.study,
        basis: it.grounds.as_ref().map(|grounds| grounds.kind().as_str()),
        rules: it.grounds.iter().flat_map(|it| &it.basis).map(|it| format!("{}/{}", it.level, it.rule)).collect(),
        policies: it.grounds.map(|grounds| policies_used(&grounds.versions)).unwrap_or_default(),
        repeat: None,
    });
    Ok((shown.collect(), is_truncated))
}

/// Numbers identical disclosures, so that a client can tell them from one row that two pages both have.
fn with_repeats(mut rows: Vec<Disclosure>) -> Vec<Disclosure> {
    let mut counts = BTreeMap::new();
    for row in &mut rows {
        let earlier = counts.entry(serde_json::json!(row).to_string()).or_insert(0);
        row.repeat = (*earlier > 0).then_some(*earlier);
        *earlier += 1;
    }
    rows
}

/// The trail has no names, so a search for one would wrongly answer that nobody saw the patient.
fn looks_like_name(text: &str) -> bool {
    let is_id_character = |it: char| it.is_ascii_digit() || matches!(it, '０'..='９' | ':' | '：');
    !text.contains(is_id_character) && text.trim().contains(|it: char| !it.is_ascii() || it == ' ' || it == '^')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identical_disclosures_differ_across_a_page_boundary() {
        let row = |user: &str| Disclosure {
            time: "2026-01-01T08:00:00Z".into(),
            study: "2.25.1".into(),
            patient: Vec::new(),
            requester: "hospital-b".into(),
            requester_name: String::new(),
            user: user.into(),
            role: "physician",
            title: None,
            purpose: "treatment",
            basis: None,
            rules: Vec::new(),
            policies: Vec::new(),
            repeat: None,
        };
        let rows = with_repeats(["li", "li", "wu", "li"].map(row).into());
        let second = Paging { cursor: Some(1), limit: 3 }.page(rows, false);
        assert_eq!(Vec::from_iter(second.items.iter().map(|it| it.repeat)), [Some(1), None, Some(2)]);
    }
}
