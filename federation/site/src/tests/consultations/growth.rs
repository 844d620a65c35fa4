//! A study that hospital B has open stays open while objects are added, and closes when one is taken away.

use futures::FutureExt;
use futures::channel::oneshot;

use super::referrals::letter;
use super::*;
use crate::catalogue::copies;
use crate::catalogue::retired::Retirement;
use crate::features::disclosure::FetchStudy;
use crate::features::registration::EraseStudy;
use crate::features::validity::OnScreen;
use crate::ports::Priority;
use crate::tests::harness::patient;

const REPORT: &str = "1.9";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Way {
    Case,
    Referral,
    Consent,
}

/// The resident's viewer.
struct Screen {
    alliance: Alliance,
    /// Of the case or referral.
    id: Option<String>,
    stamp: String,
}

impl Screen {
    /// Except under a consent, the version that it shows is not registered.
    fn new(way: Way, protocol: u8) -> Self {
        let alliance = Alliance::new();
        (3..=protocol).for_each(|version| alliance.activate_protocol(version));
        alliance.store_report(REPORT);
        alliance[CLINIC].store_quiet(scan(CHEST, 2, "胸部CT平扫"));
        let id = match way {
            Way::Case => Some(alliance.accepted_by("resident", new_case(CHEST, Service::Hosted))),
            Way::Referral => Some(alliance.refer(letter("hospital-b", &[CHEST])).unwrap()),
            Way::Consent => {
                alliance.register(CLINIC);
                alliance.grant(CLINIC, &patient(1));
                None
            }
        };
        let this = Self { alliance, id, stamp: String::new() };
        this.fetch();
        let (node, reader) = (&this.alliance[B], this.alliance.user("resident").1);
        let copy = copies::of_study(node.base.catalogue.view(), CHEST).unwrap().remove(0);
        Self { stamp: node.disclosure.copies.stamp(&reader, CHEST, OnScreen::Copy(&copy.id)).unwrap(), ..this }
    }

    fn fetch(&self) {
        if let Some(id) = &self.id {
            return self.alliance.fetch("resident", id, CHEST).unwrap();
        }
        let (node, patient) = (&self.alliance[B], patient(1).reveal_command_form());
        let request = FetchStudy { patient, study: CHEST.into(), purpose: Purpose::Treatment, holder: None };
        let lock = ready(node.base.catalogue.lock_study(CHEST));
        ok(node.disclosure.retrieval.fetch(&self.alliance.user("resident").1, &request, Arc::new(drop), &lock));
    }

    fn add(&self, number: u32) {
        self.alliance[CLINIC].store_quiet(scan(CHEST, number, "胸部CT平扫"));
    }

    fn retire(&self, sop: &str) {
        let (catalogue, now) = (&self.alliance[CLINIC].base.catalogue, self.alliance.now().0);
        catalogue.retire_objects(CHEST, &[sop.into()], Retirement::Withdrawn, now).unwrap();
    }

    /// Once the two hospitals have exchanged their messages.
    fn shows(&self) -> &'static str {
        self.alliance.exchange_referrals();
        let (copies, reader) = (&self.alliance[B].disclosure.copies, self.alliance.user("resident").1);
        match copies.why_outdated(&reader, CHEST, &self.stamp).unwrap() {
            Some(_) => "closed",
            None if copies.is_outgrown(&reader, CHEST, &self.stamp).unwrap() => "outgrown",
            None => "open",
        }
    }
}

#[test]
fn a_filed_report_and_later_images_leave_it_open() {
    for way in [Way::Case, Way::Referral, Way::Consent] {
        let screen = Screen::new(way, 4);
        let additions: [(&dyn Fn(), _); 3] = [
            (&|| screen.alliance.store_report("1.10"), "open"),
            (&|| screen.add(3), "outgrown"),
            (&|| screen.add(4), "outgrown"),
        ];
        for (add, expected) in additions {
            add();
            assert_ne!(screen.shows(), "closed", "{way:?}");
            screen.alliance.register(CLINIC);
            assert_ne!(screen.shows(), "closed", "{way:?}");
            screen.fetch();
            assert_eq!(screen.shows(), expected, "{way:?}");
        }
        let (node, reader) = (&screen.alliance[B], screen.alliance.user("resident").1);
        let all = copies::of_study(node.base.catalogue.view(), CHEST).unwrap();
        assert!(all.iter().all(|it| node.disclosure.copies.are_one_patients(it, &all[0]).unwrap()), "{way:?}");
        let history = ok(node.history.of(&reader, &patient(1).reveal_command_form()));
        assert!(history.studies.iter().all(|it| !it.collides), "{way:?}");
    }
}

