//! A site moves from hospital A's node to the clinic's.

mod records;
mod safety;
mod tables;
mod teaching;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::{self, Read};
use std::sync::Arc;

use tessera_clinical::consultation::Service;
use tessera_consensus::kernel::KIND_MEMBERSHIP;
use tessera_consensus::kernel::membership::{Change, Proposed};
use tessera_federation::{ConsultationId, machine};
use tessera_policy::{Purpose, Role};

use super::consultations::{HEADER, new_case, report};
use super::harness::{A, B, CLINIC, EXAMINED, HOUR_MS, Node, STUDY, World, examined, image, ok, patient, site_id};
use super::lost_support::drain;
use super::shared_node::{county, doctor_at};
use crate::catalogue::sources::{Sourced, Standing, Target};
use crate::catalogue::{self, ObjectRecord, feed};
use crate::features::audit::{Disclosed, INHERITED_ACCESSES, INHERITED_DISCLOSURES};
use crate::features::consultation::pins::Lane;
use crate::features::consultation::{CaseRecord, Group, INHERITED_FINDINGS, MOVING_CASES, Submission};
use crate::features::contracts::ProposeContract;
use crate::features::deidentified::Usage;
use crate::features::handover::{Contents, DEPARTURES, Folder, Imported, Pixels, SET_ASIDE, STAGED_PAGES};
use crate::features::patients::CROSSWALK;
use crate::features::pinned_evidence::Place;
use crate::features::policy::PolicyDocument;
use crate::ports::ImageError;
use crate::store::moving::{ADDED_COUNTS, ARRIVALS, Arrival, ArrivalStage, MOVED_FIRST_SITE, Record};
use crate::store::node_tables::RECEIPT_SITES;
use crate::{Caller, Result};

const SITE: &str = "township";

#[derive(Default)]
struct Disk(RefCell<BTreeMap<String, Vec<u8>>>);

impl Folder for Disk {
    fn size(&self, name: &str) -> io::Result<u64> {
        self.read(name).map(|it| it.len() as u64)
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        self.0.borrow().get(name).cloned().ok_or(io::ErrorKind::NotFound.into())
    }

    fn write(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.0.borrow_mut().insert(name.to_owned(), bytes.to_vec());
        Ok(())
    }
}

/// An object repeats the first byte of its hash.
struct Patterns;

impl Pixels for Patterns {
    fn open(&self, object: &ObjectRecord) -> Result<Option<Box<dyn Read + '_>>, ImageError> {
        Ok(Some(Box::new(io::repeat(object.hash[0]).take(object.size))))
    }

    fn store(&self, all: &[&ObjectRecord], bytes: &mut dyn Read, file: &mut dyn FnMut() -> Result<()>) -> Result<()> {
        for object in all {
            let mut content = vec![0; object.size as usize];
            bytes.read_exact(&mut content).map_err(|it| ImageError(it.to_string()))?;
            assert!(content.iter().all(|it| *it == object.hash[0]));
        }
        file()
    }
}

fn fence(world: &mut World, site: &str) {
    [3, 4].into_iter().for_each(|version| world.activate_protocol(version));
    let local = world[A].host.config.site_or_default(site).clone();
    world.restart_with(CLINIC, |host| host.config.sites.push(local));
    fence_between(world, site, [A, CLINIC]);
}

fn fence_between(world: &mut World, site: &str, [old, new]: [usize; 2]) {
    let change = Change::MoveSite { site: site_id(site), from: world[old].id(), to: world[new].id(), custodian: None };
    let proposal = Proposed::new([9 + old as u8; 16], change).to_bytes();
    [A, B, CLINIC].iter().for_each(|node| world[*node].enqueue(KIND_MEMBERSHIP, proposal.clone(), None));
    world.commit_times(2);
    assert!(world[old].handover().needs_restart().unwrap());
    world.restart(old);
    world.commit();
    world[old].handover().assign(&site_id(site)).unwrap();
    world.commit_times(2);
    assert_eq!(world[old].handover().assign(&site_id(site)).unwrap(), 0);
}

fn release(node: &Node, disk: &Disk) -> Result<Contents> {
    node.handover().release(&node.caller(), &site_id(SITE), disk)
}

