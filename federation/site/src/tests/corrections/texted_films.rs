//! Films that hospital A sends by text message: who gets one, what opens it, and what is left to the desk.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use futures::future::BoxFuture;
use tessera_policy::Role;

use super::{PERSON, ROW, Scene, report, scan};
use crate::catalogue::declared::Listing;
use crate::catalogue::feed::Follower;
use crate::catalogue::quarantine::Justification;
use crate::catalogue::{self, Description, SeriesRecord};
use crate::features::consultation::Step;
use crate::features::consultation::findings::NewFinding;
use crate::features::film::texted::{DeskReason, FilmGateway, NewSubscription, Subscribed};
use crate::features::film::{Desk, IdentityCheck, IssueFilm, LinkKind, LinkState, Portal, Token, WRONG_CODES_MAX};
use crate::tests::films::services;
use crate::tests::harness::{A, B, error_code, ok, ready};
use crate::{DAY_MS, lock};

const PHONE: &str = "13800000000";
const NEW: &str = "1.2.9";
const NEXT: &str = "1.2.10";
/// A generated resident ID number of a child.
const CHILD: &str = "000000201501010022";
/// And of another adult.
const STRANGER: &str = "000000198001010048";
const MINUTE_MS: u64 = 60_000;

#[derive(Default)]
pub(super) struct Telephone {
    pub is_off: AtomicBool,
    links: Mutex<Vec<Token>>,
}

impl FilmGateway for Telephone {
    fn send_film<'a>(&'a self, phone: &'a str, _: &'a str, token: &'a Token) -> BoxFuture<'a, bool> {
        let arrives = phone == PHONE && !self.is_off.load(Ordering::SeqCst);
        if arrives {
            lock(&self.links).push(token.clone());
        }
        Box::pin(std::future::ready(arrives))
    }
}

fn request(patient: &str) -> NewSubscription {
    NewSubscription { patient: patient.into(), phone: PHONE.into(), identity_check: IdentityCheck::IdCard, note: None }
}

/// Turns the switch on, and subscribes a patient.
pub(super) fn subscribe(scene: &Scene, desk: &Desk, patient: &str) -> Subscribed {
    let caller = scene[A].caller();
    ok(desk.texted.set_enabled(&caller, true));
    ok(desk.texted.subscribe(&caller, request(patient)))
}

/// An image of X from the simulation's first day.
fn todays(study: &str) -> Description {
    Description { study_date: "20260528".into(), ..scan(study, "X") }
}

fn store_report(scene: &Scene, image: &Description, number: u32, replaces: &str) {
    let description = Description {
        sop_class: report().sop_class,
        modality: "SR".into(),
        series: format!("{}.2", image.study),
        sop_instance: format!("{}.2.{number}", image.study),
        series_description: replaces.into(),
        ..image.clone()
    };
    scene[A].store_at("hospital-a", description, scene.now().0);
}

fn store_reported(scene: &Scene, image: Description) {
    scene.executor.advance(MINUTE_MS);
    scene[A].store_at("hospital-a", image.clone(), scene.now().0);
    store_report(scene, &image, 1, "");
    scene.executor.advance(MINUTE_MS);
}

/// Today's study as a PACS lists it.
fn listing(patient_id: &str) -> Listing {
    let image = Description { patient_id: patient_id.into(), ..todays(NEW) };
    let series = Description { sop_instance: String::new(), ..image };
    Listing {
        description: Description { series: String::new(), ..series.clone() },
        series: vec![SeriesRecord { description: series, objects: 1 }],
        ..Listing::default()
    }
}

fn declare(scene: &Scene, patient_id: &str) {
    scene[A].base.catalogue.declare("PACS", "hospital-a", &listing(patient_id), scene.now().0).unwrap();
}

/// Links another patient ID to X's resident ID number.
fn link(scene: &Scene, patient_id: &str) {
    scene[A].load_rows(&[&ROW.replace(",X,", &format!(",{patient_id},"))]);
}

/// The hospital's film services, with their workers running.
struct Hospital {
    scene: Scene,
    desk: Desk,
    portal: Portal,
    telephone: Arc<Telephone>,
}

