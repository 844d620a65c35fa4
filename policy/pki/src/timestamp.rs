//! RFC 3161 requests, responses and tokens.

use rasn::prelude::{Any, Oid};
use rasn_cms::tsp::{MessageImprint, PkiStatus, TST_INFO, TimeStampReq, TimeStampResp, TstInfo};
use rasn_pkix::AlgorithmIdentifier;

use crate::algorithm::Hash;
use crate::asn1::{Extensions, decode, field};
use crate::certificate::{Certificate, Purpose};
use crate::cms::SignedData;
use crate::{Algorithm, Fault, Result, Signature, Verified, require, revocation};

const NULL: [u8; 2] = [5, 0];

#[derive(Clone)]
pub(crate) struct Stamp {
    pub time: i64,
    pub algorithm: Algorithm,
    pub root: Vec<u8>,
    pub chain: Vec<Certificate>,
}

/// Asks for a token over a signature, with that signature's hash. It has no nonce: a replayed token proves as much.
pub fn request(it: &Verified) -> Vec<u8> {
    let hash = it.algorithm.0;
    let (algorithm, parameters) = (Oid::const_new(hash.oid()).into(), Some(Any::new(NULL.into())));
    let message_imprint = MessageImprint {
        hash_algorithm: AlgorithmIdentifier { algorithm, parameters },
        hashed_message: hash.of(&it.signature.container).into(),
    };
    let request =
        TimeStampReq { version: 1, message_imprint, req_policy: None, nonce: None, cert_req: true, extensions: None };
    rasn::der::encode(&request).expect("only the hash varies")
}

/// The unverified token in a response. A refusal has none.
pub fn token(response: &[u8]) -> Option<Vec<u8>> {
    let status = decode::<TimeStampResp>(response).ok()?.status.status;
    field(response, 1).ok().filter(|_| matches!(status, PkiStatus::Granted | PkiStatus::GrantedWithMods))
}

pub(crate) fn verify(token: &[u8], stamped: &Signature, roots: &[Certificate]) -> Result<Stamp> {
    let data = SignedData::parse(token)?;
    let content = data.content.as_ref().filter(|_| data.content_type == TST_INFO).ok_or(Fault::Malformed)?;
    data.verify(content)?;
    let info: TstInfo = decode(content)?;
    require(Extensions::new(info.extensions.as_ref())?.are_understood(&[]), Fault::Unsupported)?;
    let (hash, time) = (Hash::parse(&info.message_imprint.hash_algorithm)?, info.gen_time.timestamp());
    require(info.message_imprint.hashed_message[..] == hash.of(&stamped.container), Fault::Mismatch)?;
    let chain = data.signer.chain(Purpose::Timestamps, &data.certificates, roots, time)?;
    revocation::check(&Vec::from_iter(stamped.revocation_lists.iter().chain(&data.lists)), &chain, time)?;
    Ok(Stamp { time, algorithm: data.algorithm, root: chain.last().ok_or(Fault::ForeignRoot)?.encoded.clone(), chain })
}
