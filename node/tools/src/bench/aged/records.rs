//! Writes crosswalk rows, disclosures and audit records through a stopped node's own services.

use anyhow::Context;
use tessera_base::config::SiteConfig;
use tessera_consensus::UnixMillis;
use tessera_federation::retrieve::wire::v1::{
    self, Basis, Challenge, RetrievalId, RetrievalRequest, SignedRequest, StudyRef,
};
use tessera_federation::{DisclosureId, RecordId};
use tessera_member::Member;
use tessera_policy::{Identifier, Issuer, Purpose, Role, Uid};
use tessera_site::features::identity::LoadCrosswalk;
use tessera_site::internal::add_past_view;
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
const USERS: u32 = 200;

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

/// Writes the disclosures and the audit records, all at the node's first site. Each has the time of its study, which
/// `time_of` gives for the study's number.
pub async fn trail(member: &Member, plan: Plan, time_of: impl Fn(u32) -> UnixMillis) -> anyhow::Result<()> {
    let site = &member.site;
    let local = member.config.default_site();
    let caller = operator(local);
    let count = plan.studies / STUDIES_PER_DISCLOSURE;
    let signed = request(site, &caller)?.sign(&member.secrets.command);
    timed(count.into(), "disclosures", disclosures(site, signed, count, &time_of)).await?;
    let issuer = Issuer::parse(&local.issuer)?;
    let count = u64::from(plan.patients()) * u64::from(2 * plan.records_per_study);
    timed(count, "audit records", audit(site, &caller, &issuer, plan, &time_of)).await
}

fn request(site: &Site, caller: &Caller) -> anyhow::Result<RetrievalRequest> {
    let ledger = &site.base.ledger;
    let record = RecordId::from_bytes([0; 16]);
    let study_uid = Uid::parse(&study_uid(0))?;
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
async fn disclosures(
    site: &Site,
    mut signed: SignedRequest,
    count: u32,
    time_of: impl Fn(u32) -> UnixMillis,
) -> anyhow::Result<()> {
    for numbers in batches(count) {
        let mut batch = Batch::new();
        for number in numbers {
            let study = number * STUDIES_PER_DISCLOSURE;
            signed.request.study.study_uid = Uid::parse(&study_uid(study))?;
            signed.request.challenge = Challenge::from_bytes(rand::random());
            signed.request.created = time_of(study);
            site.users.audit.put_disclosure(&mut batch, DisclosureId::from_bytes(rand::random()), &signed)?;
        }
        site.base.store.durable(site.base.store.submit(batch)?).await?;
    }
    Ok(())
}

/// Each round has one record of every patient, so a patient's are spread over the whole trail. The rounds alternate
/// between her two studies.
async fn audit(
    site: &Site,
    caller: &Caller,
    issuer: &Issuer,
    plan: Plan,
    time_of: impl Fn(u32) -> UnixMillis,
) -> anyhow::Result<()> {
    for round in 0..2 * plan.records_per_study {
        for patients in batches(plan.patients()) {
            for patient in patients {
                let viewer = Caller { user: format!("{VIEWER}{}", (patient + round) % USERS), ..caller.clone() };
                let local = Identifier::hospital(issuer.clone(), &patient_id(patient))?;
                let number = Identifier::parse(&format!("resident:{}", resident(patient).0))?;
                add_past_view(site, &viewer, vec![local, number], time_of(2 * patient + round % 2))?;
            }
            site.base.store.sync().await?;
        }
    }
    Ok(())
}
