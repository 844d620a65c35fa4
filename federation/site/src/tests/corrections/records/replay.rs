//! Compares a site that is restored from its continuous copy with one that was only restarted.

use tessera_storage::engine::Batch;

use super::{Findings, Name, Records, Sample, Scene, differing};
use crate::features::audit::Action;
use crate::features::disclosure::RECEIVED_DISCLOSURES;
use crate::tests::harness::{A, B, C, CLINIC, SECOND_MS, ok};

/// The tables that record the restore itself, its confirmation, and the other hospitals' answers. They lose nothing.
const OF_THE_RESTORE: &str = "LATEST_RESTORE REPLAYED_LOG AWAITED_MARK AWAITED_SITES RECEIVED_MESSAGES EXCHANGES \
    AUDIT_DIGEST AUDIT_GAPS AUDIT_INDEX AUDIT_INDEX_PROGRESS LOOKUPS LOOKUP_HEAD SWEEP_MARKS";

#[derive(Clone, Copy, PartialEq)]
enum Event {
    Restart,
    /// With other random numbers and one more audit record, to show which bytes depend on those.
    OtherRestart,
    LostDisk,
}

/// The harness's transfers store no signed request, so a restored holder would take their disclosures for lost.
fn store_signed_requests(scene: &Scene, at: usize) {
    for requester in [A, B, C, CLINIC].map(|it| &scene[it]) {
        for it in RECEIVED_DISCLOSURES.select(&requester.base.store, |it| it.request.holder == scene[at].id()).unwrap()
        {
            let (signed, mut batch) = (it.request.sign(&requester.host.credentials.command), Batch::new());
            scene[at].users.audit.put_disclosure(&mut batch, it.id, &signed).unwrap();
            scene[at].base.store.submit(batch).unwrap();
        }
    }
}

/// The records before the event, after the start, and once the site has settled.
fn run(sample: &Sample, event: Event) -> [Records; 3] {
    let (mut scene, at) = (Scene::of((sample.world)()), sample.at);
    scene.backup_of(at);
    let copy = scene.copy_of(at);
    sample.run(&mut scene);
    store_signed_requests(&scene, at);
    ok(scene[at].base.store.sync());
    let before = sample.records(&scene);
    if event == Event::LostDisk {
        // The sample may have restarted the node.
        copy.follow(scene[at].host.disk.clone(), scene[at].host.runtime.clone());
        copy.ship();
        scene.0.restore_copy(at, &copy);
    } else {
        scene.executor.advance(SECOND_MS);
        if event == Event::OtherRestart {
            scene[at].base.ports.runtime.rng();
        }
        scene.0.restart(at);
        scene[at].restrictions().open(None, false).unwrap();
    }
    let started = sample.records(&scene);
    scene.journal(at);
    scene[at].confirm_restrictions();
    if event == Event::OtherRestart {
        let audit = &scene[at].users.audit;
        audit.store.submit(audit.batch(&scene[at].caller(), Action::RestoreConfirmed, "nothing").unwrap()).unwrap();
        ok(audit.sync());
    }
    scene.reconcile();
    [before, started, sample.settled(&scene)]
}

/// How many of a table's records are unchanged, changed and new.
fn fates(name: Name, before: &Records, after: &Records) -> [usize; 3] {
    let all = after.iter().filter(|(id, _)| id.0 == name).map(|(id, it)| before.get(id).map(|old| old == it));
    [Some(true), Some(false), None].map(|fate| all.clone().filter(|it| *it == fate).count())
}

impl Findings {
    /// Every record that is the same after both restarts must be the same after the restore, byte for byte. The others
    /// have random parts, so they are counted by what became of them.
    pub(super) fn replay(&mut self, sample: &Sample) {
        let [kept, other, restored] = [Event::Restart, Event::OtherRestart, Event::LostDisk].map(|it| run(sample, it));
        for (when, stage) in [("start", 1), ("end", 2)] {
            let (expected, found) = (&kept[stage], &restored[stage]);
            self.sampled.extend(found.keys().map(|(name, _)| name));
            for name in differing(expected, found) {
                let [wanted, counts] = [&kept, &restored].map(|it| fates(name, &it[0], &it[stage]));
                let mut fixed = expected.iter().filter(|(id, it)| id.0 == name && other[stage].get(*id) == Some(*it));
                let is_equal = match OF_THE_RESTORE.split(' ').any(|it| it == name) {
                    true if name == "LOOKUPS" => counts[0] == wanted[0] && counts[2] >= wanted[2],
                    true => counts.iter().sum::<usize>() >= wanted.iter().sum::<usize>(),
                    // The restore's own exchanges are indexed too.
                    false if name == "ORDERED_ENTRIES" && sample.name == "points of reconciliation" => {
                        counts[..2] == wanted[..2] && counts[2] >= wanted[2]
                    }
                    // The answer to this restore replaces an unfinished one to an earlier restore.
                    false if name == "RETURNED_LOGS" => when == "end" && counts == [0; 3],
                    false => counts == wanted && fixed.all(|(id, it)| found.get(id) == Some(it)),
                };
                let fault = format!("differs at the {when} of a replay: {counts:?} for {wanted:?}");
                self.require(is_equal, name, sample, &fault);
            }
        }
    }
}
