//! Keeps denials in force across a renumbering by a new HIS.
//!
//! No crosswalk row need join a patient's old and new IDs. A denial on one side therefore also counts for whoever has
//! the same name on the other, unless the sex, the birth date or a resident ID number tells them apart. No grant does.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tessera_federation::wire::v1::ConsentDetails;
use tessera_policy::{ConsentId, Demographics, Identifier};

use super::ConsentRecords;
use super::records::CONSENTS;
use crate::catalogue::garbled;
use crate::features::patients::{Identities, compete, is_other_reading};
use crate::finding::Finding;
use crate::ports::Runtime;
use crate::store::journal::wire::Kind;
use crate::{Result, lock, message};

/// A corrected name counts after this long. A new denial counts at once.
const RESCAN_MS: u64 = 3_600_000;
/// Denials that each decision resolves itself, before a scan takes them in.
const RECENT_MAX: usize = 64;
const NAMED_MAX: usize = 10;

/// By patient ID.
type Names = BTreeMap<Identifier, BTreeSet<Demographics>>;

struct Scan {
    names: Names,
    /// The denials under a patient ID of which nothing else was known.
    nameless: Vec<(Identifier, ConsentDetails)>,
}

#[derive(Default)]
pub(super) struct DeniedPatients {
    /// With its monotonic time.
    scan: Option<(u64, Arc<Scan>)>,
    /// The identifiers of the denials that the scan may lack.
    pub recent: BTreeSet<Identifier>,
    /// Those that are not yet watched for further identity documents.
    pub unwatched: BTreeSet<Identifier>,
}

impl DeniedPatients {
    pub fn add(&mut self, identifier: &Identifier) {
        self.recent.insert(identifier.clone());
        self.unwatched.insert(identifier.clone());
    }
}

/// What the rows and studies of a patient ID say, if they have a name.
fn statements(identities: &Identities, local: &Identifier) -> Result<BTreeSet<Demographics>> {
    let mut all = BTreeSet::from_iter(identities.rows.of(local)?.iter().map(|it| it.parsed.demographics().clone()));
    // Garbled names are kept: two that are equal may be all that leads to a denial.
    for study in identities.studies_of(local)? {
        let it = &study.description;
        all.insert(Demographics::read(&it.patient_name, &it.sex, &it.birth_date));
    }
    all.retain(|it| it.name().is_some() && !it.is_unidentified());
    Ok(all)
}

fn names_under(identities: &Identities, denied: &BTreeSet<Identifier>) -> Result<Names> {
    let mut names = Names::new();
    for under in denied.iter().filter(|it| it.defect() != Some(tessera_policy::Defect::Placeholder)) {
        for local in identities.joined_by_rows(under.clone())?.into_iter().filter(|it| !it.kind().is_person_wide()) {
            names.insert(local.clone(), statements(identities, &local)?);
        }
    }
    Ok(names)
}

fn lacks_legible_name(all: &BTreeSet<Demographics>) -> bool {
    all.iter().filter_map(Demographics::name).all(|it| garbled::is_name(it.reveal()))
}

fn are_alike(one: &Demographics, other: &Demographics) -> bool {
    // Comparing the dates is cheap, and excludes nearly everybody.
    one.birth_date().zip(other.birth_date()).is_none_or(|(one, other)| one == other)
        && one.disagreements(other).is_empty()
        && !is_other_reading(one, other)
}

fn have_other_numbers(identities: &Identities, one: &Identifier, other: &Identifier) -> Result<bool> {
    let is_resident = |it: &Identifier| it.kind() == tessera_policy::IdentifierKind::Resident && it.defect().is_none();
    let theirs = Vec::from_iter(identities.supported_pairs(other)?.filter(is_resident));
    Ok(identities.supported_pairs(one)?.filter(is_resident).any(|it| theirs.iter().any(|other| compete(&it, other))))
}

impl ConsentRecords {
    /// The last scan, unless the caller must repeat it. Other callers go on with it meanwhile.
    fn last_scan(&self, now_ms: u64) -> Option<Arc<Scan>> {
        let DeniedPatients { scan, recent, .. } = &mut *lock(&self.denied);
        let (at_ms, scan) = scan.as_mut()?;
        let pause_ms = if recent.len() > RECENT_MAX { RESCAN_MS / 60 } else { RESCAN_MS };
        if now_ms < *at_ms + pause_ms {
            return Some(scan.clone());
        }
        *at_ms = now_ms;
        None
    }