fn merge(world: &mut World, at: usize, disk: &Disk) {
    assert!(!import(&world[at], disk).unwrap().is_complete);
    world.restart(at);
    world[at].restrictions().open(None, false).unwrap();
    world.commit();
    assert!(import(&world[at], disk).unwrap().is_complete);
}

fn move_out(world: &mut World) {
    fence(world, SITE);
    let disk = hand_over(world, SITE);
    release(&world[A], &disk).unwrap();
}

fn move_back(world: &mut World) {
    fence_between(world, SITE, [CLINIC, A]);
    world.restart(A);
    let (disk, node) = (Disk::default(), &world[CLINIC]);
    let by = (&node.caller(), &node.host.credentials.command);
    node.handover().export(by, &site_id(SITE), (&disk, &Patterns), false).unwrap();
    merge(world, A, &disk);
    release(&world[CLINIC], &disk).unwrap();
}

fn export(world: &World, site: &str, disk: &Disk) -> Contents {
    let (caller, key) = (world[A].caller(), &world[A].host.credentials.command);
    world[A].handover().export((&caller, key), &site_id(site), (disk, &Patterns), false).unwrap()
}

fn import(node: &Node, disk: &Disk) -> Result<Imported> {
    let keys = &node.host.credentials;
    node.handover().import((&node.caller(), &keys.command, &keys.sealing), (disk, &Patterns))
}

fn hand_over(world: &mut World, site: &str) -> Disk {
    let disk = Disk::default();
    export(world, site, &disk);
    (0..2).for_each(|_| assert!(!import(&world[CLINIC], &disk).unwrap().is_complete));
    assert!(world[A].handover().release(&world[A].caller(), &site_id(site), &disk).is_err());
    world.restart(CLINIC);
    world[CLINIC].restrictions().open(None, false).unwrap();
    world.commit();
    assert!(import(&world[CLINIC], &disk).unwrap().is_complete);
    disk
}

fn objects(node: &Node, study: &str) -> Option<u32> {
    catalogue::study(node.base.catalogue.view(), study).unwrap().map(|it| it.objects)
}

fn findings(world: &World) -> Vec<&'static str> {
    [A, CLINIC].iter().flat_map(|node| world[*node].handover().findings().unwrap()).map(|it| it.code).collect()
}

#[test]
fn a_site_moves_with_its_own_studies_rows_accounts_and_opt_outs() {
    let mut world = county();
    let (doctor, id) = (world[A].new_user_at(SITE, "wang", Role::Physician), patient(1).reveal_command_form());
    world[A].new_user_at("village", "zhao", Role::Physician);
    world[A].load_rows(&["TOWNSHIP,T7,resident,11010519491231002X", "VILLAGE,V8,resident,440524188001010014"]);
    world.while_committing(world[A].consent.consents.opt_out(&doctor, &id, None)).unwrap();
    let tag = world[A].registration_of(EXAMINED).unwrap().tag;
    fence(&mut world, SITE);
    assert_eq!(findings(&world), ["handover.awaits_release", "handover.awaits_import"]);
    world[CLINIC].store_at(SITE, image("1.2.99", 1), 1);
    world.register(CLINIC);
    assert!(world[CLINIC].registration_of("1.2.99").is_none());

    let disk = hand_over(&mut world, SITE);
    world.register(CLINIC);
    let new = &world[CLINIC];
    assert!(new.registration_of("1.2.99").is_some());
    assert_eq!([EXAMINED, STUDY].map(|it| objects(new, it)), [Some(1), None]);
    assert_eq!(new.registration_of(EXAMINED).unwrap().tag, tag);
    assert_eq!(Vec::from_iter(CROSSWALK.all(&new.base.store).unwrap().iter().map(|it| &*it[0][1])), ["T7"]);
    let accounts = new.users.accounts.list(&new.caller()).unwrap();
    assert_eq!(Vec::from_iter(accounts.iter().map(|it| &*it.principal.name)), ["wang"]);
    let denial = ok(new.consent.consents.list(&doctor, &id))[0].details.consent;
    assert_eq!(new.consent.records.recorded_under(&denial).unwrap(), Some(patient(1)));
    assert_eq!(machine::consent(new.base.ledger.state(), &denial).unwrap().unwrap().node, new.id());

    world[A].handover().release(&world[A].caller(), &site_id(SITE), &disk).unwrap();
    world.restart(A);
    world.register(A);
    assert_eq!([EXAMINED, STUDY].map(|it| objects(&world[A], it)), [None, Some(1)]);
    assert_eq!(machine::tag(world[A].base.ledger.state(), &tag).unwrap().unwrap().withdrawn, None);
    assert!(findings(&world).is_empty());
}

