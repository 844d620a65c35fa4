//! Hospital A replaces its PACS by one with a faulty copy of its studies.

use std::sync::atomic::{AtomicBool, Ordering};

use tessera_consensus::SiteId;

use super::*;
use crate::catalogue::{cache, declared};
use crate::features::harvest::{OnDifference, Pacs, PacsClient, PacsError};

struct Both {
    old: FakePacs,
    new: FakePacs,
    has_old: AtomicBool,
}

impl Pacs for Both {
    fn resolve(&self, device: &str) -> Result<(String, SiteId), PacsError> {
        self.old.resolve(device)
    }

    fn is_registered(&self, device: &str) -> bool {
        device == "NEW" || self.has_old.load(Ordering::Relaxed)
    }

    fn client(&self, device: &str, issuer: &str) -> Result<Box<dyn PacsClient>, PacsError> {
        match device {
            "NEW" => self.new.client(device, issuer),
            _ if self.is_registered(device) => self.old.client(device, issuer),
            _ => Err(PacsError::Failed("it is not registered".into())),
        }
    }
}

fn harvest(scene: &Scene, device: &str) {
    let request = StartHarvest { device: device.into(), rate: Some(10_000), ..Default::default() };
    ready(scene.harvests.start(&scene.world[A].caller(), request)).expect("it starts");
    scene.world.executor.advance(2 * QUIET_PERIOD_MS);
    scene.world.register(A);
}

/// The new PACS lacks an image of study 1, has study 2 whole, lacks study 3, and has study 4 under another patient.
fn migrated() -> (Scene, Arc<Both>) {
    let other = |number, patient: u32| Description {
        study_date: format!("202{number}0101"),
        patient_id: patient.to_string(),
        ..image(&format!("2.25.{number}"), 1)
    };
    let first = |number| Description { study_date: "20210101".into(), ..slice(1, number) };
    let world = World::with_study();
    let fake = |images| FakePacs {
        contents: Arc::new(Mutex::new(Contents { images, cache_bytes: Some(u64::MAX), ..Contents::default() })),
        catalogue: world[A].base.catalogue.clone(),
        runtime: world[A].base.ports.runtime.clone(),
    };
    let both = Arc::new(Both {
        old: fake(vec![first(1), first(2), other(2, 1), other(3, 1), other(4, 1)]),
        new: fake(vec![first(1), other(2, 1), other(4, 2)]),
        has_old: true.into(),
    });
    let harvests = Harvests::new(&world[A], both.clone());
    harvests.start_workers(&world[A].supervisor);
    world.grant(A, &patient(1));
    let scene = Scene { world, pacs: both.old.contents.clone(), harvests };
    harvest(&scene, "PACS");
    (scene, both)
}

fn devices(scene: &Scene) -> [String; 4] {
    let view = scene.world[A].base.catalogue.view();
    [1, 2, 3, 4].map(|it| declared::entry(view, &format!("2.25.{it}")).unwrap().unwrap().device)
}

/// The studies that were handed over, kept and left.
fn replace(scene: &Scene, choice: OnDifference) -> (u64, u64, usize) {
    let caller = scene.world[A].caller();
    let mut replacing = pin!(scene.harvests.replace(&caller, ["PACS", "NEW"], choice, ""));
    let step = |_| {
        scene.world.executor.advance(10);
        replacing.as_mut().now_or_never()
    };
    let done = (0..1_000).find_map(step).expect("it ends").unwrap();
    assert!(done.left.iter().all(|it| it.1.chinese().contains("，患者号 ")), "{done:?}");
    (done.switched, done.kept, done.left.len())
}

#[test]
fn what_the_new_pacs_lacks_is_kept_before_the_old_one_goes() {
    let (scene, both) = migrated();
    harvest(&scene, "NEW");
    assert_eq!(replace(&scene, OnDifference::List), (1, 0, 3));
    assert!(scene.harvests.is_needed("PACS").unwrap());
    assert_eq!(replace(&scene, OnDifference::Retrieve), (0, 3, 0));
    assert!(!scene.harvests.is_needed("PACS").unwrap());
    assert!(cache::cached_hashes(scene.world[A].base.catalogue.view(), STUDY).unwrap().is_empty());
    both.has_old.store(false, Ordering::Relaxed);
    ready(scene.harvests.change(&scene.world[A].caller(), "NEW", Change::Rescan)).unwrap();
    harvest(&scene, "NEW");
    assert_eq!([STUDY, "2.25.2", "2.25.3"].map(|it| scene.fetch(it)), [Ok(2), Ok(1), Ok(1)]);
    let old = scene.harvests.list().unwrap().into_iter().find(|it| it.settings.device == "PACS").unwrap();
    assert_eq!((old.state, old.error), (crate::features::harvest::State::Paused, None));
}

#[test]
fn removing_the_old_pacs_unchecked_trims_and_moves_nothing() {
    let (scene, both) = migrated();
    both.has_old.store(false, Ordering::Relaxed);
    harvest(&scene, "NEW");
    assert_eq!(devices(&scene), ["PACS", "NEW", "PACS", "PACS"]);
    assert_eq!(scene.shown(), Some(2));
    assert!(scene.harvests.is_needed("PACS").unwrap());
    assert_eq!(replace(&scene, OnDifference::Accept), (2, 0, 1));
    assert_eq!(devices(&scene), ["NEW", "NEW", "NEW", "PACS"]);
}
