//! RFC 3161 requests, responses and tokens.

use yasna::models::ObjectIdentifier;

use crate::algorithm::Hash;
use crate::ber::Value;
use crate::certificate::{Certificate, EXTENDED_USAGE};
use crate::cms::SignedData;
use crate::{Algorithm, Fault, Result, Verified, require};

const TST_INFO: &str = "1.2.840.113549.1.9.16.1.4";
const TIME_STAMPING: &str = "1.3.6.1.5.5.7.3.8";

#[derive(Clone)]
pub(crate) struct Stamp {
    pub time: i64,
    pub algorithm: Algorithm,
    pub root: Vec<u8>,
}

/// Asks for a token over a signature, with that signature's hash. It has no nonce: a replayed token proves as much.
pub fn request(it: &Verified) -> Vec<u8> {
    let hash = it.algorithm.0;
    yasna::construct_der(|request| {
        request.write_sequence(|request| {
            request.next().write_u8(1);
            request.next().write_sequence(|imprint| {
                imprint.next().write_sequence(|algorithm| {
                    algorithm.next().write_oid(&ObjectIdentifier::from_slice(hash.oid()));
                    algorithm.next().write_null();
                });
                imprint.next().write_bytes(&hash.of(&it.signature.container));
            });
            // The token must bring its certificates.
            request.next().write_bool(true);
        });
    })
}

/// The unverified token in a response. A refusal has none.
pub fn token(response: &[u8]) -> Option<Vec<u8>> {
    let [_status, token] = Value::parse(response).ok()?.first().ok()?;
    Some(token.encoded.to_vec())
}

pub(crate) fn verify(token: &[u8], stamped: &[u8], roots: &[Certificate<'_>]) -> Result<Stamp> {
    let data = SignedData::parse(token)?;
    let info = data.content.as_ref().filter(|_| data.content_type == TST_INFO).ok_or(Fault::Malformed)?;
    data.verify(info)?;
    let [_version, _policy, imprint, _serial, time] = Value::parse(info)?.first()?;
    let ([hash, digest], time) = (imprint.first()?, time.time()?);
    require(digest.octets()? == Hash::parse(hash)?.of(stamped), Fault::Mismatch)?;
    let usage = data.signer.extensions.get(EXTENDED_USAGE)?.ok_or(Fault::WrongUsage)?;
    require(Value::parse(usage.content)?.oid()? == TIME_STAMPING, Fault::WrongUsage)?;
    let root = data.signer.chain(&data.certificates, roots, time)?.pop().ok_or(Fault::ForeignRoot)?;
    Ok(Stamp { time, algorithm: data.algorithm, root: root.encoded.to_vec() })
}
