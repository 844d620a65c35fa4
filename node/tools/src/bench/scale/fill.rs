//! Fills a stopped node through the site's own services: crosswalk rows, studies, disclosures and audit records.

use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context, ensure};
use tessera_archive::Archive;
use tessera_base::config::Config;
use tessera_base::home::Home;
use tessera_consensus::UnixMillis;
use tessera_federation::retrieve::wire::v1::{
    self, Basis, Challenge, RetrievalId, RetrievalRequest, SignedRequest, StudyRef,
};
use tessera_federation::{DisclosureId, RecordId};
use tessera_member::{Member, databases, founding};
use tessera_policy::{Identifier, Issuer, Purpose, Role, Uid};
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::features::identity::LoadCrosswalk;
use tessera_site::{Caller, Site, catalogue};
use tessera_storage::engine::Batch;
use tessera_storage::pixels::SiteKey;

use crate::bench::crosswalk::resident;
use crate::bench::fill::{patient_id, study_uid, write_studies};

pub const STUDIES_PER_DISCLOSURE: u32 = 10;
/// The start of the user name in each generated audit record.
pub const VIEWER: &str = "doctor";
const BATCH: usize = 4096;
const USERS: usize = 200;

fn batches(count: u32) -> impl Iterator<Item = impl Iterator<Item = u32>> {
    (0..count).step_by(BATCH).map(move |first| (first..count).take(BATCH))
}

async fn timed(count: u64, what: &str, work: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<()> {
    let begun = Instant::now();
    work.await?;
    let seconds = begun.elapsed().as_secs_f64();
    println!("  wrote {count} {what} in {seconds:.0} s, {:.0} a second", count as f64 / seconds);
    Ok(())
}

pub async fn run(directory: &Path, studies: u32, records_per_study: u32) -> anyhow::Result<()> {
    let home = Home::new(directory);
    let (config, secrets, (own, genesis)) =
        (Config::read(&home.config())?, home.load_secrets()?, founding::installed(&home)?);
    let engine = Arc::new(databases::open_archive(&home, &secrets.site)?);
    ensure!(catalogue::totals(&*engine)?.studies == 0, "cannot fill the node: it has studies; use a new node");
    let archive = Archive::open(engine, &home.pixels(), SiteKey::new(*secrets.site), config.clone())?;
    let (local, key) = (config.default_site().clone(), secrets.command.clone());
    let site = &Member::open(home, config, secrets, &own, genesis, archive.clone())?.site;
    let (caller, patients) = (Caller::operator(local.id.clone(), "bench", Role::Physician), studies / 2);
    timed(patients.into(), "crosswalk rows", crosswalk(site, &caller, patients)).await?;
    timed(studies.into(), "studies", async { write_studies(&**archive.engine(), &local, studies) }).await?;
    let count = studies / STUDIES_PER_DISCLOSURE;
    timed(count.into(), "disclosures", disclosures(site, request(site, &caller)?.sign(&key), count)).await?;
    let (issuer, rounds) = (Issuer::parse(&local.issuer)?, 2 * records_per_study);
    let count = u64::from(patients) * u64::from(rounds);
    timed(count, "audit records", audit(site, &caller, &issuer, patients, rounds)).await?;
    ensure!(site.users.audit.count()? >= count, "some audit records were not written; is the disk full?");
    Ok(())
}

async fn crosswalk(site: &Site, caller: &Caller, patients: u32) -> anyhow::Result<()> {
    for batch in batches(patients) {
        let rows =
            batch.map(|it| (u64::from(it), vec![String::new(), patient_id(it), "resident".into(), resident(it).0]));
        site.identity.crosswalk.load(caller, LoadCrosswalk { rows: rows.collect(), ..Default::default() }).await?;
    }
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
