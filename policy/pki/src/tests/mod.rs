//! Verifies what OpenSSL signs for the test authority, and lets OpenSSL verify the exported files.

mod rules;

use std::process::Command;

use super::*;

const REPORT: &[u8] = "右肺上叶结节。\n".as_bytes();
const CHANGED: &[u8] = "左肺上叶结节。\n".as_bytes();
const IN_2026: i64 = 1_780_000_000;
const CMS: &str = "openssl cms -sign -binary -outform DER -certfile rsa-issuer.pem";

struct Authority(tempfile::TempDir);

impl Authority {
    fn new(algorithm: &str) -> Self {
        let this = Self(tempfile::tempdir().unwrap());
        this.run(&format!("authority issue li@a --name 李医生 --algorithm {algorithm}"), b"");
        this
    }

    #[track_caller]
    fn run(&self, script: &str, input: &[u8]) -> Vec<u8> {
        let program = std::env::var("CARGO_MANIFEST_DIR").unwrap() + "/../../node/authority/test_authority.py";
        std::fs::write(self.0.path().join("input"), input).unwrap();
        let script = format!("authority() {{ python3 \"$0\" --dir . \"$@\"; }}; exec <input; {script}");
        let output = Command::new("sh").args(["-ec", &script, &program]).current_dir(&self.0).output().unwrap();
        assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
        output.stdout
    }

    fn roots(&self) -> Vec<Vec<u8>> {
        let read = |name| std::fs::read_to_string(self.0.path().join(name)).unwrap();
        ["rsa-root.pem", "sm2-root.pem"].map(|name| parse_root(&read(name)).unwrap()).into()
    }

    fn sign(&self, script: &str) -> Signature {
        Signature { container: self.run(script, REPORT), ..Signature::default() }
    }

    fn complete_signature(&self) -> Signature {
        let signed = self.sign("authority sign li@a");
        let request = timestamp::request(&signed.verify(REPORT, &self.roots(), IN_2026).unwrap());
        let timestamp = timestamp::token(&self.run("authority stamp", &request));
        Signature { timestamp, revocation_lists: vec![self.run("authority crl li@a", b"")], ..signed }
    }

    fn fault(&self, signature: &Signature) -> Option<Fault> {
        signature.verify(REPORT, &self.roots(), IN_2026).err()
    }
}

fn openssl_accepts(it: &Verified) -> bool {
    let folder = tempfile::tempdir().unwrap();
    it.files().iter().for_each(|(name, bytes)| std::fs::write(folder.path().join(name), bytes).unwrap());
    Command::new("sh").arg(folder.path().join("verify.sh")).status().unwrap().success()
}

#[test]
fn both_algorithms_verify_here_and_with_openssl() {
    let [rsa, sm2] = ["rsa", "sm2"].map(Authority::new);
    for (own, foreign, name) in [(&rsa, &sm2, "RSA"), (&sm2, &rsa, "SM2")] {
        let (signed, roots) = (own.complete_signature(), own.roots());
        // The time stamp outlasts the certificate.
        let it = signed.verify(REPORT, &roots, i64::MAX).unwrap();
        assert_eq!((it.algorithm.name(), it.subject.as_str(), it.is_revocation_checked), (name, "李医生", true));
        assert!(String::from_utf8_lossy(&own.run("cat trust.toml", b"")).contains(&it.fingerprint));
        assert!(openssl_accepts(&it));
        assert!(!openssl_accepts(&Verified { content: CHANGED.into(), ..it.clone() }));
        assert!(!openssl_accepts(&Verified { chain: [&it.chain[..2], &foreign.roots()[..1]].concat(), ..it }));

        let bare = own.sign("authority sign li@a --no-attributes");
        let it = bare.verify(REPORT, &roots, IN_2026).unwrap();
        assert!(openssl_accepts(&it) && !it.is_revocation_checked);
        assert_eq!([&signed, &bare].map(|it| it.verify(CHANGED, &roots, IN_2026).err()), [Some(Fault::Mismatch); 2]);
        assert_eq!([0, i64::MAX].map(|at| bare.verify(REPORT, &roots, at).err()), [Some(Fault::Expired); 2]);
        assert_eq!(foreign.fault(&bare), Some(Fault::ForeignRoot), "the names of the roots are the same");
        for timestamp in [signed.timestamp, timestamp::token(&foreign.run("authority stamp", &timestamp::request(&it)))]
        {
            assert_eq!(own.fault(&Signature { timestamp, ..bare.clone() }), Some(Fault::BadTimestamp));
        }
        let revocation_lists = vec![own.run("authority revoke li@a; authority crl li@a", b"")];
        assert_eq!(own.fault(&Signature { revocation_lists, ..bare }), Some(Fault::Revoked));
    }
}

