//! A reader's request costs a page, and the pool's shared order follows every change.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::Arc;

use tessera_consensus::wire::encode;
use tessera_federation::wire::v2::Message;
use tessera_federation::{ConsultationId, MessageId};
use tessera_storage::engine::Batch;

use super::Alliance;
use crate::catalogue::algorithms::{Job, Task, Verdict, put_job};
use crate::catalogue::{self, StudyRecord};
use crate::features::consultation::{Case, PRIORITIES};
use crate::tests::harness::{B, CLINIC, SECOND_MS};

const SIZES: [u32; 2] = [3, 9];

/// The pool as the owner's node sorts it. Only that node reads the algorithms' jobs.
fn owners_order(alliance: &Alliance) -> Vec<String> {
    let sorted = alliance.at(CLINIC).triage.sorted_pool(&alliance[B].site_id());
    sorted.iter().map(|case| case.id().to_string()).collect()
}

fn study_of(alliance: &Alliance, id: &str) -> StudyRecord {
    let case = alliance.seen_by("doctor", id);
    catalogue::study(alliance[CLINIC].base.catalogue.view(), case.state.study().uid.as_str()).unwrap().unwrap()
}

/// A diagnostic job on a case's study that has found nothing.
fn job_of(alliance: &Alliance, id: &str) -> Job {
    let study = study_of(alliance, id);
    let job = Job::new(study.site.parse().unwrap(), &study, 0, Task::Diagnosis, [0; 32], alliance.now().0);
    Job { algorithm: "AI".into(), ..job }
}

fn store_job(alliance: &Alliance, job: &Job) {
    let catalogue = &alliance[CLINIC].base.catalogue;
    let mut batch = Batch::new();
    put_job(catalogue.view(), &mut batch, job).unwrap();
    catalogue.submit(batch).unwrap();
}

#[test]
fn sorting_after_a_change_reads_only_the_suspected_studies() {
    let [small, large] = SIZES.map(|size| {
        let (alliance, ids) = Alliance::with_pool(size);
        for id in &ids {
            store_job(&alliance, &job_of(&alliance, id));
        }
        assert_eq!(owners_order(&alliance), ids);
        store_job(&alliance, &Job { is_flagged: true, ..job_of(&alliance, &ids[2]) });
        let before = alliance[CLINIC].host.disk.reads();
        assert_eq!(owners_order(&alliance)[0], ids[2]);
        alliance[CLINIC].host.disk.reads() - before
    });
    assert_eq!(small, large);
}

#[test]
fn readers_share_one_sort_and_each_visits_only_a_page() {
    for size in SIZES {
        let (alliance, ids) = Alliance::with_pool(size);
        alliance.take("resident", &ids[0]);
        let sorted = || alliance.at(B).triage.sorted_pool(&alliance[B].site_id());
        let shared = sorted();
        for user in ["resident", "auditor"] {
            let (service, caller) = alliance.user(user);
            let visits = Cell::new(0);
            let is_listed = |_: &Case| {
                visits.set(visits.get() + 1);
                true
            };
            let front = service.worklists.front_of_pool(&caller, 2, is_listed).unwrap();
            assert_eq!(Vec::from_iter(front.iter().map(|case| case.id().to_string())), ids[1..3]);
            assert_eq!(visits.get(), 2, "{user} in a pool of {size}");
        }
        assert!(Arc::ptr_eq(&shared, &sorted()));
    }
}

#[test]
fn a_case_loses_its_place_with_a_rejection_or_with_another_patient() {
    let (alliance, ids) = Alliance::with_pool(2);
    let first = || owners_order(&alliance).remove(0);
    let flagged = Job { is_flagged: true, ..job_of(&alliance, &ids[1]) };
    let rejection = Verdict { is_accepted: false, by: "doctor".into(), at_ms: alliance.now().0 };
    let rejected = Job { verdict: Some(rejection), ..flagged.clone() };
    assert_eq!(first(), ids[0]);
    for (job, expected) in [(&flagged, 1), (&rejected, 0), (&flagged, 1)] {
        store_job(&alliance, job);
        assert_eq!(first(), ids[expected]);
    }

    let mut renamed = study_of(&alliance, &ids[1]);
    renamed.description.patient_name = "李梅".into();
    let mut batch = Batch::new();
    catalogue::put_study(&mut batch, &renamed);
    alliance[CLINIC].base.catalogue.submit(batch).unwrap();
    assert_eq!(first(), ids[0]);
}

#[test]
fn a_case_loses_its_place_when_an_empty_list_replaces_an_expired_one() {
    let (alliance, ids) = Alliance::with_pool(2);
    let triage = &alliance.at(B).triage;
    let first = || triage.sorted_pool(&alliance[B].site_id())[0].id().to_string();
    let receive = |list: BTreeSet<ConsultationId>| {
        let message = Message {
            id: MessageId::from_bytes([7; 16]),
            from: alliance[CLINIC].site_id(),
            to: alliance[B].site_id(),
            topic: PRIORITIES,
            body: encode(&list),
        };
        assert!(triage.take_priorities(&message).is_ok());
    };
    receive(BTreeSet::from([alliance.seen_by("doctor", &ids[1]).id()]));
    assert_eq!(first(), ids[1]);
    alliance.executor.advance(3_601 * SECOND_MS);
    receive(BTreeSet::new());
    assert_eq!(first(), ids[0]);
}

#[test]
fn counting_the_pool_reads_no_case() {
    let [small, large] = SIZES.map(|size| {
        let (alliance, _) = Alliance::with_pool(size);
        let (service, caller) = alliance.user("resident");
        let before = alliance[B].host.disk.reads();
        assert_eq!(service.pooled_count(&caller).unwrap(), size as usize);
        alliance[B].host.disk.reads() - before
    });
    assert_eq!(small, large);
}
