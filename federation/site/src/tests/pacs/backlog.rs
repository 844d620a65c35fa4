//! The first pass over a PACS, and what goes ahead of it.

use super::Scene;
use super::fake::Contents;
use crate::catalogue::{self, CATALOGUE, Description, declared};
use crate::features::harvest::{Change, StartHarvest};
use crate::features::recognition::CheckState;
use crate::lock;
use crate::tests::backlog::{admit, chest_ct, days_ago, state_at_b, told, uid};
use crate::tests::harness::{A, HOUR_MS, World, ready};

impl Scene {
    fn listing(images: impl IntoIterator<Item = Description>) -> Self {
        Self::running(Contents { images: images.into_iter().collect(), ..Contents::default() })
    }

    fn set_rate(&self, rate: u32) {
        let request = StartHarvest { device: "PACS".into(), rate: Some(rate), ..Default::default() };
        ready(self.harvests.start(&self.world[A].caller(), request)).map(drop).unwrap();
    }

    fn has_listed(&self, number: u32) -> bool {
        catalogue::study(self.world[A].base.catalogue.view(), &uid(number)).unwrap().is_some()
    }
}

#[test]
fn recent_new_and_attending_patients_studies_overtake_the_first_pass() {
    let stock = (200..500).map(|it| chest_ct(it, 100 + it.cast_signed() % 40));
    let images = stock.chain([chest_ct(900, 21), chest_ct(901, 3_000), chest_ct(902, 3_000)]).collect();
    let scene = Scene::start_at_rate(World::with_study(), Contents { images, ..Contents::default() }, 1);
    scene.pass(120);
    admit(&scene.world[A], 901);
    lock(&scene.pacs).images.push(chest_ct(903, 0));
    scene.pass(200);
    assert_eq!([900, 903].map(|it| state_at_b(&scene.world, it)), [CheckState::Recognisable; 2]);
    assert!(scene.world[A].registration_of(&uid(901)).is_some() && !scene.has_listed(902));
    assert!(told(&scene.world)[0] > Some(days_ago(139)));
    scene.set_rate(10_000);
    scene.pass(80);
    assert!(scene.world[A].registration_of(&uid(902)).is_some() && told(&scene.world).is_empty());
}

#[test]
fn the_stock_takes_no_live_keys_and_is_retrieved_newest_first() {
    let scene = Scene::listing([(20, 60), (21, 3), (22, 21)].map(|(number, age)| chest_ct(number, age)));
    let (node, catalogue) = (&scene.world[A], &scene.world[A].base.catalogue);
    let live = || node.base.budget.usage().unwrap().unwrap().live.used;
    let order = || Vec::from_iter(catalogue.backlog_jobs(&mut String::new(), 9).unwrap().into_iter().map(|it| it.0));
    let before = live();
    scene.change(Change::Pause);
    assert!(node.registration_of(&uid(21)).is_some() && live() == before);
    assert_eq!(order(), [21, 22, 20].map(uid));

    // Release 0.3 stored no order.
    let mut batch = tessera_storage::engine::Batch::new();
    for (key, _) in catalogue.view().scan(CATALOGUE, b"H\x15", Some(b"H\x17"), 9).unwrap() {
        batch.delete(CATALOGUE, key);
    }
    catalogue.submit(batch).unwrap();
    catalogue.order_backlog_jobs().unwrap();
    admit(node, 22);
    assert_eq!(order(), [21, 20].map(uid));
    assert!(declared::job(catalogue.view(), declared::Lane::Live, &uid(22)).unwrap().is_some());
}

#[test]
fn a_study_that_is_committed_late_is_found() {
    let scene = Scene::listing([chest_ct(20, 400)]);
    scene.pass(40);
    lock(&scene.pacs).images.extend([chest_ct(21, 8), chest_ct(22, 90), chest_ct(23, 400)]);
    for (hours, expected) in [(3, [true, true, false]), (22, [true; 3])] {
        scene.world.executor.advance(hours * HOUR_MS);
        assert_eq!([21, 22, 23].map(|it| scene.has_listed(it)), expected);
    }
}