impl Hospital {
    fn of(scene: Scene) -> Self {
        let hospital = Self::without_gateway(scene);
        hospital.desk.texted.set_gateway(hospital.telephone.clone());
        hospital
    }

    fn without_gateway(scene: Scene) -> Self {
        let (desk, portal) = services(&scene);
        desk.texted.start(&scene[A].supervisor);
        Self { scene, desk, portal, telephone: Arc::default() }
    }

    fn subscribe(&self, patient: &str) -> Subscribed {
        subscribe(&self.scene, &self.desk, patient)
    }

    fn report(&self, study: &str) {
        store_reported(&self.scene, todays(study));
    }

    /// The links that arrive within an hour.
    fn received(&self) -> Vec<Token> {
        self.scene.executor.advance(60 * MINUTE_MS);
        std::mem::take(&mut *lock(&self.telephone.links))
    }

    fn refusal(&self, token: &Token, code: &str) -> Option<&'static str> {
        error_code(ready(self.portal.sign_in(LinkKind::Film, token, code, "192.0.2.1")))
    }

    fn cautions(&self, study: &str) -> Vec<DeskReason> {
        ok(self.desk.texted.cautions(&self.scene[A].caller(), study))
    }

    fn left(&self) -> Vec<DeskReason> {
        let rows = ok(self.desk.texted.left_to_desk(&self.scene[A].caller()));
        rows.into_iter().map(|row| row.reason).collect()
    }
}

#[test]
fn a_subscriber_gets_one_link_for_each_new_study_which_opens_only_with_their_code() {
    let hospital = Hospital::of(Scene::linked());
    let caller = hospital.scene[A].caller();
    assert_eq!(error_code(ready(hospital.desk.texted.subscribe(&caller, request("X")))), Some("portal.invalid"));
    ok(hospital.desk.texted.set_enabled(&caller, true));
    hospital.report(NEXT);
    assert!(hospital.received().is_empty(), "nobody has confirmed a number");

    let subscribed = hospital.subscribe("X");
    store_report(&hospital.scene, &todays(NEXT), 2, "1.2.10.2.1");
    store_reported(&hospital.scene, scan("1.2.11", "X"));
    assert!(hospital.received().is_empty(), "one was reported before the confirmation, one examined before the switch");

    hospital.report(NEW);
    let links = hospital.received();
    assert_eq!(links.len(), 1);
    assert_eq!(links[0].reveal().len(), 35);
    assert_eq!(hospital.refusal(&links[0], ""), Some("portal.wrong_code"));
    assert_eq!(hospital.refusal(&links[0], &subscribed.code), None);

    store_report(&hospital.scene, &todays(NEW), 2, "1.2.9.2.1");
    assert!(hospital.received().is_empty(), "a correction issues no second film");
    let films = hospital.desk.films(&caller, NEW).unwrap();
    assert_eq!(Vec::from_iter(films.iter().map(|film| film.link.issued_by.as_str())), ["site:hospital-a"]);
    ok(hospital.desk.revoke(&caller, &films[0].link.id, None));
    assert_eq!(hospital.refusal(&links[0], &subscribed.code), Some("portal.not_found"));
    assert!(hospital.left().is_empty());
}

#[test]
fn a_subscriptions_films_share_one_lock_and_end_with_it() {
    let hospital = Hospital::of(Scene::linked());
    let caller = hospital.scene[A].caller();
    let subscribed = hospital.subscribe(PERSON);
    hospital.report(NEW);
    hospital.report(NEXT);
    let links = hospital.received();
    assert_eq!(links.len(), 2);
    for attempt in 0..usize::from(WRONG_CODES_MAX) {
        assert!(hospital.refusal(&links[attempt % 2], "0").is_some());
    }
    let refusals = || Vec::from_iter(links.iter().map(|link| hospital.refusal(link, &subscribed.code)));
    assert_eq!(refusals(), [Some("portal.locked"); 2]);

    let film = hospital.desk.films(&caller, NEW).unwrap().remove(0);
    assert_eq!(film.state, LinkState::Locked);
    ok(hospital.desk.unlock(&caller, &film.link.id, None));
    assert_eq!(refusals(), [None, None]);

    hospital.report("1.2.11");
    ok(hospital.desk.texted.withdraw(&caller, &subscribed.status.id));
    assert_eq!(refusals(), [Some("portal.not_found"); 2]);
    assert!(hospital.received().is_empty());
}