#[test]
fn containers_may_be_streamed_but_need_a_strong_hash() {
    let authority = Authority::new("rsa");
    let by_li = format!("{CMS} -signer li@a.pem -inkey li@a.key");
    for (options, expected) in
        [("-keyid -md sha512", None), ("-stream -nodetach", None), ("-md sha1", Some(Fault::Unsupported))]
    {
        assert_eq!(authority.fault(&authority.sign(&format!("{by_li} {options}"))), expected, "{options}");
    }
}

/// Every truncation, and three changes of every byte.
fn damaged(bytes: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    (0..bytes.len()).flat_map(move |at| {
        let with = |byte| [&bytes[..at], &[byte], &bytes[at + 1..]].concat();
        [bytes[..at].to_vec(), with(bytes[at] ^ 0x01), with(bytes[at] ^ 0x28), with(0x80)]
    })
}

#[test]
fn damage_never_panics_or_changes_what_was_signed() {
    let authority = Authority::new("rsa");
    let (signed, roots) = (authority.complete_signature(), &authority.roots()[..1]);
    let whole = signed.verify(REPORT, roots, IN_2026).unwrap();
    let streamed = authority.sign(&format!("{CMS} -signer li@a.pem -inkey li@a.key -stream -nodetach")).container;
    let extremes = [[0x30, 0x80].repeat(100_000), [&[0x30, 0x88][..], &[0xff; 8]].concat()];
    for container in damaged(&streamed).chain(extremes) {
        let is_complete = container.len() == streamed.len();
        let outcome = Signature { container, ..Signature::default() }.verify(REPORT, roots, IN_2026);
        assert!(outcome.ok().is_none_or(|it| is_complete && it.subject == whole.subject));
    }
    let chain = Vec::from_iter(whole.chain.iter().map(|it| Certificate::parse(it).unwrap()));
    let response = authority.run("authority stamp", &timestamp::request(&whole));
    let time = |response: &[u8]| Some(timestamp::verify(&timestamp::token(response)?, &signed, &chain[2..]).ok()?.time);
    let stamped = time(&response).unwrap();
    assert!(damaged(&response).filter_map(|it| time(&it)).all(|it| it == stamped));
    for list in damaged(&authority.run("authority revoke li@a; authority crl li@a", b"")) {
        assert_ne!(revocation::check(&[&list], &chain, IN_2026), Ok(true));
    }
}

#[test]
fn a_damaged_sm2_container_never_panics_or_signs_another_text() {
    let container = Authority::new("sm2").sign("authority sign li@a --no-attributes").container;
    let whole = SignedData::parse(&container).unwrap();
    let inputs = |it: &SignedData| (it.signer.body.subject_public_key_info.clone(), it.signature.clone());
    // SM2 is slow, so it runs only where its inputs differ.
    for it in damaged(&container).flat_map(|it| SignedData::parse(&it)).filter(|it| inputs(it) != inputs(&whole)) {
        assert!(it.verify(CHANGED).is_err());
    }
}
