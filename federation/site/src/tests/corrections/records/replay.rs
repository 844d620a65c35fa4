//! Compares a site that is restored from its continuous copy with one that was only restarted.

use super::{Findings, Records, Sample, Scene, differing};
use crate::tests::harness::{SECOND_MS, ok};

/// The tables that record the restore itself, its confirmation, and the other hospitals' answers. They lose nothing.
const OF_THE_RESTORE: &str = "LATEST_RESTORE REPLAYED_LOG AWAITED_MARK AWAITED_SITES RECEIVED_MESSAGES \
    AUDIT_DIGEST AUDIT_GAPS AUDIT_INDEX AUDIT_INDEX_PROGRESS LOOKUPS LOOKUP_HEAD";

struct Run {
    before: Records,
    started: Records,
    settled: Records,
}

fn run(sample: &Sample, loses_disk: bool) -> Run {
    let (mut scene, at) = (Scene::of((sample.world)()), sample.at);
    scene.backup_of(at);
    let copy = scene.copy_of(at);
    sample.run(&mut scene);
    ok(scene[at].base.store.sync());
    let before = sample.records(&scene);
    if loses_disk {
        // The sample may have restarted the node.
        copy.follow(scene[at].host.disk.clone(), scene[at].host.runtime.clone());
        copy.ship();
        scene.0.restore_copy(at, &copy);
    } else {
        scene.executor.advance(SECOND_MS);
        scene.0.restart(at);
        scene[at].restrictions().open(None, false).unwrap();
    }
    let started = sample.records(&scene);
    scene.journal(at);
    scene[at].confirm_restrictions();
    scene.reconcile();
    let settled = sample.settled(&scene);
    Run { before, started, settled }
}

impl Findings {
    /// New records have random IDs, which differ between the runs. So a table that the undisturbed site leaves alone must
    /// stay the same byte for byte, and any other must end with as many records.
    pub(super) fn replay(&mut self, sample: &Sample) {
        let [kept, restored] = [false, true].map(|loses_disk| run(sample, loses_disk));
        for (when, expected, found) in
            [("start", &kept.started, &restored.started), ("end", &kept.settled, &restored.settled)]
        {
            self.sampled.extend(found.keys().map(|(name, _)| name));
            let changing = differing(&kept.before, expected);
            for name in &changing | &differing(&restored.before, found) {
                let [wanted, count] = [expected, found].map(|it| it.keys().filter(|id| id.0 == name).count());
                let is_equal = match OF_THE_RESTORE.split(' ').any(|it| it == name) {
                    true => count >= wanted,
                    false => changing.contains(name) && count == wanted,
                };
                self.require(
                    is_equal,
                    name,
                    sample,
                    &format!("differs at the {when} of a replay: {count} for {wanted}"),
                );
            }
        }
    }
}
