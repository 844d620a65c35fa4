//! Films by text message at a hospital whose reports are in its PACS.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures::future::{self, BoxFuture};

use super::Scene;
use super::fake::Contents;
use super::retrievals::{TODAY, chest};
use crate::catalogue::Description;
use crate::features::film::texted::{DeskReason, FilmGateway, NewSubscription};
use crate::features::film::{Desk, IdentityCheck, Token};
use crate::features::harvest::Change;
use crate::tests::films::services;
use crate::tests::harness::{A, HOUR_MS, World, ok};
use crate::{DAY_MS, lock};

#[derive(Default)]
struct Gateway {
    sent: AtomicUsize,
}

impl FilmGateway for Gateway {
    fn send_film<'a>(&'a self, _: &'a str, _: &'a str, _: &'a Token) -> BoxFuture<'a, bool> {
        self.sent.fetch_add(1, Ordering::SeqCst);
        Box::pin(future::ready(true))
    }
}

fn scan() -> Description {
    Description {
        patient_id: "21".into(),
        patient_name: "Phantom^One".into(),
        sex: "F".into(),
        birth_date: "19800101".into(),
        ..chest(TODAY, 1)
    }
}

fn report() -> Description {
    let image = scan();
    Description {
        sop_class: "1.2.840.10008.5.1.4.1.1.88.11".into(),
        modality: "SR".into(),
        series: format!("{}.2", image.study),
        sop_instance: format!("{}.2.1", image.study),
        ..image
    }
}

struct Hospital {
    scene: Scene,
    desk: Desk,
    gateway: Arc<Gateway>,
}

impl Hospital {
    /// The patient subscribes on the day of the examination, and the harvest begins this much later.
    fn harvesting_after(delay_ms: u64, images: Vec<Description>) -> Self {
        let world = World::with_study();
        world[A].load_rows(&["TRIAL,21,resident,000000198001010021"]);
        let desk = services(&world).0;
        let gateway = Arc::new(Gateway::default());
        desk.texted.set_gateway(gateway.clone());
        desk.texted.start(&world[A].supervisor);
        let request = NewSubscription {
            patient: "resident:000000198001010021".into(),
            phone: "13800000000".into(),
            identity_check: IdentityCheck::IdCard,
            note: None,
        };
        ok(desk.texted.set_enabled(&world[A].caller(), true));
        ok(desk.texted.subscribe(&world[A].caller(), request));
        world.executor.advance(delay_ms);
        let scene = Scene::start(world, Contents { images, cache_bytes: Some(u64::MAX), ..Contents::default() });
        scene.pass(240);
        Self { scene, desk, gateway }
    }

    /// Lists the PACS again, and returns the texts so far and the desk's list of two hours later.
    fn outcome(&self) -> (usize, Vec<DeskReason>) {
        self.scene.change(Change::Rescan);
        self.scene.world.executor.advance(2 * HOUR_MS);
        let left = ok(self.desk.texted.left_to_desk(&self.scene.world[A].caller()));
        (self.gateway.sent.load(Ordering::SeqCst), left.into_iter().map(|row| row.reason).collect())
    }
}

#[test]
fn a_report_in_the_pacs_causes_a_text_unless_its_study_is_historic() {
    for (delay_ms, expected) in [(60_000, (1, Vec::new())), (2 * DAY_MS, (0, vec![DeskReason::Late]))] {
        let hospital = Hospital::harvesting_after(delay_ms, vec![scan(), report()]);
        assert_eq!(hospital.outcome(), expected, "{delay_ms}");
        assert_eq!(lock(&hospital.scene.pacs).retrievals, 1, "{delay_ms}");
    }
}

#[test]
fn a_later_report_that_the_pacs_does_not_send_is_left_to_the_desk_until_it_arrives() {
    let hospital = Hospital::harvesting_after(60_000, vec![scan()]);
    assert_eq!(hospital.outcome(), (0, Vec::new()));

    lock(&hospital.scene.pacs).images.push(report());
    lock(&hospital.scene.pacs).lost = report().sop_instance;
    assert_eq!(hospital.outcome(), (0, vec![DeskReason::ReportInPacs]));

    lock(&hospital.scene.pacs).lost.clear();
    assert_eq!(hospital.outcome(), (1, Vec::new()));
}
