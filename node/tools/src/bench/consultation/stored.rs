//! Multiplies the cases in a stopped node's database. A hundred thousand would take hours through the service, since
//! each has several durable steps and a transfer of images.

use std::fmt;
use std::path::Path;

use anyhow::Context;
use rand::Rng;
use serde::de::{SeqAccess, Visitor};
use serde::ser::SerializeTuple;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use tessera_base::home::Home;
use tessera_consensus::SiteId;
use tessera_consensus::wire::encode;
use tessera_federation::ConsultationId;
use tessera_member::{databases, founding};
use tessera_site::store::{Prefix, Vault};
use tessera_storage::engine::{Batch, Engine, wait_durable};

const CASES_PER_BATCH: usize = 1_000;

/// A case as the site stores it, which begins with its ID.
#[derive(Serialize, Deserialize)]
struct Record {
    id: ConsultationId,
    rest: Rest,
}

/// The remaining bytes of a postcard value, whatever its type.
struct Rest(Vec<u8>);

impl Serialize for Rest {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut tuple = serializer.serialize_tuple(self.0.len())?;
        self.0.iter().try_for_each(|byte| tuple.serialize_element(byte))?;
        tuple.end()
    }
}

impl<'de> Deserialize<'de> for Rest {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_tuple(usize::MAX, Self(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Rest {
    type Value = Self;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("bytes")
    }

    /// Reading a byte fails only at the end of the input.
    fn visit_seq<A: SeqAccess<'de>>(mut self, mut bytes: A) -> Result<Self, A::Error> {
        while let Ok(Some(byte)) = bytes.next_element() {
            self.0.push(byte);
        }
        Ok(self)
    }
}

/// Appends `count` copies of the originals to a user's list, or with an empty user to the site's own.
pub fn copy(node: &Path, list: (&str, &str), originals: &[String], count: u64, are_open: bool) -> anyhow::Result<()> {
    let (home, list, mut random) = (Home::new(node), (list.0.parse::<SiteId>()?, list.1), tessera_base::rng());
    let vault =
        Vault::new(&home.load_secrets()?.site, founding::installed(&home)?.1.federation_id(), tessera_base::rng());
    let engine = databases::open_archive(&home, &home.load_secrets()?.site)?;
    let read = |id: &String| {
        let record = vault.get(&engine, Prefix::Consultations, id.parse::<ConsultationId>()?.as_bytes());
        record?.context("a case is not stored")
    };
    let mut records: Vec<Record> = originals.iter().map(read).collect::<anyhow::Result<_>>()?;
    let slot_name = |slot: Option<u64>| encode(&(&list, slot));
    let length: u64 = vault.get(&engine, Prefix::ConsultationLists, &slot_name(None))?.context("the list is empty")?;
    for first in (length..length + count).step_by(CASES_PER_BATCH) {
        let mut batch = Batch::new();
        for slot in (first..length + count).take(CASES_PER_BATCH) {
            let (id, record) =
                (ConsultationId::from_bytes(random.random()), &mut records[slot as usize % originals.len()]);
            record.id = id;
            vault.put(&mut batch, Prefix::Consultations, id.as_bytes(), record);
            vault.put(&mut batch, Prefix::ConsultationLists, &slot_name(Some(slot)), &id);
            if are_open {
                vault.put(&mut batch, Prefix::ActiveConsultations, id.as_bytes(), &id);
            }
        }
        wait_durable(&engine, engine.submit(batch)?)?;
    }
    let mut batch = Batch::new();
    vault.put(&mut batch, Prefix::ConsultationLists, &slot_name(None), &(length + count));
    Ok(wait_durable(&engine, engine.submit(batch)?)?)
}
