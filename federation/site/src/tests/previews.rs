//! Who may view hospital B's copy of hospital A's study while it arrives.

use std::pin::pin;
use std::sync::Arc;

use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::LocalBoxFuture;
use tessera_federation::retrieve::wire::v1::RefusalCode;
use tessera_policy::{Confirmation, Purpose, Role};

use super::harness::{A, B, STUDY, World, error_code, ok, patient, ready};
use crate::catalogue::copies::{self, Closed};
use crate::features::audit::{Action, AuditFilter};
use crate::features::break_glass::OpenCase;
use crate::features::disclosure::{FetchStudy, Fetched, RECEIVED_DISCLOSURES};
use crate::features::validity::OnScreen;
use crate::ports::Priority;
use crate::{Caller, Result, lock};

type Ending = oneshot::Sender<Option<RefusalCode>>;

/// Runs a fetch until its transfer pauses after the offer.
pub(super) fn paused<'a, T>(world: &World, fetch: impl Future<Output = T> + 'a) -> (LocalBoxFuture<'a, T>, Ending) {
    let ((ending, receiver), mut fetch) = (oneshot::channel(), fetch.boxed_local());
    *lock(&world.network.paused_transfer) = Some(receiver);
    assert!((&mut fetch).now_or_never().is_none());
    (fetch, ending)
}

/// The result of a step that waits a moment for a transfer to end, and then goes on.
#[track_caller]
pub(super) fn after_waiting<T>(world: &World, step: impl Future<Output = T>) -> T {
    let mut step = pin!(step);
    assert!((&mut step).now_or_never().is_none());
    world.executor.advance(5_000);
    ready(step)
}

fn request(study: &str, purpose: Purpose) -> FetchStudy {
    FetchStudy { patient: patient(1).reveal_command_form(), study: study.into(), purpose, holder: None }
}

pub(super) async fn prefetch(world: &World, study: &str) -> Result<Fetched> {
    let (node, request) = (&world[B], request(study, Purpose::Treatment));
    let lock = node.base.catalogue.lock_study(study).await;
    node.disclosure.retrieval.fetch_with(&node.physician(), &request, Priority::Background, Arc::new(drop), &lock).await
}

/// Why the copy is closed to a viewer, and to everything else.
fn closed(world: &World, caller: &Caller, purpose: Purpose) -> [Option<Closed>; 2] {
    let (copies, copy) = (&world[B].disclosure.copies, &copies::all(world[B].base.catalogue.view()).unwrap()[0]);
    [copies.why_preview_closed_to(caller, copy, Some(purpose)), copies.why_closed_to(caller, copy, Some(purpose))]
        .map(Result::unwrap)
}

fn audited_fetches(world: &World) -> usize {
    let page = ok(world[B].users.audit.search(&world[B].caller(), AuditFilter { limit: 100, ..Default::default() }));
    page.records.iter().filter(|record| record.event.action == Action::Fetch).count()
}

const PREVIEW: [Option<Closed>; 2] = [None, Some(Closed::Incomplete)];

#[test]
fn an_arriving_copy_is_only_a_preview_for_those_who_may_see_the_complete_one() {
    let world = World::with_study();
    world.grant(A, &patient(1));
    let (node, doctor) = (&world[B], world[B].physician());
    let (fetch, ending) = paused(&world, prefetch(&world, STUDY));
    assert_eq!((closed(&world, &doctor, Purpose::Treatment), audited_fetches(&world)), (PREVIEW, 1));
    let others = [
        (doctor.clone(), Purpose::Consultation),
        (node.signed_in("his", Role::Service), Purpose::Treatment),
        (node.signed_in("q001", Role::QualityReviewer), Purpose::Treatment),
    ];
    for (caller, purpose) in others {
        assert!(closed(&world, &caller, purpose).iter().all(Option::is_some), "{}", caller.user);
    }
    let entry = &ok(node.history.of(&doctor, &patient(1).reveal_command_form())).studies[0];
    assert_eq!((entry.has_copy, entry.incomplete_copy.map(|it| it.is_arriving)), (false, Some(true)));

    ending.send(None).unwrap();
    ok(fetch);
    assert_eq!((closed(&world, &doctor, Purpose::Treatment), audited_fetches(&world)), ([None; 2], 1));
}

#[test]
fn a_disclosure_keeps_the_time_of_its_offer_when_its_transfer_ends() {
    let world = World::with_study();
    world.grant(A, &patient(1));
    let created = || RECEIVED_DISCLOSURES.all(&world[B].base.store).unwrap()[0].request.created;
    let (fetch, ending) = paused(&world, prefetch(&world, STUDY));
    let offered = created();
    world.executor.advance(1_000);
    ending.send(None).unwrap();
    ok(fetch);
    assert_eq!(created(), offered);
}

#[test]
fn a_final_refusal_closes_the_preview_and_an_interruption_does_not() {
    for (code, expected) in
        [(Some(RefusalCode::DENIED), [Some(Closed::Refused); 2]), (Some(RefusalCode::BUSY), PREVIEW), (None, PREVIEW)]
    {
        let mut world = World::with_study();
        world.grant(A, &patient(1));
        let (fetch, ending) = paused(&world, prefetch(&world, STUDY));
        match code {
            Some(code) => ending.send(Some(code)).unwrap(),
            None => drop(ending),
        }
        assert!(ready(fetch).is_err());
        world.restart(B);
        assert_eq!(closed(&world, &world[B].physician(), Purpose::Treatment), expected, "{code:?}");
    }
}

