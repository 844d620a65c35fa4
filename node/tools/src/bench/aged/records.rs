//! Writes crosswalk rows, disclosures and audit records through a stopped node's own services.

use anyhow::{Context, ensure};
use tessera_base::config::SiteConfig;
use tessera_consensus::UnixMillis;
use tessera_federation::retrieve::wire::v1::{
    self, Basis, Challenge, RetrievalId, RetrievalRequest, SignedRequest, StudyRef,
};
use tessera_federation::{DisclosureId, RecordId};
use tessera_member::Member;
use tessera_policy::{Identifier, Issuer, Purpose, Role, Uid};
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::features::identity::LoadCrosswalk;
use tessera_site::{Caller, Site};
use tessera_storage::engine::Batch;

use super::catalogue::{patient_id, study_uid};
use super::plan::Plan;
use super::timed;
use crate::bench::crosswalk::resident;

pub const STUDIES_PER_DISCLOSURE: u32 = 10;
/// The start of the user name in each generated audit record.
pub const VIEWER: &str = "doctor";
const BATCH: usize = 4096;
const USERS: usize = 200;

fn batches(count: u32) -> impl Iterator<Item = impl Iterator<Item = u32>> {
    (0..count).step_by(BATCH).map(move |first| (first..count).take(BATCH))
}

fn operator(local: &SiteConfig) -> Caller {
    Caller::operator(local.id.clone(), "bench", Role::Physician)
}

/// Links each of a site's patient IDs to a resident ID number.
pub async fn crosswalk(site: &Site, local: &SiteConfig, patients: &[u32]) -> anyhow::Result<()> {
    let row = |patient: &u32| {
        let fields = vec![String::new(), patient_id(*patient), "resident".into(), resident(*patient).0];
        (u64::from(*patient), fields)
    };
    for batch in patients.chunks(BATCH) {
        let request = LoadCrosswalk { rows: batch.iter().map(row).collect(), ..Default::default() };
        site.identity.crosswalk.load(&operator(local), request).await?;
    }
    Ok(())
}

/// Writes the disclosures and the audit records, all at the node's first site.
pub async fn trail(member: &Member, plan: Plan) -> anyhow::Result<()> {
    let site = &member.site;
    let local = member.config.default_site();
    let caller = operator(local);
    let count = plan.studies / STUDIES_PER_DISCLOSURE;
    let signed = request(site, &caller)?.sign(&member.secrets.command);
    timed(count.into(), "disclosures", disclosures(site, signed, count)).await?;
    let issuer = Issuer::parse(&local.issuer)?;
    let rounds = 2 * plan.records_per_study;
    let count = u64::from(plan.patients()) * u64::from(rounds);
    timed(count, "audit records", audit(site, &caller, &issuer, plan.patients(), rounds)).await?;
    ensure!(site.users.audit.count()? >= count, "some audit records were not written; is the disk full?");
    Ok(())
}

fn request(site: &Site, caller: &Caller) -> anyhow::Result<RetrievalRequest> {
    let (ledger, record, study_uid) = (&site.base.ledger, RecordId::from_bytes([0; 16]), Uid::parse(&study_uid(0))?);
    let seen = ledger.seen().context("the node has no certificate")?;
    Ok(RetrievalRequest {
        version: v1::VERSION,
        id: RetrievalId::from_bytes([0; 16]),
        federation: ledger.replica().federation(),
        challenge: Challenge::from_bytes([0; 32]),
        requester: ledger.node(),
        requester_site: caller.site.clone(),
        holder: ledger.node(),
        user: caller.assertion()?,
        study: StudyRef { site: caller.site.clone(), record, revision: 1, study_uid, commitment: seen.root },
        purpose: Purpose::Treatment,
        basis: Basis::default(),
        break_glass: None,
        created: seen.time,
        seen,
    })
}

/// They share one signature, which lists do not check.
async fn disclosures(site: &Site, mut signed: SignedRequest, count: u32) -> anyhow::Result<()> {
    for numbers in batches(count) {
        let mut batch = Batch::new();
        for number in numbers {
            signed.request.study.study_uid = Uid::parse(&study_uid(number * STUDIES_PER_DISCLOSURE))?;
            signed.request.challenge = Challenge::from_bytes(rand::random());
            signed.request.created = UnixMillis(signed.request.created.0 + 1);
            site.users.audit.put_disclosure(&mut batch, DisclosureId::from_bytes(rand::random()), &signed)?;
        }
        site.base.store.durable(site.base.store.submit(batch)?).await?;
    }
    Ok(())
}

/// Each round has one record of every patient, so a patient's are spread over the whole trail.
async fn audit(site: &Site, caller: &Caller, issuer: &Issuer, patients: u32, rounds: u32) -> anyhow::Result<()> {
    let about = |patient: u32| {
        let number = Identifier::parse(&format!("resident:{}", resident(patient).0))?;
        anyhow::Ok(Concerning::Identifiers(vec![Identifier::hospital(issuer.clone(), &patient_id(patient))?, number]))
    };
    for (number, batch) in (0..rounds).flat_map(|_| batches(patients)).enumerate() {
        let caller = Caller { user: format!("{VIEWER}{}", number % USERS), ..caller.clone() };
        let each = Concerning::Each(batch.map(about).collect::<anyhow::Result<_>>()?);
        site.users.audit.record_change(&caller, Action::View, each, String::new()).await;
    }
    Ok(())
}
