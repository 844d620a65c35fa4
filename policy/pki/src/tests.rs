//! Verifies what OpenSSL signs for the test authority, and lets OpenSSL verify the exported files.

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
fn containers_and_certificates_are_held_to_their_purpose() {
    let authority = Authority::new("rsa");
    let by_li = format!("{CMS} -signer li@a.pem -inkey li@a.key");
    for (options, expected) in
        [("-keyid -md sha512", None), ("-stream -nodetach", None), ("-md sha1", Some(Fault::Unsupported))]
    {
        assert_eq!(authority.fault(&authority.sign(&format!("{by_li} {options}"))), expected, "{options}");
    }
    for (issuer, extension, expected) in [
        ("rsa-issuer", "keyUsage=nonRepudiation", None),
        ("rsa-issuer", "keyUsage=keyEncipherment", Some(Fault::WrongUsage)),
        ("rsa-issuer", "1.2.3=critical,ASN1:NULL", Some(Fault::Unsupported)),
        ("li@a", "keyUsage=nonRepudiation", Some(Fault::WrongUsage)),
    ] {
        let signed = authority.sign(&format!(
            "openssl req -new -key stamp.key -subj /CN=x -CA {issuer}.pem -CAkey {issuer}.key -addext {extension} -out x
             cat li@a.pem rsa-issuer.pem >others; {CMS} -certfile others -signer x -inkey stamp.key"
        ));
        let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs() as i64;
        assert_eq!(signed.verify(REPORT, &authority.roots(), now).err(), expected, "{issuer} {extension}");
    }
    let signed = authority.complete_signature();
    let info = SignedData::parse(signed.timestamp.as_ref().unwrap()).unwrap().content.unwrap();
    let timestamp = Some(authority.run(&format!("{by_li} -nodetach -econtent_type id-smime-ct-TSTInfo"), &info));
    assert_eq!(authority.fault(&Signature { timestamp, ..signed }), Some(Fault::BadTimestamp), "a doctor's own stamp");
}

#[test]
fn damage_never_panics_or_changes_the_signer() {
    let authority = Authority::new("rsa");
    let (signed, roots) = (authority.sign("authority sign li@a"), authority.roots());
    let signer = |container| {
        Signature { container, ..Signature::default() }.verify(REPORT, &roots, IN_2026).ok().map(|it| it.subject)
    };
    for at in 0..signed.container.len() {
        assert_eq!(signer(signed.container[..at].to_vec()), None);
        for bit in [0x01, 0x08, 0x80] {
            let mut damaged = signed.container.clone();
            damaged[at] ^= bit;
            assert!(signer(damaged).is_none_or(|it| it == "李医生"), "{at}");
        }
    }
    assert_eq!(signer([0x30, 0x80].repeat(100_000)), None);
}