#[test]
fn a_revocation_that_the_holder_does_not_know_closes_the_preview_and_ends_the_transfer() {
    let world = World::with_study();
    let consent = world.grant(A, &patient(1));
    let (mut fetch, ending) = paused(&world, prefetch(&world, STUDY));
    world.revoke(B, consent, None).unwrap();
    assert_eq!(closed(&world, &world[B].physician(), Purpose::Treatment), [Some(Closed::Revoked(consent)); 2]);
    world.executor.advance(1_000);
    assert!((&mut fetch).now_or_never().is_none(), "the holder has time to refuse");
    world.executor.advance(1_000);
    assert_eq!(error_code(ready(fetch)), Some("disclosure.access_ended"));
    assert!(ending.is_canceled());
}

#[test]
fn a_reader_joins_a_prefetch_under_their_own_authorisation() {
    let world = World::with_study();
    world.grant(A, &patient(1));
    let (node, surgeon) = (&world[B], world[B].signed_in("wang.fang", Role::Physician));
    let (retrieval, break_glass) = (&node.disclosure.retrieval, &node.access.break_glass);
    let (prefetch, ending) = paused(&world, prefetch(&world, STUDY));
    assert!(retrieval.lock_for_reader(&surgeon, STUDY, Purpose::Treatment).now_or_never().is_none(), "it is open");
    assert_eq!(lock(&world.network.hurried).len(), 1);

    let request =
        OpenCase {
            patient: patient(1).reveal_command_form(), holder: world[A].site_id(), reason: "车祸昏迷".into()
        };
    let case = ok(break_glass.open(&surgeon, request, async { Ok(Confirmation::SecondFactor) })).id().to_string();
    let guard = ready(retrieval.lock_for_reader(&surgeon, STUDY, Purpose::Emergency));
    assert!(closed(&world, &surgeon, Purpose::Emergency)[0].is_some());
    let mut joined = break_glass.fetch(&surgeon, &case, Arc::new(drop), &guard).boxed_local();
    assert!((&mut joined).now_or_never().is_none());
    ready(retrieval.viewable(&surgeon, STUDY, Purpose::Emergency));
    assert_eq!(closed(&world, &surgeon, Purpose::Emergency), PREVIEW);
    assert!(closed(&world, &node.physician(), Purpose::Emergency)[0].is_some(), "the case is the surgeon's alone");

    ending.send(None).unwrap();
    assert_ne!(ok(prefetch).disclosure, ok(joined).disclosure);
    assert_eq!((closed(&world, &surgeon, Purpose::Emergency), audited_fetches(&world)), ([None; 2], 2));
}

#[test]
fn reports_are_read_beside_a_transfer_only_if_the_holder_allows_their_reader() {
    let world = World::with_study();
    world.grant(A, &patient(1));
    let (doctor, retrieval) = (world[B].physician(), &world[B].disclosure.retrieval);
    let _running = paused(&world, prefetch(&world, STUDY));
    let guard = ready(retrieval.lock_for_reports(&doctor, STUDY));
    let read = |purpose| error_code(ready(retrieval.fetch_reports(&doctor, &request(STUDY, purpose), &guard)));
    assert!(read(Purpose::Recognition).is_some());
    assert_eq!((read(Purpose::Treatment), audited_fetches(&world)), (None, 1));
}

#[test]
fn a_revocation_outdates_reports_whose_images_were_never_fetched() {
    for desk in [A, B] {
        let world = World::with_study();
        let (consent, doctor, it) = (world.grant(A, &patient(1)), world[B].physician(), &world[B].disclosure);
        let guard = ready(it.retrieval.lock_for_reports(&doctor, STUDY));
        let read = ok(it.retrieval.fetch_reports(&doctor, &request(STUDY, Purpose::Treatment), &guard));
        let given = OnScreen::Reports(&read.copy, read.disclosure, read.seen);
        let stamp = it.copies.stamp(&doctor, STUDY, given).unwrap();
        assert_eq!(it.copies.why_outdated(&doctor, STUDY, &stamp).unwrap(), None);
        assert_eq!(closed(&world, &doctor, Purpose::Treatment), [Some(Closed::Expired); 2]);
        world.revoke(desk, consent, None).unwrap();
        for stamp in [stamp, it.copies.stamp(&doctor, STUDY, given).unwrap()] {
            assert_eq!(it.copies.why_outdated(&doctor, STUDY, &stamp).unwrap(), Some(Closed::Revoked(consent)));
        }
    }
}

#[test]
fn a_revocation_during_their_transfer_withholds_the_reports() {
    for desk in [A, B] {
        let world = World::with_study();
        let (consent, doctor, it) = (world.grant(A, &patient(1)), world[B].physician(), &world[B].disclosure);
        let (guard, request) =
            (ready(it.retrieval.lock_for_reports(&doctor, STUDY)), request(STUDY, Purpose::Treatment));
        let (fetch, ending) = paused(&world, it.retrieval.fetch_reports(&doctor, &request, &guard));
        world.revoke(desk, consent, None).unwrap();
        ending.send(None).unwrap();
        assert_eq!(error_code(ready(fetch)), Some("disclosure.access_ended"));
    }
}
