//! What an empty machine needs to connect as its predecessor, sealed under the key of the recovery sheet.

use anyhow::{Context, anyhow};
use ring::aead::Aad;
use serde::{Deserialize, Serialize};
use tessera_base::encryption::one_time_key;
use tessera_consensus::wire::{decode, encode};
use tessera_federation::net::proxy::Proxy;
use zeroize::Zeroizing;

use crate::member::Member;

const CONTENT_KEY: &str = "tessera partner 1: identity";
const SALT_KEY: &str = "tessera partner 1: identity salt";

#[derive(Serialize, Deserialize)]
pub(super) struct Identity {
    pub transport_seed: [u8; 32],
    proxy: Option<String>,
    proxy_login: Option<String>,
    proxy_not_for: Vec<String>,
}

impl Identity {
    pub fn of(member: &Member) -> anyhow::Result<Self> {
        let peer = &member.config.peer;
        let login = peer.proxy_login_file.as_ref().filter(|_| peer.proxy.is_some()).map(std::fs::read_to_string);
        Ok(Self {
            transport_seed: member.secrets.transport.seed(),
            proxy: peer.proxy.clone(),
            proxy_login: login.transpose().context("cannot read [peer] proxy_login_file")?,
            proxy_not_for: peer.proxy_not_for.clone(),
        })
    }

    pub fn proxy(&self) -> anyhow::Result<Option<Proxy>> {
        let login = self.proxy_login.as_deref().map(|login| login.trim_end_matches(['\r', '\n']));
        Ok(self.proxy.as_ref().map(|place| Proxy::new(place, login, &self.proxy_not_for)).transpose()?)
    }

    /// The salt is a keyed hash of the content, so an unchanged identity gives the bytes that the partner already has.
    pub fn seal(&self, recovery_key: &[u8; 32]) -> anyhow::Result<Vec<u8>> {
        let mut content = encode(self);
        let salt = blake3::keyed_hash(&blake3::derive_key(SALT_KEY, recovery_key), &content);
        let (cipher, nonce) = one_time_key(&blake3::derive_key(CONTENT_KEY, recovery_key), salt.as_bytes());
        cipher
            .seal_in_place_append_tag(nonce, Aad::empty(), &mut content)
            .map_err(|_| anyhow!("cannot seal the key"))?;
        Ok([&salt.as_bytes()[..], &content].concat())
    }

    pub fn open(sealed: &[u8], recovery_key: &[u8; 32]) -> Option<Self> {
        let (salt, content) = sealed.split_first_chunk::<32>()?;
        let (cipher, nonce) = one_time_key(&blake3::derive_key(CONTENT_KEY, recovery_key), salt);
        let mut content = Zeroizing::new(content.to_vec());
        decode("identity", cipher.open_in_place(nonce, Aad::empty(), &mut content).ok()?, sealed.len()).ok()
    }
}