/// What happens to a subscriber's study, and why it is then left to the desk, if it is.
type Unsent = (fn(&Hospital), Option<DeskReason>);

fn check_unsent(table: &[Unsent]) {
    for (row, &(happen, expected)) in table.iter().enumerate() {
        let hospital = Hospital::of(Scene::linked());
        hospital.subscribe("X");
        happen(&hospital);
        assert!(hospital.received().is_empty(), "row {row}");
        assert_eq!(hospital.left(), Vec::from_iter(expected), "row {row}");
        if let Some(reason) = expected.filter(|reason| *reason != DeskReason::Late) {
            assert!(hospital.cautions(NEW).contains(&reason), "row {row}");
        }
    }
}

#[test]
fn what_needs_judgement_is_left_to_the_desk_with_its_reason() {
    check_unsent(&[
        (
            |hospital| {
                hospital.report(NEW);
                hospital.scene.mark(NEW);
            },
            Some(DeskReason::Sensitive),
        ),
        (
            |hospital| {
                hospital.scene[A].load_rows(&[&format!("HOSPITAL-A,K,resident,{CHILD}")]);
                hospital.subscribe("K");
                let image = Description { patient_id: "K".into(), birth_date: "20150101".into(), ..todays(NEW) };
                store_reported(&hospital.scene, image);
            },
            Some(DeskReason::Minor),
        ),
        (
            |hospital| {
                hospital.report(NEW);
                let author = hospital.scene.account(A, "technologist", Role::Technologist, None);
                let finding = NewFinding { study: NEW.into(), text: "气胸".into(), ..NewFinding::default() };
                ok(hospital.scene[A].exchange.consultations.findings.raise(&author, &finding));
            },
            Some(DeskReason::CriticalFinding),
        ),
        (
            |hospital| {
                let scene = &hospital.scene;
                scene[A].store_quiet(todays(NEW));
                scene.publish(A);
                let (case, expert) = scene.assigned_case(NEW, &[]);
                let step = Step::Critical { code: String::new(), text: "气胸".into() };
                ok(scene[B].exchange.consultations.act(&expert, &case, step));
                scene.settle_cases();
                store_report(scene, &todays(NEW), 1, "");
            },
            Some(DeskReason::CriticalFinding),
        ),
        (
            |hospital| {
                hospital.scene[A].load_rows(&["HOSPITAL-A,U,passport,CHN/E40271935"]);
                hospital.subscribe("U");
                let image = Description { patient_id: "U".into(), birth_date: String::new(), ..todays(NEW) };
                store_reported(&hospital.scene, image);
            },
            Some(DeskReason::UnknownAge),
        ),
        (
            |hospital| store_reported(&hospital.scene, Description { study_date: String::new(), ..todays(NEW) }),
            Some(DeskReason::Late),
        ),
        (
            |hospital| {
                let scene = &hospital.scene;
                let mut listed = listing("X");
                let description =
                    Description { series: format!("{NEW}.2"), modality: "SR".into(), ..listed.description.clone() };
                listed.series.push(SeriesRecord { description, objects: 1 });
                scene[A].base.catalogue.declare("PACS", "hospital-a", &listed, scene.now().0).unwrap();
                scene.executor.advance(MINUTE_MS);
                assert!(hospital.left().is_empty(), "the harvest has time to retrieve it");
            },
            Some(DeskReason::ReportInPacs),
        ),
    ]);
}

#[test]
fn a_dose_report_in_the_pacs_is_not_left_to_the_desk() {
    check_unsent(&[(
        |hospital| {
            let scene = &hospital.scene;
            let mut listed = listing("X");
            for (number, modality, title) in [(2, "SR", "X-Ray Radiation Dose Report"), (3, "OT", "Patient Protocol")] {
                let description = Description {
                    series: format!("{NEW}.{number}"),
                    modality: modality.into(),
                    series_description: title.into(),
                    ..listed.description.clone()
                };
                listed.series.push(SeriesRecord { description, objects: 1 });
            }
            scene[A].base.catalogue.declare("PACS", "hospital-a", &listed, scene.now().0).unwrap();
        },
        None,
    )]);
}