#[test]
fn an_addition_that_overtakes_the_holders_offer_leaves_it_open() {
    for way in [Way::Case, Way::Referral] {
        let screen = Screen::new(way, 4);
        let (offer, delayed) = oneshot::channel();
        screen.add(3);
        screen.alliance.exchange_referrals();
        *crate::lock(&screen.alliance.network.delayed_offer) = Some(delayed);
        let node = &screen.alliance[B];
        let id = screen.id.clone().unwrap();
        let (service, reader) = screen.alliance.user("resident");
        let study = service.study(&reader, &id, CHEST).unwrap();
        let lock = ready(node.base.catalogue.lock_study(CHEST));
        let retrieval = &node.disclosure.retrieval;
        let id = id.parse().unwrap();
        let version = study.reference().unwrap();
        let mut fetch =
            retrieval.fetch_for_case(&reader, id, version, Priority::Reader, Arc::new(drop), &lock).boxed_local();
        assert!(fetch.as_mut().now_or_never().is_none());
        screen.add(4);
        screen.alliance.exchange_referrals();
        drop(offer);
        ok(fetch);
        let copy = copies::copy(node.base.catalogue.view(), &study.copy().unwrap()).unwrap().unwrap();
        assert_eq!(node.disclosure.copies.why_closed_to(&reader, &copy, None).unwrap(), None, "{way:?}");
    }
}

#[test]
fn a_loss_closes_it_for_good_even_among_additions() {
    let losses: [fn(&Screen); 3] = [
        |it| it.retire(REPORT),
        |it| it.retire(&scan(CHEST, 2, "").sop_instance),
        |it| {
            let (node, request) = (&it.alliance[CLINIC], EraseStudy { study: CHEST.into(), reason: "asked".into() });
            ok(node.registration.erasure.erase(&node.caller(), request));
        },
    ];
    for way in [Way::Case, Way::Referral] {
        for (number, lose) in losses.into_iter().enumerate() {
            let screen = Screen::new(way, 4);
            screen.add(3);
            assert_eq!(screen.shows(), "outgrown");
            (4..6).for_each(|number| screen.add(number));
            lose(&screen);
            assert_eq!(screen.shows(), "closed", "{way:?}, loss {number}");
            screen.add(6);
            assert_eq!(screen.shows(), "closed", "{way:?}, loss {number}");
        }
    }
}

#[test]
fn a_later_revision_without_one_of_its_images_closes_it_before_any_recall() {
    let screen = Screen::new(Way::Consent, 3);
    screen.retire(&scan(CHEST, 2, "").sop_instance);
    (3..5).for_each(|number| screen.add(number));
    screen.alliance.register(CLINIC);
    screen.fetch();
    assert_eq!(screen.shows(), "closed");
}

#[test]
fn it_closes_while_a_holder_may_run_a_release_that_calls_a_loss_an_addition() {
    for way in [Way::Case, Way::Referral] {
        let screen = Screen::new(way, 3);
        screen.add(3);
        assert_eq!(screen.shows(), "closed", "{way:?}");
    }
}

#[test]
fn the_holder_goes_on_sending_an_earlier_version_until_it_loses_an_object() {
    for way in [Way::Case, Way::Referral] {
        let screen = Screen::new(way, 4);
        let (node, id, (service, reader)) =
            (&screen.alliance[B], screen.id.clone().unwrap(), screen.alliance.user("resident"));
        let first = service.study(&reader, &id, CHEST).unwrap();
        let is_sent = || {
            let (lock, id, version) =
                (ready(node.base.catalogue.lock_study(CHEST)), id.parse().unwrap(), first.reference().unwrap());
            ready(node.disclosure.retrieval.fetch_for_case(
                &reader,
                id,
                version,
                Priority::Reader,
                Arc::new(drop),
                &lock,
            ))
            .is_ok()
        };
        screen.add(3);
        assert_eq!((is_sent(), screen.shows(), is_sent()), (true, "outgrown", true), "{way:?}");
        screen.retire(REPORT);
        assert!(!is_sent(), "{way:?}");
    }
}
