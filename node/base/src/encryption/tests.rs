//! The catalogue answers the same through the encryption, and the stored rows show no identity.

use tessera_site::catalogue::{self, LocalPatient};
use tessera_storage::MemoryEngine;

use super::*;
use crate::tables::TABLES;

const IDS: [&str; 5] = ["000123456", "0078901", "x-ray-4711", "住院-2026", "a-patient-id-of-more-than-sixteen-bytes"];
const NAME: &str = "CESHI^HUANZHE";

fn memory() -> Arc<dyn Engine> {
    Arc::new(MemoryEngine::open(&TABLES).expect("an engine").auto_flush(true))
}

fn cipher() -> Cipher {
    Cipher::new(&[7; 32])
}

fn fill(engine: &dyn Engine, studies: std::ops::Range<u64>) {
    let mut batch = Batch::new();
    for number in studies {
        let id = IDS[number as usize % IDS.len()];
        batch.put(CATALOGUE, format!("pCA\0{id}\x001.2.{number}"), []);
        batch.put(CATALOGUE, [b"m", &number.to_be_bytes()[..], id.as_bytes()].concat(), format!("\x01{NAME}"));
        batch.put(copies::COPIES, format!("c{number}"), format!("\x01{NAME}"));
        // A command in clear may begin with the byte that marks ciphertext.
        batch.put(OUTBOX, number.to_be_bytes(), [b"\xE1\x02", NAME.as_bytes(), id.as_bytes()].concat());
    }
    engine.submit(batch).expect("submitted");
}

/// Reads a row at a time, as a paged scan does.
fn rows(view: &dyn View) -> Pairs {
    let mut all = Pairs::new();
    for table in ENCRYPTED {
        let mut from = Vec::new();
        while let Some(row) = view.scan(table, &from, None, 1).expect("a scan").pop() {
            assert_eq!(view.get(table, &row.0).expect("a row").as_ref(), Some(&row.1));
            from = [row.0.as_slice(), b"\0"].concat();
            all.push(row);
        }
    }
    all.sort();
    all
}

fn assert_encrypted_copy(plain: &dyn Engine, stored: Arc<dyn Engine>) {
    let bytes: Vec<u8> = rows(&*stored).into_iter().flat_map(|(key, value)| [key, value].concat()).collect();
    for secret in IDS.into_iter().chain([NAME]) {
        assert!(!bytes.windows(secret.len()).any(|window| window == secret.as_bytes()), "{secret}");
    }
    let encrypted = Encrypted::new(stored, cipher());
    assert_eq!(rows(&*encrypted.snapshot()), rows(plain));
    for id in IDS.into_iter().chain(["000123", "unknown"]) {
        let patient = LocalPatient { issuer: "CA".into(), patient_id: id.into() };
        let studies = |view| catalogue::studies_of(view, &patient, 1000).expect("studies");
        assert_eq!(studies(&encrypted), studies(plain), "{id}");
    }
    assert_eq!(catalogue::issuers(&encrypted, 10).expect("issuers"), ["CA"]);
    assert_eq!(catalogue::zero_padded_lengths(&encrypted, "CA").expect("lengths"), [7, 9].into());
}

#[test]
fn new_rows_are_stored_encrypted() {
    let (plain, stored) = (memory(), memory());
    fill(&*plain, 0..20);
    fill(&Encrypted::new(stored.clone(), cipher()), 0..20);
    assert_encrypted_copy(&*plain, stored);
}

#[test]
fn a_partly_migrated_database_is_completed() {
    let (plain, stored) = (memory(), memory());
    fill(&*plain, 0..300);
    fill(&Encrypted::new(stored.clone(), cipher()), 0..100);
    fill(&*stored, 100..300);
    assert_eq!(migration::is_complete(&*stored), Ok(false));
    assert_eq!([(); 2].map(|()| migration::run(&*stored, &cipher())), [Ok(800), Ok(0)]);
    assert_eq!(migration::is_complete(&*stored), Ok(true));
    assert_encrypted_copy(&*plain, stored);
}

#[test]
fn a_value_opens_only_in_its_own_row_and_with_its_key() {
    let stored = cipher().encrypt_value(CATALOGUE, b"s1", b"study").into_owned();
    let other = Cipher::new(&[8; 32]);
    assert_eq!(cipher().decrypt_value(CATALOGUE, b"s1", stored.clone()), Ok(b"study".to_vec()));
    assert!(cipher().decrypt_value(CATALOGUE, b"s2", stored.clone()).is_err());
    assert!(cipher().decrypt_value(OUTBOX, b"s1", stored.clone()).is_err());
    assert!(other.decrypt_value(CATALOGUE, b"s1", stored.clone()).is_err());
    for length in 1..stored.len() {
        assert!(cipher().decrypt_value(CATALOGUE, b"s1", stored[..length].to_vec()).is_err(), "{length}");
    }
}

/// The bytes were computed independently, with Python's `blake3` and `cryptography`.
#[test]
fn the_stored_formats_are_frozen() {
    let value = hex::decode("e1000102030405060708090a0b0c0d0e0fce798d7bce2a476e05ec6361ba64fa61f98914d6d4");
    assert_eq!(cipher().decrypt_value(CATALOGUE, b"s1", value.expect("hex")), Ok(b"study".to_vec()));
    let (plain, stored) = ("pCA\x000078901\x001.2", "pCA\x0000xZ9KTE9rhOlFeZyUFTMbphkQ6YwNrQnDWccSpd/Q0bqE\x001.2");
    assert_eq!(cipher().encrypt_key(CATALOGUE, plain.as_bytes()), stored.as_bytes());
    assert_eq!(cipher().decrypt_key(CATALOGUE, stored.as_bytes()), Some(plain.into()));
}