#[test]
fn a_released_study_causes_no_check_of_those_that_follow_it() {
    let mut world = county();
    let is_checked = |node: &Node| {
        let patient = catalogue::study(node.base.catalogue.view(), EXAMINED).unwrap().unwrap().patient;
        drain(node, feed::Follower::Recalls);
        ok(node.identity.reconciler.on_change(feed::Change::Left(patient)));
        drain(node, feed::Follower::Recalls).contains(&feed::Change::Study(EXAMINED.to_owned()))
    };
    assert!(is_checked(&world[A]));
    fence(&mut world, SITE);
    assert!(!is_checked(&world[A]));
}

#[test]
fn an_image_that_arrives_during_the_move_joins_its_study() {
    let mut world = county();
    let before = world[A].registration_of(EXAMINED).unwrap();
    fence(&mut world, SITE);
    world[CLINIC].store_at(SITE, examined(EXAMINED, 2, "胸部CT平扫"), 2);
    hand_over(&mut world, SITE);
    world.register(CLINIC);
    let after = world[CLINIC].registration_of(EXAMINED).unwrap();
    assert_eq!((after.record, after.revision), (before.record, before.revision + 1));
    let totals = catalogue::totals(world[CLINIC].base.catalogue.view()).unwrap();
    assert_eq!((objects(&world[CLINIC], EXAMINED), totals.studies, totals.objects), (Some(2), 1, 2));
}

#[test]
fn a_missing_or_damaged_file_is_named_and_only_it_is_written_again() {
    let (mut world, disk) = (county(), Disk::default());
    fence(&mut world, SITE);
    assert_eq!(export(&world, SITE, &disk).studies, 1);
    assert!(import(&world[B], &disk).is_err());
    let names = Vec::from_iter(disk.0.borrow().keys().cloned());
    for name in names {
        let is_named = || import(&world[CLINIC], &disk).unwrap_err().to_string().contains(&name);
        *disk.0.borrow_mut().get_mut(&name).unwrap().last_mut().unwrap() ^= 1;
        assert!(is_named(), "{name}");
        disk.0.borrow_mut().remove(&name);
        assert!(is_named(), "{name}");
        let before = disk.0.borrow().clone();
        export(&world, SITE, &disk);
        assert!(before.iter().all(|(name, bytes)| name == "manifest" || disk.0.borrow()[name] == *bytes));
        assert_eq!(disk.0.borrow().len(), before.len() + 1);
    }
    import(&world[CLINIC], &disk).unwrap();
}

#[test]
fn an_import_needs_the_old_nodes_issuers() {
    let (mut world, disk) = (county(), Disk::default());
    fence(&mut world, SITE);
    export(&world, SITE, &disk);
    world.restart_with(CLINIC, |host| host.config.shared_issuers.clear());
    assert!(import(&world[CLINIC], &disk).unwrap_err().to_string().contains("shares the issuer TRIAL"));
}

fn agree_on_consultations(world: &World, [(at, site), (other_at, other)]: [(usize, &str); 2]) {
    let operator = |site| Caller::operator(site_id(site), "operator", Role::Administrator);
    let (with, purposes) = (vec![site_id(other)], vec![Purpose::Consultation]);
    let terms = ProposeContract { with, purposes, offline_ms: 96 * HOUR_MS, days: 365 };
    let id = world.while_committing(world[at].contracts.propose(&operator(site), terms)).unwrap().terms.contract;
    world.while_committing(world[other_at].contracts.agree(&operator(other), id)).unwrap();
}

