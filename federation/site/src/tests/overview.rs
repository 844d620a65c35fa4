//! The overview of a real ledger, at the regulator and at a hospital.

use super::harness::{A, B, REGULATOR, World};
use crate::features::overview::{Area, Figure, Missing};

#[test]
fn a_hospital_sees_its_own_row_as_the_regulator_does_and_no_other() {
    let world = World::with_assessed_study();
    let show = |at: usize, area| world[at].overviews.show(&world[at].caller(), area, None);
    let site = Some(Area::Site(world[A].site_id()));
    for (at, area, keys) in [(REGULATOR, site.clone(), Missing::NotReported), (A, None, Missing::RegulatorOnly)] {
        let it = show(at, area).unwrap();
        let values = ["registered", "key_requests"].map(|code| it.total.values[Figure::position(code).unwrap()].value);
        assert_eq!((it.month, it.total.sites, values), (202_605, 1, [Ok(1), Err(keys)]));
        assert_eq!(it.checkpoint.size, world[at].base.ledger.replica().certified_size());
    }
    assert_eq!(show(REGULATOR, None).unwrap().findings, []);
    assert_eq!(show(B, site).unwrap_err().code(), "oversight.unknown_area");
}
