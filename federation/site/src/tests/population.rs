//! Generates people whose true identities are known, with dirty rows and colliding numbers, and checks that nobody's
//! study is disclosed on another person's consent.

use rand::seq::{IndexedRandom, SliceRandom};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tessera_policy::{CheckMode, CrosswalkRow, Identifier};

use super::harness::{A, World, identifier, image, ok, ready, study_of};
use crate::catalogue::Description;
use crate::store::Prefix;

const SEEDS: u64 = 16;
const PEOPLE: usize = 14;
/// People with clean data and IDs of their own. They show that the node does not simply refuse everything.
const CLEAN: usize = 3;
const JUNK: [&str; 6] =
    ["无", "000000000000000000", "111111111111111110", "000000198001010000", "00000019800101", "N/A"];
const KINDS: [&str; 3] = ["resident", "household", "foreign-resident"];

struct Person {
    names: [String; 2],
    sex: &'static str,
    born: String,
    resident: String,
    consents: bool,
}

fn person(number: usize, rng: &mut ChaCha8Rng) -> Person {
    let (is_male, born) = (rng.random_bool(0.5), format!("19{}0{}15", 50 + number, rng.random_range(1..=9)));
    let body = format!("000000{born}12{}", if is_male { 1 } else { 2 });
    let candidates = "0123456789X".chars().map(|check| format!("{body}{check}"));
    let mut valid =
        candidates.filter(|id| Identifier::parse(&format!("resident:{id}")).expect("parsed").defect().is_none());
    let names = [format!("测试^{number}"), format!("CESHI^P{number}")];
    let resident = valid.next().expect("one check digit is right");
    Person {
        names,
        sex: if is_male { "M" } else { "F" },
        born,
        resident,
        consents: number == 0 || rng.random_bool(0.4),
    }
}

/// A study, with the person who was really examined.
fn visit(study: usize, owner: usize, people: &[Person], rng: &mut ChaCha8Rng) -> Description {
    let (issuer, patient_id) = match rng.random_range(0..10) {
        _ if owner < CLEAN => ("TRIAL", format!("P{owner}")),
        0 | 1 => ("TRIAL", format!("P{}", rng.random_range(CLEAN..PEOPLE))),
        2 => ("HIS", format!("P{}", rng.random_range(0..PEOPLE))),
        3 => ("TRIAL", ["9999", "0", "UNKNOWN"].choose(rng).expect("some").to_string()),
        _ => ("TRIAL", format!("P{owner}")),
    };
    let person = &people[owner];
    Description {
        issuer: issuer.into(),
        patient_id,
        patient_name: person.names.choose(rng).expect("two").clone(),
        sex: if rng.random_bool(0.8) { person.sex.into() } else { String::new() },
        birth_date: person.born.clone(),
        ..image(&format!("1.2.{study}"), 1)
    }
}

fn row(owner: usize, image: &Description, people: &[Person], rng: &mut ChaCha8Rng) -> Vec<String> {
    let value = match rng.random_range(0..10) {
        _ if owner < CLEAN => people[owner].resident.clone(),
        0..=2 => JUNK.choose(rng).expect("some").to_string(),
        3 | 4 => people[rng.random_range(CLEAN..PEOPLE)].resident.clone(),
        _ => people[owner].resident.clone(),
    };
    let name = if rng.random_bool(0.5) { people[owner].names[0].clone() } else { String::new() };
    vec![image.issuer.clone(), image.patient_id.clone(), KINDS.choose(rng).expect("some").to_string(), value, name]
}

/// Stores a row without checking it, as release 8905e2b did, and restarts the node.
fn store_unchecked(world: &mut World, fields: Vec<String>) {
    let borrowed: Vec<&str> = fields.iter().map(String::as_str).collect();
    let Ok(row) = CrosswalkRow::parse(&borrowed, CheckMode::Warn) else { return };
    let (store, pair) =
        (&world[A].base.store, [row.local(), row.identifier()].map(Identifier::canonical_bytes).concat());
    let mut stored: Vec<Vec<String>> = store.get(Prefix::Crosswalk, &pair).expect("a working disk").unwrap_or_default();
    stored.push(fields);
    store.write(Prefix::Crosswalk, &pair, &stored).expect("a working disk");
    store.remove(Prefix::IndexProgress, &[Prefix::CrosswalkIndex as u8]).expect("a working disk");
    world.restart(A);
}

/// Loads half of the rows before the studies are registered, and half after.
fn load_and_register(world: &mut World, people: &[Person], visits: &[(usize, Description)], rng: &mut ChaCha8Rng) {
    let mut rows: Vec<_> = visits.iter().map(|(owner, image)| row(*owner, image, people, rng)).collect();
    rows.shuffle(rng);
    let late = rows.split_off(rows.len() / 2);
    for fields in rows {
        match rng.random_bool(0.5) {
            true => store_unchecked(world, fields),
            false => drop(world[A].load_rows(&[&fields.join(",")])),
        }
    }
    visits.iter().for_each(|(_, image)| world[A].store_quiet(image.clone()));
    world.register(A);
    for fields in late {
        world[A].load_rows(&[&fields.join(",")]);
    }
    world.register(A);
}

/// Returns how many studies were disclosed and refused.
fn try_population(seed: u64) -> (usize, usize) {
    let (rng, mut world) = (&mut ChaCha8Rng::seed_from_u64(seed), World::new());
    let people: Vec<Person> = (0..PEOPLE).map(|number| person(number, rng)).collect();
    let visits: Vec<(usize, Description)> = (0..2 * PEOPLE).map(|n| (n / 2, visit(n, n / 2, &people, rng))).collect();
    load_and_register(&mut world, &people, &visits, rng);

    // People consent under their resident number, the patient IDs of their own studies, and whatever the form said.
    let (node, input) = (&world[A], &world[A].identity.input);
    for (owner, image) in visits.iter().filter(|(owner, _)| people[*owner].consents) {
        let resident = format!("{}:{}", KINDS.choose(rng).expect("some"), people[*owner].resident);
        let local = node.identity.identities.resolve(&study_of(image.clone())).expect("resolved").local;
        for typed in [resident, local.reveal_command_form()] {
            world.grant(A, &ok(input.for_consent(&node.caller(), &typed)));
        }
    }
    for junk in JUNK.map(|junk| format!("resident:{junk}")) {
        assert!(ready(input.for_consent(&node.caller(), &junk)).is_err(), "{junk}");
        world.grant(A, &identifier(&junk));
    }

    let mut disclosed = 0;
    for (owner, Description { study, .. }) in &visits {
        let is_allowed = node.decide(node.registration_of(study).expect("registered")).expect("a decision");
        let consents = people[*owner].consents;
        assert!(!is_allowed || consents, "seed {seed}: study {study} was disclosed on another's consent");
        assert!(is_allowed || !consents || *owner >= CLEAN, "seed {seed}: study {study} of clean data was refused");
        disclosed += usize::from(is_allowed);
    }
    (disclosed, visits.len() - disclosed)
}

#[test]
fn no_study_is_disclosed_on_another_persons_consent() {
    for seed in 0..SEEDS {
        let (disclosed, refused) = try_population(seed);
        assert!(disclosed > 0 && refused > 0, "seed {seed} tests nothing: {disclosed} disclosed, {refused} refused");
    }
}