#[test]
fn the_desk_sees_every_present_caution_also_without_a_subscription() {
    let hospital = Hospital::of(Scene::linked());
    hospital.report(NEW);
    assert!(hospital.cautions(NEW).is_empty());

    let author = hospital.scene.account(A, "technologist", Role::Technologist, None);
    let finding = NewFinding { study: NEW.into(), text: "气胸".into(), ..NewFinding::default() };
    ok(hospital.scene[A].exchange.consultations.findings.raise(&author, &finding));
    hospital.scene.mark(NEW);
    assert_eq!(hospital.cautions(NEW), [DeskReason::Sensitive, DeskReason::CriticalFinding]);
}

#[test]
fn no_text_is_sent_for_a_doubtful_identity_or_after_the_switch_is_off() {
    check_unsent(&[
        (
            |hospital| store_reported(&hospital.scene, Description { sex: "M".into(), ..todays(NEW) }),
            Some(DeskReason::IdentityInDoubt),
        ),
        (
            |hospital| {
                hospital.scene.merge();
                hospital.report(NEW);
            },
            Some(DeskReason::SubscriptionClosed),
        ),
        (
            |hospital| {
                let scene = &hospital.scene;
                scene[A].store_quiet(todays(NEW));
                scene.move_away(NEW);
                link(scene, "Z");
                let moved = catalogue::study(scene[A].base.catalogue.view(), NEW).unwrap().unwrap();
                store_report(scene, &moved.description, 1, "");
            },
            Some(DeskReason::Corrected),
        ),
        (
            |hospital| {
                declare(&hospital.scene, "W");
                declare(&hospital.scene, "X");
                store_report(&hospital.scene, &todays(NEW), 1, "");
            },
            Some(DeskReason::Corrected),
        ),
        (
            |hospital| {
                let scene = &hospital.scene;
                declare(scene, "W");
                let why = Justification::new("desk", "wrong patient").unwrap();
                let moved = listing("X").description;
                scene[A].base.catalogue.correct_declared(moved, (&[], &[]), &why, scene.now().0).unwrap();
                store_report(scene, &todays(NEW), 1, "");
            },
            Some(DeskReason::Corrected),
        ),
        (
            |hospital| {
                hospital.report(NEW);
                hospital.scene.move_away(NEW);
            },
            None,
        ),
        (
            |hospital| {
                hospital.report(NEW);
                hospital.scene[A].remove_rows(&[ROW]);
            },
            None,
        ),
        (
            |hospital| {
                hospital.report(NEW);
                ok(hospital.desk.texted.set_enabled(&hospital.scene[A].caller(), false));
            },
            None,
        ),
    ]);
}

#[test]
fn a_report_is_sent_in_whatever_order_it_the_images_and_the_link_arrive() {
    let table: [fn(&Hospital); 3] = [
        |hospital| {
            store_reported(&hospital.scene, Description { patient_id: "W".into(), ..todays(NEW) });
            assert!(hospital.received().is_empty());
            link(&hospital.scene, "W");
        },
        |hospital| {
            store_report(&hospital.scene, &todays(NEW), 1, "");
            hospital.scene.executor.advance(MINUTE_MS);
            hospital.scene[A].store_at("hospital-a", todays(NEW), hospital.scene.now().0);
        },
        |hospital| {
            declare(&hospital.scene, "X");
            hospital.scene.executor.advance(MINUTE_MS);
            store_report(&hospital.scene, &todays(NEW), 1, "");
        },
    ];
    for (row, happen) in table.into_iter().enumerate() {
        let hospital = Hospital::of(Scene::linked());
        hospital.subscribe("X");
        hospital.scene.executor.advance(MINUTE_MS);
        happen(&hospital);
        assert_eq!(hospital.received().len(), 1, "row {row}");
    }
}

