//! Verifies the JWTs of CDS clients (RFC 7519), and accepts each only once.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use data_encoding::BASE64URL_NOPAD;
use serde_json::Value;
use tessera_site::Caller;

use super::jwks::Keys;

/// How far a client's clock may differ from this node's.
const SKEW_S: u64 = 60;
const LIFETIME_S_MAX: u64 = 3_600;
/// Unexpired JWTs per issuer. Further ones are refused, because forgetting one would allow its replay.
const REMEMBERED_MAX: usize = 65_536;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum JwtError {
    #[error("the JWT is malformed; send header, claims and signature in base64url, separated by dots")]
    Malformed,
    #[error("the JWT's {0} is missing or has the wrong type")]
    Missing(&'static str),
    #[error("the JWT must be signed with ES384 or RS384, and have no crit header")]
    Unsupported,
    #[error("the JWT's iss is unknown; the node's operator lists it under [[cds.client]]")]
    UnknownIssuer,
    #[error("the JWT's kid is not in the issuer's jwks_file; the node's operator adds the key")]
    UnknownKey,
    #[error("the JWT's signature does not match its key")]
    Signature,
    #[error("the JWT's aud must be {0}")]
    Audience(String),
    #[error("the JWT has expired; sign a new one, and check the clocks")]
    Expired,
    #[error("the JWT is not valid yet; check the clocks")]
    Early,
    #[error("the JWT's exp is more than {LIFETIME_S_MAX} seconds after its iat; use 300 or fewer")]
    LongLived,
    #[error("the JWT was issued before this node started, or in its first minute after a restore; sign a new one")]
    BeforeStart,
    #[error("the JWT's jti has been used; sign a new JWT for every request")]
    Replayed,
    #[error("this issuer has {REMEMBERED_MAX} unexpired JWTs; retry later, and give them an earlier exp")]
    TooMany,
}

/// In seconds since 1970.
#[derive(Clone, Copy)]
pub struct Moment {
    pub now_s: u64,
    /// JWTs that were used before this time are not remembered.
    pub started_s: u64,
    /// The last restore or takeover, or 0. Not even the latest `iat` before it is known.
    pub restored_s: u64,
}

#[derive(Default)]
struct UsedIds {
    hashes: BTreeSet<u128>,
    by_expiry: BTreeSet<(u64, u128)>,
}

impl UsedIds {
    fn insert(&mut self, id: &str, expires_s: u64, now_s: u64) -> Result<(), JwtError> {
        while let Some((_, hash)) = self.by_expiry.first().copied().filter(|(expires_s, _)| *expires_s <= now_s) {
            self.by_expiry.pop_first();
            self.hashes.remove(&hash);
        }
        let digest = blake3::hash(id.as_bytes());
        let hash = u128::from_le_bytes(std::array::from_fn(|index| digest.as_bytes()[index]));
        if self.hashes.contains(&hash) {
            return Err(JwtError::Replayed);
        }
        if self.hashes.len() >= REMEMBERED_MAX {
            return Err(JwtError::TooMany);
        }
        self.hashes.insert(hash);
        self.by_expiry.insert((expires_s, hash));
        Ok(())
    }
}

/// The latest `iat` that was accepted. It outlasts a restart, which the IDs do not.
#[derive(Default)]
struct Latest {
    file: Option<PathBuf>,
    before_start_s: u64,
    written_s: u64,
}

impl Latest {
    /// Writes about once a second at most.
    fn advance(&mut self, issued_s: u64, moment: Moment) -> Result<(), JwtError> {
        // A time from a clock that was far ahead must not lock the issuer out.
        if issued_s <= self.before_start_s.max(moment.restored_s + SKEW_S).min(moment.started_s + SKEW_S) {
            return Err(JwtError::BeforeStart);
        }
        if let Some(file) = self.file.as_ref().filter(|_| issued_s > self.written_s) {
            // In place, so that a full disk does not lose it.
            let opened = std::fs::File::options().write(true).create(true).truncate(false).open(file);
            if let Err(error) = opened.and_then(|mut it| it.write_all(&issued_s.to_be_bytes())) {
                tracing::warn!(%error, "failed to record the time of a used JWT");
            }
            self.written_s = issued_s;
        }
        Ok(())
    }
}

pub struct Issuer {
    name: String,
    pub keys: Arc<Mutex<Keys>>,
    caller: Caller,
    used: Mutex<UsedIds>,
    latest: Mutex<Latest>,
    /// The latest `iat` that a power failure cannot lose.
    synced_s: Mutex<u64>,
}

impl Issuer {
    pub fn new(name: String, keys: Keys, caller: Caller) -> Self {
        Self {
            name,
            keys: Arc::new(Mutex::new(keys)),
            caller,
            used: Mutex::default(),
            latest: Mutex::default(),
            synced_s: Mutex::default(),
        }
    }

    /// Keeps the latest accepted time of issue in a file, and refuses the JWTs up to the time that it has now.
    pub fn recorded_in(self, file: PathBuf) -> Self {
        let stored = std::fs::read(&file).ok().and_then(|it| <[u8; 8]>::try_from(it).ok());
        let latest = Latest { file: Some(file), before_start_s: stored.map_or(0, u64::from_be_bytes), written_s: 0 };
        Self { latest: Mutex::new(latest), ..self }
    }

    fn sync(&self) -> std::io::Result<()> {
        let mut synced_s = tessera_base::locked(&self.synced_s);
        let (file, written_s) = {
            let latest = tessera_base::locked(&self.latest);
            (latest.file.clone(), latest.written_s)
        };
        let Some(file) = file.filter(|_| written_s > *synced_s) else { return Ok(()) };
        std::fs::File::open(&file)?.sync_data()?;
        if let Some(folder) = file.parent().filter(|_| *synced_s == 0) {
            std::fs::File::open(folder)?.sync_all()?;
        }
        *synced_s = written_s;
        Ok(())
    }
}

pub struct Verifier {
    issuers: Vec<Issuer>,
}

fn decode(part: &str) -> Result<Vec<u8>, JwtError> {
    BASE64URL_NOPAD.decode(part.as_bytes()).map_err(|_| JwtError::Malformed)
}

fn object(part: &str) -> Result<Value, JwtError> {
    serde_json::from_slice(&decode(part)?).ok().filter(Value::is_object).ok_or(JwtError::Malformed)
}

fn text<'a>(object: &'a Value, name: &'static str) -> Result<&'a str, JwtError> {
    object[name].as_str().filter(|text| !text.is_empty()).ok_or(JwtError::Missing(name))
}

fn seconds(claims: &Value, name: &'static str) -> Result<u64, JwtError> {
    claims[name].as_f64().map(|seconds| seconds as u64).ok_or(JwtError::Missing(name))
}

/// Returns the time from which the JWT is refused as expired.
fn check_times(claims: &Value, moment: Moment) -> Result<u64, JwtError> {
    let (issued, expires) = (seconds(claims, "iat")?, seconds(claims, "exp")?);
    let not_before = if claims["nbf"].is_null() { issued } else { seconds(claims, "nbf")?.max(issued) };
    match expires.saturating_add(SKEW_S) {
        end if end <= moment.now_s => Err(JwtError::Expired),
        _ if not_before > moment.now_s + SKEW_S => Err(JwtError::Early),
        _ if expires.saturating_sub(issued) > LIFETIME_S_MAX => Err(JwtError::LongLived),
        _ if issued + SKEW_S < moment.started_s => Err(JwtError::BeforeStart),
        end => Ok(end),
    }
}

impl Verifier {
    pub fn new(issuers: Vec<Issuer>) -> Self {
        Self { issuers }
    }

    /// Makes the record of the accepted JWTs durable. Blocks for the disk, about once a second for each issuer.
    pub fn sync(&self) {
        for error in self.issuers.iter().filter_map(|it| it.sync().err()) {
            tracing::warn!(%error, "failed to record the time of a used JWT");
        }
    }

    /// Keys come only from the configuration: `jku`, `jwk` and `x5u` are ignored.
    pub fn verify(&self, jwt: &str, audience: &str, moment: Moment) -> Result<Caller, JwtError> {
        let (signed, signature) = jwt.rsplit_once('.').ok_or(JwtError::Malformed)?;
        let (header, claims) = signed.split_once('.').ok_or(JwtError::Malformed)?;
        let (header, claims) = (object(header)?, object(claims)?);
        let (algorithm, name) = (text(&header, "alg")?, text(&claims, "iss")?);
        if !matches!(algorithm, "ES384" | "RS384") || !header["crit"].is_null() {
            return Err(JwtError::Unsupported);
        }
        let issuer = self.issuers.iter().find(|issuer| issuer.name == name).ok_or(JwtError::UnknownIssuer)?;
        let keys = tessera_base::locked(&issuer.keys);
        let key = keys.get(text(&header, "kid")?).ok_or(JwtError::UnknownKey)?;
        if !key.verifies(algorithm, signed.as_bytes(), &decode(signature)?) {
            return Err(JwtError::Signature);
        }
        let audiences = claims["aud"].as_array().map_or(std::slice::from_ref(&claims["aud"]), Vec::as_slice);
        if !audiences.iter().any(|given| given == audience) {
            return Err(JwtError::Audience(audience.to_owned()));
        }
        let (id, expires_s) = (text(&claims, "jti")?, check_times(&claims, moment)?);
        tessera_base::locked(&issuer.latest).advance(seconds(&claims, "iat")?, moment)?;
        issuer.used.lock().unwrap_or_else(PoisonError::into_inner).insert(id, expires_s, moment.now_s)?;
        Ok(issuer.caller.clone())
    }
}

#[cfg(test)]
mod tests {
    use ring::rand::SystemRandom;
    use ring::signature::{ECDSA_P384_SHA384_FIXED_SIGNING as ES384, EcdsaKeyPair, KeyPair};
    use serde_json::json;
    use tessera_policy::Role;

    use super::super::jwks::Key;
    use super::*;

    const AUDIENCE: &str = "https://pacs.example/cds-services";
    const MOMENT: Moment = Moment { now_s: 10_000, started_s: 9_000, restored_s: 0 };

    fn key_pair() -> EcdsaKeyPair {
        let random = SystemRandom::new();
        let secret = EcdsaKeyPair::generate_pkcs8(&ES384, &random).expect("a key");
        EcdsaKeyPair::from_pkcs8(&ES384, secret.as_ref(), &random).expect("a key")
    }

    fn verifier(pair: &EcdsaKeyPair) -> Verifier {
        let keys = Keys::from([("k1".into(), Key::Es384 { point: pair.public_key().as_ref().to_vec() })]);
        let caller = Caller::operator("county-a".parse().expect("a site"), "his", Role::Service);
        Verifier::new(vec![Issuer::new("his".into(), keys, caller)])
    }

    /// A valid JWT, except for the changed fields.
    fn sign(pair: &EcdsaKeyPair, changes: &Value) -> String {
        let mut header = json!({"alg": "ES384", "typ": "JWT", "kid": "k1"});
        let mut claims = json!({"iss": "his", "aud": AUDIENCE, "iat": 10_000, "exp": 10_300, "jti": "1"});
        for (name, value) in changes.as_object().expect("an object") {
            let part = if ["alg", "kid", "crit"].contains(&name.as_str()) { &mut header } else { &mut claims };
            part[name] = value.clone();
        }
        let signed = [header, claims].map(|part| BASE64URL_NOPAD.encode(part.to_string().as_bytes())).join(".");
        let signature = pair.sign(&SystemRandom::new(), signed.as_bytes()).expect("a signature");
        format!("{signed}.{}", BASE64URL_NOPAD.encode(signature.as_ref()))
    }

    #[test]
    fn every_header_field_and_claim_is_checked() {
        let pair = key_pair();
        for (changes, expected) in [
            (json!({}), None),
            (json!({"aud": ["other", AUDIENCE]}), None),
            (json!({"iat": 10_060, "exp": 10_300.5}), None),
            (json!({"iat": 9_900, "exp": 9_941}), None),
            (json!({"iat": 9_900, "exp": 9_940}), Some(JwtError::Expired)),
            (json!({"exp": -1}), Some(JwtError::Expired)),
            (json!({"iat": 10_061}), Some(JwtError::Early)),
            (json!({"iat": 1e300}), Some(JwtError::Early)),
            (json!({"nbf": 10_061}), Some(JwtError::Early)),
            (json!({"exp": 13_601}), Some(JwtError::LongLived)),
            (json!({"exp": u64::MAX}), Some(JwtError::LongLived)),
            (json!({"iat": 8_939}), Some(JwtError::BeforeStart)),
            (json!({"exp": "10300"}), Some(JwtError::Missing("exp"))),
            (json!({"iat": null}), Some(JwtError::Missing("iat"))),
            (json!({"jti": ""}), Some(JwtError::Missing("jti"))),
            (json!({"kid": null}), Some(JwtError::Missing("kid"))),
            (json!({"aud": null}), Some(JwtError::Audience(AUDIENCE.into()))),
            (json!({"aud": "https://pacs.example"}), Some(JwtError::Audience(AUDIENCE.into()))),
            (json!({"iss": "other"}), Some(JwtError::UnknownIssuer)),
            (json!({"kid": "k2"}), Some(JwtError::UnknownKey)),
            (json!({"alg": "none"}), Some(JwtError::Unsupported)),
            (json!({"alg": "HS384"}), Some(JwtError::Unsupported)),
            (json!({"crit": ["b64"]}), Some(JwtError::Unsupported)),
            (json!({"alg": "RS384"}), Some(JwtError::Signature)),
        ] {
            assert_eq!(verifier(&pair).verify(&sign(&pair, &changes), AUDIENCE, MOMENT).err(), expected, "{changes}");
        }
    }

    #[test]
    fn a_refused_jwt_does_not_use_up_its_id() {
        let pair = key_pair();
        let (verifier, valid) = (verifier(&pair), sign(&pair, &json!({})));
        for (jwt, expected) in [
            (sign(&key_pair(), &json!({})), Some(JwtError::Signature)),
            ("a.b".into(), Some(JwtError::Malformed)),
            ("W10.W10.".into(), Some(JwtError::Malformed)),
            (format!("{valid}.x"), Some(JwtError::Malformed)),
            (valid.clone(), None),
            (valid, Some(JwtError::Replayed)),
        ] {
            assert_eq!(verifier.verify(&jwt, AUDIENCE, MOMENT).err(), expected, "{jwt}");
        }
    }

    #[test]
    fn a_restart_does_not_revive_a_used_jwt() {
        let (pair, folder) = (key_pair(), tempfile::tempdir().expect("a folder"));
        for (issued_s, expected) in [(10_030, None), (10_030, Some(JwtError::BeforeStart)), (10_031, None)] {
            let issuer = verifier(&pair).issuers.remove(0).recorded_in(folder.path().join("latest"));
            let (jwt, moment) = (sign(&pair, &json!({"iat": issued_s})), Moment { started_s: 10_000, ..MOMENT });
            let restarted = Verifier::new(vec![issuer]);
            assert_eq!(restarted.verify(&jwt, AUDIENCE, moment).err(), expected);
            restarted.sync();
            assert_eq!(*tessera_base::locked(&restarted.issuers[0].synced_s) > 0, expected.is_none());
        }
    }

    #[test]
    fn a_standby_refuses_every_jwt_that_its_predecessor_may_have_accepted() {
        let (pair, moment) = (key_pair(), Moment { started_s: 9_950, restored_s: 9_950, ..MOMENT });
        for (issued_s, expected) in [(10_010, Some(JwtError::BeforeStart)), (10_011, None)] {
            let jwt = sign(&pair, &json!({"iat": issued_s}));
            assert_eq!(verifier(&pair).verify(&jwt, AUDIENCE, moment).err(), expected);
        }
    }

    #[test]
    fn a_full_memory_refuses_new_ids_until_old_ones_expire() {
        let mut used = UsedIds::default();
        for id in 0..REMEMBERED_MAX {
            assert_eq!(used.insert(&id.to_string(), 100, 0), Ok(()));
        }
        assert_eq!(used.insert("new", 200, 99), Err(JwtError::TooMany));
        assert_eq!(used.insert("0", 100, 99), Err(JwtError::Replayed));
        assert_eq!((used.insert("new", 200, 100), used.hashes.len()), (Ok(()), 1));
    }
}
