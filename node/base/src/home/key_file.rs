//! A key outside the node's directory that encrypts `secrets.json`, and so everything that the node stores.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use ring::aead::Aad;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::{HomeError, write_new};
use crate::encryption::one_time_key;

/// Overrides the path that `secrets.json` names, for example with that of a systemd credential.
const PATH_VARIABLE: &str = "TESSERA_KEY_FILE";
const VERSION: u8 = 2;

#[derive(Clone)]
pub struct KeyFile {
    path: PathBuf,
    key: Zeroizing<[u8; 32]>,
}

/// Version 2 of `secrets.json`: version 1, encrypted.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Protected {
    version: u8,
    key_file: PathBuf,
    salt: String,
    ciphertext: String,
}

fn unusable(path: &Path, why: impl ToString) -> HomeError {
    HomeError::KeyFile { path: path.to_owned(), why: why.to_string() }
}

/// Encrypts another small file as `secrets.json` is.
pub fn seal(key_file: &KeyFile, plain: &[u8]) -> Vec<u8> {
    key_file.encrypt(plain)
}

/// Decrypts what [`seal`] wrote, and returns its key file. Other content stays as it is.
pub fn unseal(content: &mut Vec<u8>) -> Result<Option<KeyFile>, HomeError> {
    KeyFile::decrypt(content)
}

impl KeyFile {
    /// Reads the key file, or creates it with a random key.
    pub fn read_or_create(path: &Path) -> Result<Self, HomeError> {
        if !path.exists() {
            let text = Zeroizing::new(format!("{}\n", hex::encode(super::random_seed())));
            write_new(path, text.as_bytes(), 0o600)?;
        }
        Self::read(path)
    }

    fn read(path: &Path) -> Result<Self, HomeError> {
        let mode = fs::metadata(path).map_err(|error| unusable(path, error))?.permissions().mode() & 0o777;
        if mode & 0o006 != 0 {
            return Err(HomeError::Exposed { path: path.to_owned(), mode });
        }
        let text = Zeroizing::new(fs::read_to_string(path).map_err(|error| unusable(path, error))?);
        let mut key = Zeroizing::new([0; 32]);
        let decoded = hex::decode_to_slice(text.trim_start_matches('\u{feff}').trim(), &mut *key);
        decoded.map_err(|_| unusable(path, "it does not hold 64 hexadecimal digits"))?;
        Ok(Self { path: path.to_owned(), key })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn encrypt(&self, plain: &[u8]) -> Vec<u8> {
        let (salt, mut text) = (hex::encode(super::random_seed()), plain.to_vec());
        let (cipher, nonce) = one_time_key(&self.key, salt.as_bytes());
        cipher.seal_in_place_append_tag(nonce, Aad::empty(), &mut text).expect("a few hundred bytes");
        let file = Protected { version: VERSION, key_file: self.path.clone(), salt, ciphertext: hex::encode(text) };
        serde_json::to_vec_pretty(&file).expect("the path was checked to be UTF-8")
    }

    /// Returns the key file that protects this content of `secrets.json`, and decrypts the content in place.
    pub(super) fn decrypt(content: &mut Vec<u8>) -> Result<Option<Self>, HomeError> {
        let file = serde_json::from_slice::<Protected>(content).ok().filter(|file| file.version == VERSION);
        let Some(file) = file else { return Ok(None) };
        let overridden = std::env::var_os(PATH_VARIABLE).filter(|path| !path.is_empty());
        let found = Self::read(&overridden.map_or_else(|| file.key_file.clone(), PathBuf::from))?;
        found.open(&file, content)?;
        Ok(Some(Self { path: file.key_file, key: found.key }))
    }

    /// Decrypts the content of `secrets.json` in place, even if the key file has since been lost.
    pub fn unprotect(&self, content: &mut Vec<u8>) -> Result<(), HomeError> {
        serde_json::from_slice::<Protected>(content).map_or(Ok(()), |file| self.open(&file, content))
    }

    fn open(&self, file: &Protected, content: &mut Vec<u8>) -> Result<(), HomeError> {
        let (cipher, nonce) = one_time_key(&self.key, file.salt.as_bytes());
        *content = hex::decode(&file.ciphertext).unwrap_or_default();
        let opened = cipher.open_in_place(nonce, Aad::empty(), content);
        let bytes = opened.map_err(|_| unusable(&self.path, "it is not the file that encrypted these keys"))?.len();
        content.truncate(bytes);
        Ok(())
    }
}