#[test]
fn an_open_case_between_two_sites_of_a_node_goes_on_whichever_moves() {
    for (moving, owner, reader) in [(SITE, CLINIC, A), ("hospital-a", A, CLINIC)] {
        let mut world = county();
        let roster = format!("{HEADER}chief,C,chief,county,3A,permanent,permanent,chest,9");
        world.approve(B, &world.propose(A, PolicyDocument::ExpertRoster, &roster).unwrap()).unwrap();
        let (doctor, expert) =
            (doctor_at(&world, SITE), world[A].new_user_at("hospital-a", "chief", Role::Radiologist));
        let id =
            ok(world[A].exchange.consultations.request(&doctor, new_case(EXAMINED, Service::Hosted))).id().to_string();
        world.settle_cases();
        fence(&mut world, moving);
        assert!(findings(&world).contains(&"handover.needs_contract"));
        agree_on_consultations(&world, [(owner, SITE), (reader, "hospital-a")]);
        assert!(!findings(&world).contains(&"handover.needs_contract"));
        let disk = hand_over(&mut world, moving);
        world[A].handover().release(&world[A].caller(), &site_id(moving), &disk).unwrap();
        let [asking, reading] = [owner, reader].map(|node| &world[node].exchange.consultations);
        ok(reading.fetch(&expert, &id, EXAMINED, Arc::new(drop)));
        assert!(ok(reading.submit(&expert, &id, Submission { is_confirmed: true, ..report("右肺上叶结节。") })).0);
        for messages in [reader, owner].repeat(2).into_iter().map(|node| &world[node].exchange.messages) {
            messages.queued().unwrap().iter().for_each(|it| assert!(ok(messages.deliver(it))));
        }
        for case in [ok(asking.read(&doctor, &id)), ok(reading.read(&expert, &id))] {
            assert_eq!((case.state.reports[0].version, case.record.pending.len()), (Some(1), 0), "{moving}");
        }
    }
}

#[test]
fn a_pin_moves_with_its_holder() {
    let (mut world, site, study) = (county(), "hospital-a", "1.2.77");
    (1..=3).for_each(|number| world[A].store_quiet(super::consultations::scan(study, number, "胸部CT平扫")));
    world.register(A);
    world.agree_to_pins();
    let (id, expert) = world.assigned_case(study, &[]);
    world.sign_with_key_image(study, (&id, &expert));
    [0, 7].into_iter().for_each(|days| world.run_pins(days));
    assert_eq!(world.evidence_at(B, &id), [(Place::AtHolder, 1)]);
    let local = world[A].host.config.site_or_default(site).clone();
    world.restart_with(CLINIC, |host| host.config.sites.push(local));
    fence_between(&mut world, site, [A, CLINIC]);
    let disk = hand_over(&mut world, site);
    world[A].handover().release(&world[A].caller(), &site_id(site), &disk).unwrap();
    assert!(catalogue::evidence::hashes(world[A].base.catalogue.view(), study).unwrap().is_empty());
    assert_eq!(world.evidence_at(CLINIC, &id), [(Place::PinnedHere, 3)]);
    assert_eq!(world.reclaimed(&id), [(Place::Here, 3)]);
}

#[test]
fn dropped_evidence_returns_to_a_reader_that_has_moved() {
    let (mut world, site, study) = (county(), "hospital-a", "1.2.77");
    (1..=3).for_each(|number| world[B].store_quiet(super::consultations::scan(study, number, "胸部CT平扫")));
    world.register(B);
    world.agree_to_pins();
    let roster = format!("{HEADER}chief,C,chief,county,3A,permanent,permanent,chest,9");
    world.approve(B, &world.propose(A, PolicyDocument::ExpertRoster, &roster).unwrap()).unwrap();
    let expert = world[A].new_user_at(site, "chief", Role::Radiologist);
    let [asking, reading] = [B, A].map(|node| &world[node].exchange.consultations);
    let id = ok(asking.request(&world[B].caller(), new_case(study, Service::Hosted))).id().to_string();
    world.settle_cases();
    world.accept_outline(A, &expert, &id);
    ok(reading.fetch(&expert, &id, study, Arc::new(drop)));
    assert!(ok(reading.submit(&expert, &id, Submission { is_confirmed: true, ..report("右肺上叶结节。") })).0);
    world.settle_cases();
    for days in [0, 7] {
        world.run_pins(days);
        ok(world[A].pinned_evidence().round(Lane::Routine));
    }
    let local = world[A].host.config.site_or_default(site).clone();
    world.restart_with(CLINIC, |host| host.config.sites.push(local));
    fence_between(&mut world, site, [A, CLINIC]);
    let disk = hand_over(&mut world, site);
    world[A].handover().release(&world[A].caller(), &site_id(site), &disk).unwrap();
    assert_eq!(world.evidence_at(CLINIC, &id), [(Place::AtHolder, 0)]);
    let [old, new] = [A, CLINIC].map(|node| world[node].pinned_evidence());
    assert!(ok(old.round(Lane::Routine)).is_none() && ok(new.round(Lane::Routine)).is_some(), "who renews the pin");
    assert_eq!(ok(new.reclaim_from(&world[CLINIC].caller(), &world[B].site_id())), 1);
    ok(new.round(Lane::Returns));
    assert_eq!(world.evidence_at(CLINIC, &id), [(Place::Here, 3)]);
}

