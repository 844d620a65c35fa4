//! Reads the public keys of a JSON Web Key Set (RFC 7517), and verifies ES384 and RS384 signatures with them.

use std::collections::BTreeMap;

use anyhow::{Context, ensure};
use data_encoding::BASE64URL_NOPAD;
use ring::signature::{ECDSA_P384_SHA384_FIXED, RSA_PKCS1_2048_8192_SHA384, RsaPublicKeyComponents, UnparsedPublicKey};
use serde_json::Value;

const COORDINATE_BYTES: usize = 48;
const MODULUS_BYTES: std::ops::RangeInclusive<usize> = 256..=1024;
/// The first byte of an uncompressed point in SEC 1.
const UNCOMPRESSED: u8 = 4;

pub enum Key {
    Es384 { point: Vec<u8> },
    Rs384(RsaPublicKeyComponents<Vec<u8>>),
}

/// By `kid`.
pub type Keys = BTreeMap<String, Key>;

impl Key {
    /// The key decides the algorithm; a JWT can only agree with it.
    pub fn verifies(&self, algorithm: &str, message: &[u8], signature: &[u8]) -> bool {
        match (self, algorithm) {
            (Self::Es384 { point }, "ES384") => {
                UnparsedPublicKey::new(&ECDSA_P384_SHA384_FIXED, point).verify(message, signature).is_ok()
            }
            (Self::Rs384(key), "RS384") => key.verify(&RSA_PKCS1_2048_8192_SHA384, message, signature).is_ok(),
            _ => false,
        }
    }
}

/// Without leading zeros, which Java adds and some libraries drop.
fn number(key: &Value, name: &str) -> anyhow::Result<Vec<u8>> {
    let text = key[name].as_str().with_context(|| format!("{name} is missing"))?;
    let bytes = BASE64URL_NOPAD.decode(text.trim_end_matches('=').as_bytes());
    Ok(bytes.with_context(|| format!("{name} is not base64url"))?.into_iter().skip_while(|byte| *byte == 0).collect())
}

fn coordinate(key: &Value, name: &str) -> anyhow::Result<Vec<u8>> {
    let bytes = number(key, name)?;
    let padding = COORDINATE_BYTES.checked_sub(bytes.len()).with_context(|| format!("{name} is too long for P-384"))?;
    Ok([vec![0; padding], bytes].concat())
}

/// `None` for a key that serves another algorithm or purpose.
fn read_key(key: &Value) -> anyhow::Result<Option<Key>> {
    ensure!(key["d"].is_null(), "this is a private key; export only the public one");
    let allows = |name: &str, value: &str| key[name].as_str().is_none_or(|given| given == value);
    Ok(match key["kty"].as_str().filter(|_| allows("use", "sig")) {
        Some("EC") if key["crv"] == "P-384" && allows("alg", "ES384") => {
            Some(Key::Es384 { point: [vec![UNCOMPRESSED], coordinate(key, "x")?, coordinate(key, "y")?].concat() })
        }
        Some("RSA") if allows("alg", "RS384") => {
            let n = number(key, "n")?;
            ensure!(MODULUS_BYTES.contains(&n.len()), "an RSA key must have 2048 to 8192 bits");
            Some(Key::Rs384(RsaPublicKeyComponents { n, e: number(key, "e")? }))
        }
        _ => None,
    })
}

pub fn parse(text: &str) -> anyhow::Result<Keys> {
    let set: Value = serde_json::from_str(text.trim_start_matches('\u{feff}')).context("not JSON")?;
    let listed = set["keys"].as_array().context(r#"not a JSON Web Key Set; write it as {"keys": [...]}"#)?;
    let mut keys = Keys::new();
    for (number, listed) in (1..).zip(listed) {
        let Some(key) = read_key(listed).with_context(|| format!("key {number}"))? else { continue };
        let id = listed["kid"].as_str().with_context(|| format!("key {number} needs a kid"))?;
        ensure!(keys.insert(id.to_owned(), key).is_none(), "key {number} repeats the kid {id}");
    }
    ensure!(!keys.is_empty(), "no signing key for ES384 or RS384 found");
    Ok(keys)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_unusable_key_set_is_refused_with_its_cause() {
        let bytes = |count: usize| BASE64URL_NOPAD.encode(&vec![0x81; count]);
        let curve = json!({"kty": "EC", "crv": "P-384", "kid": "a", "x": bytes(48), "y": bytes(47)});
        let rsa = json!({"kty": "RSA", "kid": "b", "n": bytes(256), "e": "AQAB"});
        let with = |key: &Value, name: &str, value: Value| {
            let mut key = key.clone();
            key[name] = value;
            key
        };
        for (keys, expected) in [
            (json!([curve, rsa, {"kty": "oct"}]), "2 keys"),
            (json!([curve, with(&rsa, "use", json!("enc"))]), "1 keys"),
            (json!([with(&rsa, "alg", json!("RS256")), with(&curve, "crv", json!("P-256"))]), "no signing key"),
            (json!([curve, curve]), "key 2 repeats the kid a"),
            (json!([with(&curve, "kid", Value::Null)]), "key 1 needs a kid"),
            (json!([with(&curve, "d", json!("AQAB"))]), "key 1: this is a private key"),
            (json!([with(&curve, "x", json!(bytes(49)))]), "x is too long"),
            (json!([with(&rsa, "n", json!(bytes(128)))]), "2048 to 8192 bits"),
            (json!([with(&rsa, "e", json!("+/"))]), "e is not base64url"),
            (Value::Null, "not a JSON Web Key Set"),
        ] {
            let parsed = parse(&json!({"keys": keys}).to_string());
            let said = parsed.map_or_else(|error| format!("{error:#}"), |keys| format!("{} keys", keys.len()));
            assert!(said.contains(expected), "{keys}: {said}");
        }
    }
}
