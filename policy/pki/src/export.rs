//! The files with which other tools verify a signature.

use crate::Verified;
use crate::cms::SignedData;

fn pem(certificate: &[u8]) -> Vec<u8> {
    let lines = String::from_iter(certificate.chunks(48).map(|it| data_encoding::BASE64.encode(it) + "\n"));
    format!("-----BEGIN CERTIFICATE-----\n{lines}-----END CERTIFICATE-----\n").into_bytes()
}

impl Verified {
    /// By name. `verify.sh` checks them with OpenSSL.
    pub fn files(&self) -> Vec<(String, Vec<u8>)> {
        let (signature, stamp) = (&self.signature, self.stamp.as_ref());
        let data = SignedData::parse(&signature.container).ok().filter(|_| self.algorithm.name() == "SM2");
        let named = [
            ("report.txt", Some(self.content.clone())),
            ("signature.p7s", Some(signature.container.clone())),
            ("valid-at.txt", Some(format!("{}\n", self.valid_at).into_bytes())),
            ("sm2-attributes.der", data.as_ref().and_then(|it| it.signed_attributes.clone())),
            ("sm2-value.der", data.and_then(|it| it.sm2_value(&self.content))),
            ("timestamp-root.pem", stamp.map(|it| pem(&it.root))),
            ("verify.sh", Some(include_bytes!("verify.sh").to_vec())),
        ];
        let mut files = Vec::from_iter(named.into_iter().filter_map(|(name, bytes)| Some((name.to_owned(), bytes?))));
        let token = stamp.map(|it| format!("timestamp-{}.tst", it.algorithm.name().to_lowercase()));
        files.extend(token.zip(signature.timestamp.clone()));
        files.extend(self.chain.iter().enumerate().map(|(at, it)| (format!("certificate-{at}.pem"), pem(it))));
        files.extend(signature.revocation_lists.iter().enumerate().map(|(at, it)| (format!("{at}.crl"), it.clone())));
        files
    }
}
