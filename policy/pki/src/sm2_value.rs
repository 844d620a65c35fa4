//! Verifies an SM2 signature value in any of the encodings that signature servers and hardware emit.
//!
//! An encoding only yields candidates for the two numbers. One of them must still verify, so leniency admits no forgery.

use rasn::prelude::*;
use rasn_pkix::SubjectPublicKeyInfo;
use sm2::dsa::signature::Verifier;

use crate::asn1::{Arcs, decode, whole_bytes};
use crate::{Fault, Result, require};

pub const SM2_CURVE: Arcs = &[1, 2, 156, 10197, 1, 301];
/// The default signer's identifier of GB/T 35276.
const SM2_ID: &str = "1234567812345678";
const SCALAR_BYTES: usize = 32;

/// Its integers are read as bytes, which tolerates missing and surplus sign bytes.
#[derive(AsnType, Decode)]
struct Pair {
    #[rasn(tag(universal, 2))]
    r: OctetString,
    #[rasn(tag(universal, 2))]
    s: OctetString,
}

fn digits(number: &[u8]) -> &[u8] {
    &number[number.iter().take_while(|it| **it == 0).count()..]
}

/// A number at its full length. An encoder that took it for negative has dropped its leading 0xFF bytes.
fn scalars(number: &[u8]) -> Vec<Vec<u8>> {
    let Some(missing) = SCALAR_BYTES.checked_sub(digits(number).len()) else { return Vec::new() };
    let fills: &[u8] = if missing > 0 && number.first() >= Some(&0x80) { &[0, 0xff] } else { &[0] };
    fills.iter().map(|fill| [&[*fill].repeat(missing)[..], digits(number)].concat()).collect()
}

/// Each is r and s at their full lengths.
fn candidates(value: &[u8]) -> Vec<Vec<u8>> {
    // A buffer of fixed size leaves zeros after the sequence.
    let sequence = rasn::ber::decode_with_remainder::<Pair>(value).ok().filter(|it| digits(it.1).is_empty());
    let mut pairs = Vec::from_iter(sequence.iter().map(|(it, _)| (&it.r[..], &it.s[..])));
    match value.len() {
        // Concatenated. Big-number libraries drop a leading zero, or add a sign byte.
        62..=66 => pairs.extend([32, 31, 33].map(|at| value.split_at(at))),
        // The hardware interfaces have fields of 64 bytes.
        128 => pairs.push(value.split_at(64)),
        _ => {}
    }
    let mut all = Vec::new();
    for (r, s) in pairs {
        for r in scalars(r) {
            all.extend(scalars(s).iter().map(|s| [&r[..], &s[..]].concat()));
        }
    }
    all
}

fn to_der(scalars: &[u8]) -> Vec<u8> {
    let mut content = Vec::new();
    for number in scalars.chunks(SCALAR_BYTES).map(digits) {
        let sign = (number.first() >= Some(&0x80)).then_some(0_u8);
        content.extend([2, number.len() as u8 + u8::from(sign.is_some())].iter().chain(&sign).chain(number).copied());
    }
    [vec![0x30, content.len() as u8], content].concat()
}

/// Returns the value in DER, which is all that OpenSSL reads.
pub fn verify(key: &SubjectPublicKeyInfo, message: &[u8], value: &[u8]) -> Result<Vec<u8>> {
    let (kind, key) = (&key.algorithm, whole_bytes(&key.subject_public_key)?);
    let curve = kind.parameters.as_ref().and_then(|it| decode::<ObjectIdentifier>(it.as_bytes()).ok());
    // Some certificates name the curve as the key's type.
    require(*curve.as_ref().unwrap_or(&kind.algorithm) == *SM2_CURVE, Fault::Unsupported)?;
    let key = sm2::dsa::VerifyingKey::from_sec1_bytes(SM2_ID, key).map_err(|_| Fault::Malformed)?;
    let all = candidates(value);
    require(!all.is_empty(), Fault::Malformed)?;
    let is_valid = |it: &[u8]| sm2::dsa::Signature::from_slice(it).and_then(|it| key.verify(message, &it)).is_ok();
    all.iter().find(|it| is_valid(it)).map(|it| to_der(it)).ok_or(Fault::Mismatch)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_number_regains_its_first_byte() {
        let (r, s) = (vec![0x91_u8; 31], vec![0x22_u8; 32]);
        let negative = [vec![0x30, 67, 2, 31], r.clone(), vec![2, 32], s.clone()].concat();
        for (value, first) in [([r.clone(), s.clone()].concat(), 0), (negative.clone(), 0), (negative, 0xff)] {
            assert!(candidates(&value).contains(&[vec![first], r.clone(), s.clone()].concat()), "{value:x?}");
        }
    }
}