    /// Blocks.
    fn rescan(&self, identities: &Identities, now_ms: u64) -> Result<Arc<Scan>> {
        let entries = identities.store.journal_entries_of(Kind::Denial)?.into_iter();
        let mut denials: Vec<(Identifier, ConsentDetails)> = entries.map(|it| it.read()).collect::<Result<_>>()?;
        // The journal lacks what earlier releases recorded.
        let mut denied = BTreeSet::from_iter(CONSENTS.select(&identities.store, |it| !it.kind().is_person_wide())?);
        denied.extend(denials.iter().map(|it| it.0.clone()));
        let names = names_under(identities, &denied)?;
        denials.retain(|it| names.get(&it.0).is_some_and(BTreeSet::is_empty));
        let (scan, mut known) = (Arc::new(Scan { names, nameless: denials }), lock(&self.denied));
        if known.scan.as_ref().is_none_or(|it| it.0 <= now_ms) {
            known.recent.retain(|it| !denied.contains(it));
            known.scan = Some((now_ms, scan.clone()));
        }
        Ok(scan)
    }

    /// The patient IDs across a renumbering that may be this patient's, and under which a denial may lie.
    pub(crate) async fn renumbered(
        self: &Arc<Self>,
        identities: &Arc<Identities>,
        runtime: &Arc<dyn Runtime>,
        local: &Identifier,
    ) -> Result<Vec<Identifier>> {
        if local.kind().is_person_wide() || !identities.issuers.has_former() {
            return Ok(Vec::new());
        }
        // First, because a scan moves identifiers from here into its result.
        let (mut recent, now_ms) = (lock(&self.denied).recent.clone(), runtime.monotonic().0);
        let (this, shared) = (self.clone(), identities.clone());
        let scan = match self.last_scan(now_ms) {
            Some(scan) => scan,
            None => runtime.offload(move || this.rescan(&shared, now_ms)).await?,
        };
        recent.extend(scan.nameless.iter().map(|it| it.0.clone()));
        let (recent, own, mut found) = (names_under(identities, &recent)?, statements(identities, local)?, Vec::new());
        let all = scan.names.iter().filter(|it| !recent.contains_key(it.0)).chain(&recent);
        for (other, theirs) in all.filter(|it| identities.issuers.are_apart(local, it.0)) {
            let is_alike = ((lacks_legible_name(&own) || lacks_legible_name(theirs))
                && local.reveal() == other.reveal())
                || own.iter().any(|one| theirs.iter().any(|it| are_alike(one, it)));
            if is_alike && !have_other_numbers(identities, local, other)? {
                found.push(other.clone());
            }
        }
        Ok(found)
    }

    /// The denials under old patient IDs that nothing leads to from the new ones. Blocks.
    pub(crate) fn unmatched_denials(&self, identities: &Identities, now_ms: u64) -> Result<Vec<Finding>> {
        if !identities.issuers.has_former() {
            return Ok(Vec::new());
        }
        let scan = self.last_scan(now_ms).map_or_else(|| self.rescan(identities, now_ms), Ok)?;
        let mut by_site = BTreeMap::<_, Vec<ConsentId>>::new();
        for (under, denial) in scan.nameless.iter().filter(|it| identities.issuers.former_site(it.0.issuer()).is_some())
        {
            let is_known = !identities.in_rows_with(under)?.is_empty() || !statements(identities, under)?.is_empty();
            if !is_known && !self.was_ever_lifted(&denial.consent)? {
                by_site.entry(&denial.author).or_default().push(denial.consent);
            }
        }
        let findings = by_site.into_iter().map(|(site, all)| {
            let named = Vec::from_iter(all.iter().take(NAMED_MAX).map(ToString::to_string)).join(", ");
            let says = message!(
                "{} denials have only an old patient ID, so they do not cover new studies ({named}): find their \
                 patients in the audit trail, and load crosswalk rows for those old IDs",
                all.len()
            );
            Finding::error("identity.denials_unmatched", says).at(site)
        });
        Ok(findings.collect())
    }
}
