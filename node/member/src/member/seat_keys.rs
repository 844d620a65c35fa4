//! Keeps a core node's earlier checkpoint keys. After a takeover, a recovery still needs the key of the vacated seat.

use std::path::PathBuf;

use tessera_base::home::{Home, Secrets, replace};
use tessera_consensus::keys::{PublicKey, SigningKey};

fn path(home: &Home, key: &PublicKey) -> PathBuf {
    home.core().join(format!("{}.key", hex::encode(key.as_bytes())))
}

/// Call it before `secrets` are overwritten.
pub(crate) fn retain(home: &Home, secrets: &Secrets) -> anyhow::Result<()> {
    Ok(replace(&path(home, &secrets.checkpoint.public()), secrets.checkpoint.seed().as_slice(), 0o600)?)
}

/// The key with which the node signs for a seat.
pub(crate) fn of_seat(home: &Home, secrets: &Secrets, seat: &PublicKey) -> SigningKey {
    let seed = std::fs::read(path(home, seat)).ok().and_then(|seed| seed.try_into().ok());
    seed.map_or_else(|| secrets.checkpoint.clone(), SigningKey::from_seed)
}