fn disclosed(node: &Node, holder: &str) -> Disclosed {
    Disclosed {
        requested: node.base.clock.now(),
        study: "1.2.404".into(),
        patient: Vec::new(),
        holder: site_id(holder),
        requester: site_id("hospital-b"),
        user: node.caller().assertion().unwrap(),
        purpose: Purpose::Research,
        grounds: None,
    }
}

/// One record in each table of a handover. No single node has them all at once.
pub(super) fn leave_records(node: &Node) {
    let (store, site, case) = (&node.base.store, site_id("moved"), ConsultationId::from_bytes([1; 16]));
    ARRIVALS
        .write(store, &site, &Arrival { fence: 1, stage: ArrivalStage::Opened, left_out: Default::default() })
        .unwrap();
    RECEIPT_SITES.write(store, &[0; 32], &([0; 32], site.clone())).unwrap();
    INHERITED_ACCESSES.write(store, "1.2.404", &Default::default()).unwrap();
    INHERITED_DISCLOSURES.write(store, &(node.id(), 0), &((node.id(), 0), disclosed(node, "moved"))).unwrap();
    ADDED_COUNTS.write(store, b"mark", &()).unwrap();
    MOVED_FIRST_SITE.write(store, &(), &site).unwrap();
    teaching::leave_record(node);
    DEPARTURES.write(store, &site, &Default::default()).unwrap();
    let record = Record { table: String::new(), name: Vec::new(), content: Vec::new(), study: None };
    SET_ASIDE.write(store, &(site.clone(), String::new(), Vec::new()), &(site.clone(), record)).unwrap();
    STAGED_PAGES.write(store, &(site.clone(), [0; 32]), &((site.clone(), [0; 32]), Default::default())).unwrap();
    MOVING_CASES.write(store, &(site.clone(), case), &(site.clone(), CaseRecord::new(case, true))).unwrap();
    let group = Group { month: 202_601, requester: site, provider: None, service: Service::Hosted, expert: None };
    let key = ((group, 0), node.id());
    INHERITED_FINDINGS.write(store, &key, &(key.clone(), Default::default())).unwrap();
}

#[test]
fn a_cloud_sites_copies_wait_for_its_move_and_its_studies_keep_their_assignment() {
    let mut world = county();
    let (day, sources, fingerprints) = Default::default();
    let (filed, standing) = (Some(Target { site: SITE.into(), issuer: "RIS".into() }), Standing::Settled);
    let listed = Sourced { study: EXAMINED.into(), cloud: "CLOUD".into(), day, sources, fingerprints, filed, standing };
    world[A].base.catalogue.set_sourced(&listed, true).unwrap();
    world.register(A);
    fence(&mut world, SITE);
    let study = catalogue::study(world[A].base.catalogue.view(), EXAMINED).unwrap().unwrap();
    let user = world[B].physician().assertion().unwrap();
    let decided = world.while_committing(world[A].disclosure.authoriser.secondary_use(&study, &user, Usage::Teaching));
    assert!(decided.is_err_and(|it| it.code().ends_with("undecided")));

    hand_over(&mut world, SITE);
    let new = &world[CLINIC].base;
    assert!(catalogue::sources::get(new.catalogue.view(), "CLOUD", EXAMINED).unwrap() == Some(listed));
    assert!(!new.store.is_withheld(&new.ledger, &site_id(SITE)).unwrap());
}

#[test]
fn the_nodes_title_stays_with_a_moved_first_site_that_is_removed() {
    for is_first in [true, false] {
        let mut world = county();
        move_out(&mut world);
        world.restart_with(A, |host| host.config.sites.sort_by_key(|it| (it.id.as_str() == SITE) != is_first));
        world.restart_with(A, |host| host.config.sites.retain(|it| it.id.as_str() != SITE));
        assert_eq!(world[A].base.catalogue.moved_first_site(), is_first.then(|| site_id(SITE)));
    }
}
