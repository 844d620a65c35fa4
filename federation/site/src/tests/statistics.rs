//! A regulator's totals.

use tessera_federation::blind::envelope::Envelope;
use tessera_federation::blind::{Binding, Chain, Part, seal_to};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, StudyPublic, StudySealed, StudyStatistics};

use super::harness::{A, B, REGULATOR, World, ok, patient, site_id};
use crate::features::statistics::{MonthlyVolume, Volume};
use crate::ports::Runtime;

/// Commits a study record in a slot of `writer`'s chain, with statistics in hospital A's name.
pub(super) fn register(world: &World, writer: usize, slot: u64, supersedes: Option<u64>, month: u32, objects: u32) {
    let (node, site) = (&world[writer], world[writer].site_id());
    let (key, mut rng) = (ok(node.base.keys.for_writing(&patient(1))), node.host.runtime.rng());
    let tag_of = |slot| key.tag(Chain::Site { site: &site, kind: v1::STUDY }, slot);
    let statistics = StudyStatistics {
        version: v1::VERSION,
        site: site_id("hospital-a"),
        month,
        modalities: Vec::new(),
        objects,
        bytes: u64::from(objects) * 1_000,
        grade: None,
        device: None,
        marks: Vec::new(),
    };
    let (tag, regulator) = (tag_of(slot), world[REGULATOR].host.credentials.sealing.public());
    let binding = Binding::tag(v1::STUDY, Part::Statistics, &tag).bytes();
    let statistics = seal_to(&regulator, Envelope::Statistics, &binding, &statistics.to_bytes(), &mut rng);
    let sealed = StudySealed {
        version: v1::VERSION,
        for_patient: key.seal(Binding::tag(v1::STUDY, Part::Details, &tag), b"details", &mut rng),
        for_regulators: vec![statistics.expect("a valid key")],
    };
    let public = StudyPublic { version: v1::VERSION, tag, presence: None, supersedes: supersedes.map(tag_of) };
    node.enqueue(v1::STUDY, public.to_bytes(), Some(sealed.to_bytes()));
    world.commit();
}

#[test]
fn each_study_counts_once_in_its_newest_revision() {
    let world = World::new();
    register(&world, A, 0, None, 202_503, 10);
    register(&world, A, 1, Some(0), 202_503, 12);
    register(&world, A, 2, None, 202_503, 5);
    register(&world, A, 3, None, 202_504, 7);
    // Rejected, because its slot is taken.
    register(&world, A, 3, None, 202_504, 900);
    register(&world, B, 0, None, 202_503, 99);
    let volumes_at = |at: usize| {
        world[at].statistics.count_certified().expect("a working disk");
        world[at].statistics.volumes(&world[at].caller())
    };
    let expected = [(202_504, 1, 7), (202_503, 2, 17)].map(|(month, studies, objects)| MonthlyVolume {
        month,
        site: site_id("hospital-a"),
        volume: Volume { studies, objects, bytes: objects * 1_000 },
    });
    for _ in 0..2 {
        assert_eq!(volumes_at(REGULATOR), expected);
    }
    assert_eq!(world[REGULATOR].statistics.unreadable(), 1, "hospital B wrote in hospital A's name");
    assert!(volumes_at(A).is_empty(), "hospitals do not see each other's volumes");
}
