//! The directory of sites, and regulators that are confined to a county.

use tessera_clinical::Row;
use tessera_consensus::kernel::membership::{Change, Proposed};
use tessera_consensus::kernel::{self, KIND_MEMBERSHIP};

use super::harness::{A, B, C, CLINIC, REGULATOR, World, image, site_id};
use crate::Result;
use crate::features::policy::PolicyDocument::{self, Directory, RegulatorScopes};

const HEADER: &str = "site,name,code,grade,telephone,city,county,alliances\n";
const SITES: &str = "hospital-a,甲医院,A1,,0571-8888123,甲市,城关区,\nhospital-b,乙医院,B1,,,乙市,城关区,\n";

fn listed() -> World {
    let world = World::with_study();
    world.enact(Directory, &format!("{HEADER}{SITES}"));
    world
}

fn scope(world: &World, at: usize, county: &str) -> Result<()> {
    let record = kernel::node(world[at].base.ledger.state(), &world[REGULATOR].id())?.expect("a member");
    let (editor, caller) = (&world[at].access.policies, world[at].caller());
    world.while_committing(editor.scope_regulator(&caller, &record.join.join, &[county.into()])).map(drop)
}

fn scoped() -> World {
    let world = listed();
    let refusal = |county| scope(&world, B, county).expect_err("refused").to_string();
    assert!(refusal("甲市/城关区").contains("needs protocol 4"));
    world.activate_protocol(3);
    world.activate_protocol(4);
    assert!(refusal("城关区").contains("several cities"));
    assert!(refusal("丙县").contains("no county 丙县"));
    for at in [B, C, A] {
        scope(&world, at, "甲市/城关区").expect("approved");
    }
    world
}

/// Whether hospitals A, B and C seal figures to the regulator. Their messages must agree.
fn served(world: &World) -> [bool; 3] {
    [A, B, C].map(|at| {
        let (ledger, site) = (&world[at].base.ledger, world[at].site_id());
        let is_served = !ledger.regulators_for(&site).expect("read").is_empty();
        assert_eq!(ledger.may_report(&site, &world[REGULATOR].site_id()).expect("read"), is_served);
        is_served
    })
}

/// As a later release might, whose format this one cannot read.
fn enact_unreadable(world: &World, document: PolicyDocument) {
    let (documents, subject) = (&world[B].base.documents, document.subject(&world[B].site_id()));
    let newest = documents.newest(&subject).expect("read");
    world.while_committing(documents.propose(subject, newest, "format = 2", "")).expect("proposed");
    let open = documents.proposals().expect("read").pop().expect("a proposal");
    world.while_committing(world[C].base.documents.approve(&open)).expect("approved");
}

#[test]
fn a_countys_regulator_counts_only_its_sites_and_misses_nothing() {
    let world = scoped();
    for (at, study) in [(A, "1.2.7"), (B, "1.2.8")] {
        world[at].store_quiet(image(study, 2));
        world.register(at);
        assert!(world[at].registration_of(study).is_some());
    }
    let statistics = &world[REGULATOR].statistics;
    statistics.count_certified().expect("counted");
    let volumes = statistics.volumes(&world[REGULATOR].caller());
    assert_eq!(Vec::from_iter(volumes.iter().map(|it| (it.site.as_str(), it.volume.studies))), [("hospital-a", 2)]);
    assert_eq!(statistics.unreadable(), 0);
}

#[test]
fn a_scope_fails_closed() {
    let world = scoped();
    let editor = &world[A].access.policies;
    let warnings = || editor.scope_warnings(&world[A].base.ledger.directory().expect("read")).expect("read").len();
    let drops_row = || world.propose(B, RegulatorScopes, &RegulatorScopes.default_text()).expect_err("refused");
    assert_eq!((served(&world), warnings()), ([true, false, false], 0));
    assert!(drops_row().to_string().contains("keep a row"));
    let record = kernel::node(world[A].base.ledger.state(), &world[REGULATOR].id()).expect("read");
    let mut new_ticket = record.expect("a member").join.join;
    new_ticket.nonce = [9; 16];
    assert!(editor.admission_obstacle(&new_ticket).expect("read").is_some());

    world.enact(Directory, &format!("{HEADER}{}", SITES.replace("城关区", "新区")));
    assert_eq!((served(&world), warnings()), ([false; 3], 1));
    enact_unreadable(&world, Directory);
    assert_eq!((served(&world), warnings()), ([false; 3], 1));
    for at in [B, C] {
        scope(&world, at, "*").expect("approved");
    }
    assert_eq!(served(&world), [true; 3]);
    enact_unreadable(&world, RegulatorScopes);
    assert_eq!(served(&world), [false; 3]);
    assert!(drops_row().to_string().contains("keep a row"));
}

