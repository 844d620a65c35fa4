//! Generates people whose true identities are known, with dirty rows and colliding numbers, and checks that nobody's
//! study is disclosed on another person's consent.

use rand::seq::{IndexedRandom, SliceRandom};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tessera_policy::{Decision, Identifier};
use tessera_site::catalogue::Description;

use super::rows::{Changes, Row};
use crate::control::wire::CrosswalkCall;
use crate::member::holder::Question;
use crate::member::testing::{A, World, image_of, quiet_object};

const SEEDS: u64 = 16;
const PEOPLE: usize = 14;
/// So many people have clean data and IDs of their own. They show that the node does not simply refuse everything.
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
        ..image_of(&format!("1.2.{study}"), 1)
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

/// Loads a row, or stores it unchecked as release 8905e2b did.
async fn load(world: &World, fields: Vec<String>, is_unchecked: bool) {
    let member = &world.members[A];
    if !is_unchecked {
        let call = CrosswalkCall { csv: fields.join(","), ..CrosswalkCall::default() };
        member.extend_crosswalk(call).await.expect("an answer");
    } else if let Ok(row) = Row::parse(fields, &member.identities.issuers) {
        let (before, mut changes) = (member.rows_of(row.parsed.local()).expect("rows"), Changes::default());
        member.change_rows(&mut changes, &before, &[before.clone(), vec![row]].concat());
        member.submit_rows(changes).expect("stored");
    }
}

async fn register(world: &World) {
    // A withdrawal, the new record and a lost race each take a round.
    for _ in 0..3 {
        world.members[A].register_quiet().await.expect("a round");
        world.commit().await;
    }
}

/// Returns how many studies were disclosed and refused.
async fn try_population(seed: u64) -> (usize, usize) {
    let (mut rng, world) = (ChaCha8Rng::seed_from_u64(seed), World::found().await);
    let (member, rng) = (&world.members[A], &mut rng);
    let people: Vec<Person> = (0..PEOPLE).map(|number| person(number, rng)).collect();
    let visits: Vec<(usize, Description)> = (0..2 * PEOPLE).map(|n| (n / 2, visit(n, n / 2, &people, rng))).collect();
    let mut rows: Vec<_> = visits.iter().map(|(owner, image)| row(*owner, image, &people, rng)).collect();
    rows.shuffle(rng);
    let late = rows.split_off(rows.len() / 2);
    for fields in rows {
        load(&world, fields, rng.random_bool(0.5)).await;
    }
    visits.iter().for_each(|(_, image)| quiet_object(&member.archive, "hospital-a", image.clone()));
    register(&world).await;
    for fields in late {
        load(&world, fields, false).await;
    }
    register(&world).await;

    // People consent under their resident number, the patient IDs of their own studies, and whatever the form said.
    for (owner, image) in visits.iter().filter(|(owner, _)| people[*owner].consents) {
        let resident = format!("{}:{}", KINDS.choose(rng).expect("some"), people[*owner].resident);
        let local = member.resolve_at("hospital-a", image).expect("resolved").local.reveal_command_form();
        for typed in [resident, local] {
            world.grants(A, &member.consenting_patient(&typed).await.expect("an identifier")).await;
        }
    }
    for junk in JUNK.map(|junk| format!("resident:{junk}")) {
        assert!(member.consenting_patient(&junk).await.is_err(), "{junk}");
        world.grants(A, &Identifier::parse(&junk).expect("parsed")).await;
    }

    let mut disclosed = 0;
    for (owner, image) in &visits {
        let registration = member.registration(&image.study).expect("the vault").expect("registered");
        let question = Question { registration: registration.clone(), ..world.question(A, &registration.identifier) };
        let is_allowed = matches!(member.decide(&question).await.expect("a decision").decision, Decision::Allow { .. });
        let consents = people[*owner].consents;
        assert!(!is_allowed || consents, "seed {seed}: study {} was disclosed on another's consent", image.study);
        assert!(
            is_allowed || !consents || *owner >= CLEAN,
            "seed {seed}: study {} of clean data was refused",
            image.study
        );
        disclosed += usize::from(is_allowed);
    }
    (disclosed, visits.len() - disclosed)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_study_is_disclosed_on_another_persons_consent() {
    for seed in 0..SEEDS {
        let (disclosed, refused) = try_population(seed).await;
        assert!(disclosed > 0 && refused > 0, "seed {seed} tests nothing: {disclosed} disclosed, {refused} refused");
    }
}