#[test]
fn a_report_that_the_feed_has_passed_is_sent_or_left_to_the_desk_after_a_start() {
    for has_gateway in [true, false] {
        let scene = Scene::linked();
        let desk = services(&scene).0;
        desk.texted.set_gateway(Arc::new(Telephone::default()));
        subscribe(&scene, &desk, "X");
        store_reported(&scene, todays(NEW));
        scene[A].follow(Follower::TextedFilms, |_| std::future::ready(Ok(())));

        let hospital = if has_gateway { Hospital::of(scene) } else { Hospital::without_gateway(scene) };
        hospital.scene.executor.advance(DAY_MS / 2);
        assert_eq!(hospital.received().len(), usize::from(has_gateway));
        assert_eq!(hospital.left(), Vec::from_iter((!has_gateway).then_some(DeskReason::NotSent)));
    }
}

#[test]
fn a_refused_text_delays_no_other() {
    let hospital = Hospital::of(Scene::linked());
    hospital.subscribe("X");
    hospital.telephone.is_off.store(true, Ordering::SeqCst);
    hospital.report(NEW);
    hospital.report(NEXT);
    hospital.scene.executor.advance(8 * MINUTE_MS);
    hospital.telephone.is_off.store(false, Ordering::SeqCst);
    hospital.scene.executor.advance(2 * MINUTE_MS);
    assert_eq!(lock(&hospital.telephone.links).len(), 1);
}

#[test]
fn a_confirmation_replaces_only_the_same_persons_subscription() {
    let hospital = Hospital::of(Scene::linked());
    let caller = hospital.scene[A].caller();
    let replaced = hospital.subscribe("X").status.id;
    let own = hospital.subscribe(PERSON).status.id;
    hospital.scene[A].load_rows(&[&format!("HOSPITAL-A,X,resident,{STRANGER}")]);
    hospital.subscribe(&format!("resident:{STRANGER}"));
    let found = ok(hospital.desk.texted.subscriptions(&caller, PERSON));
    assert!(found.iter().any(|status| status.id == own));
    assert!(found.iter().all(|status| status.id != replaced));
}

#[test]
fn a_failed_text_is_retried_with_the_same_film_and_then_left_to_the_desk() {
    let hospital = Hospital::of(Scene::linked());
    let caller = hospital.scene[A].caller();
    let subscribed = hospital.subscribe("X");
    hospital.telephone.is_off.store(true, Ordering::SeqCst);
    hospital.report(NEW);
    hospital.scene.executor.advance(10 * MINUTE_MS);
    hospital.telephone.is_off.store(false, Ordering::SeqCst);
    let links = hospital.received();
    assert_eq!(links.len(), 1);
    assert_eq!(hospital.refusal(&links[0], &subscribed.code), None);
    assert_eq!(hospital.desk.films(&caller, NEW).unwrap().len(), 1);

    hospital.telephone.is_off.store(true, Ordering::SeqCst);
    hospital.report(NEXT);
    hospital.scene.executor.advance(DAY_MS / 2);
    assert_eq!(hospital.left(), [DeskReason::NotSent]);
    assert_eq!(hospital.desk.films(&caller, NEXT).unwrap()[0].state, LinkState::Revoked);
    ok(hospital.desk.issue_film(&caller, IssueFilm { study: NEXT.into(), days: None, sensitive_reason: None }));
    assert!(hospital.left().is_empty());
}

#[test]
fn a_restore_revives_no_withdrawn_number_and_repeats_no_text() {
    for (is_withdrawn, expected) in [(true, None), (false, Some(DeskReason::Restored))] {
        let mut scene = Scene::linked();
        let desk = services(&scene).0;
        desk.texted.set_gateway(Arc::new(Telephone::default()));
        let subscribed = subscribe(&scene, &desk, "X");
        let backup = scene.backup_of(A);
        if is_withdrawn {
            ok(desk.texted.withdraw(&scene[A].caller(), &subscribed.status.id));
        }
        scene.0.restore_from(A, &backup);
        scene.journal(A);
        scene[A].confirm_restrictions();

        let hospital = Hospital::of(scene);
        let found = ok(hospital.desk.texted.subscriptions(&hospital.scene[A].caller(), "X"));
        assert_eq!(found.is_empty(), is_withdrawn);
        hospital.report(NEW);
        assert!(hospital.received().is_empty());
        assert_eq!(hospital.left(), Vec::from_iter(expected));
    }
}