#[test]
fn a_directory_of_a_thousand_sites_is_found_after_the_state_has_dropped_it() {
    let world = World::with_study();
    let (ledger, site) = (&world[REGULATOR].base.ledger, site_id("hospital-a"));
    let rest = "某某自治县某某镇中心卫生院,12330100470116614F,二级甲等,0571-88881234,某某市,某某自治县,某某县医共体;省影像专科联盟";
    let many = Vec::from_iter((1..1_000).map(|number| format!("township-{number},{rest}\n"))).concat();
    let mut sizes = Vec::new();
    for version in 1..=36 {
        let text = format!("{HEADER}hospital-a,第{version}医院\n{}", if version == 2 { many.as_str() } else { "" });
        let change = world.propose(B, Directory, &text).expect("proposed");
        if version < 4 {
            world.propose(CLINIC, Directory, &format!("{HEADER}{SITES}")).expect("a rival");
        }
        sizes.push(ledger.replica().size());
        world.approve(C, &change).expect("approved");
    }
    for (version, size) in (0..).zip(&sizes) {
        let then = ledger.directory_at(*size).expect("found");
        let name = then.get(&site).map(|it| it.name.clone());
        assert_eq!((then.version(), name), (version, (version > 0).then(|| format!("第{version}医院"))));
    }
    assert_eq!(ledger.directory_at(sizes[2]).expect("found").sites().count(), 1_000);
    assert_eq!([ledger.site_name(&site), ledger.site_name(&site_id("hospital-b"))], ["第36医院", "HOSPITAL-B"]);
}

#[test]
fn a_spreadsheet_is_read_as_people_write_it_or_refused() {
    let world = listed();
    for (body, expected) in [
        ("甲医院|||甲市|沛 县|一联盟、二联盟|一联盟/三联盟", "hospital-a,甲医院,,,,甲市,沛县,一联盟;二联盟;三联盟\n"),
        ("新医院|A1|57188881234|甲市|市直|无", "hospital-a,新医院,A1,,057188881234,甲市,/,\n"),
        ("HOSPITAL-C||13900000001|||一联盟 二联盟\n注：截至年底", "c,HOSPITAL-C,,,13900000001,/,/,一联盟;二联盟\n"),
        ("甲医院||4001234567", ",4001234567,"),
        ("甲医院|B1", "does not name exactly one member"),
        ("丙医院", "does not name exactly one member"),
        ("甲医院|A1\nHOSPITAL-A|A1", "line 3: column 站点ID: an earlier row"),
        ("甲医院|||甲市|甲县\n乙医院|||甲市|", "line 3: column 县（市、区）: the cell is empty"),
        ("甲医院|||甲市|同 上", "column 县（市、区）: write the value in full"),
        ("甲医院|||〃|甲县", "column 市（州）: write the value in full"),
        ("甲医院|||甲市|甲县|同上", "write the value in full"),
        ("甲医院|||大同市|同心县", ",大同市,同心县,"),
        ("", "the table is empty"),
    ] {
        let text = format!("机构名称|机构代码|联系电话|市（州）|县（市、区）|所属医共体|专科联盟1\n{body}");
        let row = |(line, it): (usize, &str)| Row { line, cells: it.split('|').map(String::from).collect() };
        let read = world[A].access.policies.read_directory(&Vec::from_iter((1..).zip(text.lines()).map(row)));
        let shown = read.expect("read").map_or_else(|error| error.to_string(), |it| it.to_text());
        assert!(shown.contains(expected), "{body}: {shown}");
    }
}

#[test]
fn an_import_keeps_present_and_former_members_and_warns_of_namesakes() {
    let world = World::with_study();
    world.enact(Directory, &format!("{HEADER}{SITES}clinic,卫生院,,,,甲市,城关区,\nmistyped,丁医院,,,,甲市,城关区,\n"));
    let suspension = Proposed::new([7; 16], Change::Suspend(world[CLINIC].id())).to_bytes();
    for at in [B, C] {
        world[at].enqueue(KIND_MEMBERSHIP, suspension.clone(), None);
    }
    world.commit_times(2);
    assert!(!world[A].base.ledger.knows_site(&site_id("clinic")).expect("read"));

    let (editor, text) = (&world[A].access.policies, format!("{HEADER}hospital-a,卫生院,,,,甲市,城关区,\n"));
    assert!(world.propose(B, Directory, &text).expect_err("refused").to_string().contains("卫生院, 乙医院"));
    let mut imported = crate::ledger::Directory::parse(&text).expect("valid");
    let kept = editor.keep_members(&mut imported).expect("read").expect("a notice");
    assert!(kept.as_str().ends_with("卫生院, 乙医院"));
    assert_eq!(Vec::from_iter(imported.sites().map(|it| it.0.as_str())), ["clinic", "hospital-a", "hospital-b"]);
    let warnings = editor.directory_warnings(&imported).expect("read");
    let says = |part: &str| warnings.iter().any(|it| it.as_str().contains(part));
    assert!(says("the same name: 卫生院") && !says("clinic"));
}
