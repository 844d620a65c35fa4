//! The rules of RFC 5280, 5652 and 3161, one table each.

use rasn::prelude::*;
use rasn_pkix::{Attribute, Time};

use super::*;
use crate::Fault::{BadTimestamp, Expired, Malformed, Mismatch, Revoked, Unsupported, WrongUsage};
use crate::asn1::{decode, field};

const CA: &str = "basicConstraints=CA:true";
const LAST_CA: &str = "basicConstraints=CA:true,pathlen:0";
const SIGNER: &str = "keyUsage=nonRepudiation";
const BY_LAST: &str = "openssl cms -sign -binary -outform DER -signer last.pem -inkey last.key -certfile others";
const AS_LAST: &str = "openssl ca -config own.cnf -batch -md sha256 -cert last.pem -keyfile last.key";

impl Authority {
    /// Issues a path below the root, which ends in `last.pem`. A link has extensions and options of `openssl ca`.
    fn issue_path(&self, links: &[(&str, &str)]) {
        let mut script =
            "cp rsa-root.pem last.pem; cp rsa-root.key last.key; cp openssl.cnf own.cnf; :>others".to_owned();
        for ((extensions, options), key) in links.iter().zip(["rsa-issuer", "stamp", "li@a"]) {
            script += &format!(
                "
                printf '{extensions}' >extensions; cat last.pem >>others
                openssl req -new -key {key}.key -subj /CN={key} -out request
                {AS_LAST} -in request -extfile extensions -notext -out next {options}
                mv next last.pem; cp {key}.key last.key"
            );
        }
        self.run(&script, b"");
    }

    /// The root's revocation list.
    fn list(&self, extensions: &str, options: &str) -> Vec<u8> {
        let script = format!(
            "cat openssl.cnf - >own.cnf; {AS_LAST} -cert rsa-root.pem -keyfile rsa-root.key -gencrl -crlexts list \
             -out list {options}; openssl crl -in list -outform DER"
        );
        self.run(&script, format!("[list]\n{extensions}\n").as_bytes())
    }
}

#[test]
fn every_link_of_a_path_is_held_to_its_constraints() {
    let (authority, signer) = (Authority::new("rsa"), (SIGNER, ""));
    let table: [(&[(&str, &str)], _); 17] = [
        (&[(LAST_CA, ""), signer], None),
        (&[("basicConstraints=CA:false", ""), signer], Some(WrongUsage)),
        (&[("keyUsage=keyCertSign", ""), signer], Some(WrongUsage)),
        (&[("basicConstraints=CA:true\nkeyUsage=cRLSign", ""), signer], Some(WrongUsage)),
        (&[(LAST_CA, ""), (CA, ""), signer], Some(WrongUsage)),
        (&[("basicConstraints=CA:true,pathlen:1", ""), (CA, ""), signer], None),
        (&[(LAST_CA, ""), (CA, "-subj /CN=rsa-issuer"), signer], None),
        (&[("basicConstraints=CA:true\nnameConstraints=critical,permitted;DNS:a", ""), signer], Some(Unsupported)),
        (&[(CA, "-enddate 250101000000Z"), signer], Some(Expired)),
        (&[(CA, "-startdate 400101000000Z"), signer], Some(Expired)),
        (&[(SIGNER, "-startdate 500101000000Z -enddate 20600101000000Z")], None),
        (&[(SIGNER, "-startdate 500101000000Z -enddate 600101000000Z")], Some(Expired)),
        (&[("keyUsage=keyEncipherment", "")], Some(WrongUsage)),
        (&[("extendedKeyUsage=critical,serverAuth,emailProtection", "")], None),
        (&[("extendedKeyUsage=serverAuth,timeStamping", "")], Some(WrongUsage)),
        (&[("1.2.3=ASN1:NULL", "")], None),
        (&[("1.2.3=critical,ASN1:NULL", "")], Some(Unsupported)),
    ];
    for (links, expected) in table {
        authority.issue_path(links);
        assert_eq!(authority.fault(&authority.sign(BY_LAST)), expected, "{links:?}");
    }
}

#[test]
fn constraints_bind_although_they_are_not_critical() {
    const NEEDS_POLICY: &str = "policyConstraints=requireExplicitPolicy:1\ncertificatePolicies=1.2.3";
    let authority = Authority::new("rsa");
    for (constraint, signer, expected) in [
        ("nameConstraints=permitted;dirName:base\n[base]\nCN=STAMP", SIGNER, None),
        ("nameConstraints=permitted;dirName:base\n[base]\nCN=other", SIGNER, Some(WrongUsage)),
        ("nameConstraints=excluded;dirName:base\n[base]\nCN=stamp", SIGNER, Some(WrongUsage)),
        ("nameConstraints=permitted;DNS:a.test", "subjectAltName=DNS:b.a.test,email:li@b.test", None),
        ("nameConstraints=permitted;DNS:a.test", "subjectAltName=DNS:ba.test", Some(WrongUsage)),
        ("nameConstraints=permitted;email:a.test", "subjectAltName=email:li@b.a.test", Some(WrongUsage)),
        ("nameConstraints=permitted;RID:1.2.3", "subjectAltName=RID:1.2.4", Some(Unsupported)),
        (NEEDS_POLICY, "certificatePolicies=1.2.3", None),
        (NEEDS_POLICY, "certificatePolicies=1.2.4", Some(WrongUsage)),
        ("policyConstraints=requireExplicitPolicy:2", SIGNER, None),
    ] {
        authority.issue_path(&[(format!("{CA}\n{constraint}").as_str(), ""), (signer, "")]);
        assert_eq!(authority.fault(&authority.sign(BY_LAST)), expected, "{constraint} {signer}");
    }
}

#[test]
fn a_time_stamp_needs_the_certificate_that_it_names() {
    let authority = Authority::new("rsa");
    let signed = authority.complete_signature();
    let info = SignedData::parse(signed.timestamp.as_ref().unwrap()).unwrap().content.unwrap();
    for name in ["twin", "named"] {
        authority.issue_path(&[("extendedKeyUsage=critical,timeStamping\nsubjectKeyIdentifier=hash", "")]);
        authority.run(&format!("cp last.pem {name}"), b"");
    }
    for (enclosed, options, expected) in
        [("named", "-cades -md sha512", None), ("twin", "-cades", Some(BadTimestamp)), ("twin", "", None)]
    {
        let token = "-nodetach -econtent_type id-smime-ct-TSTInfo -keyid -nocerts";
        let timestamp = Some(authority.run(&format!("cp {enclosed} others; {BY_LAST} {token} {options}"), &info));
        assert_eq!(authority.fault(&Signature { timestamp, ..signed.clone() }), expected, "{enclosed} {options}");
    }
}

#[test]
fn only_an_unrevoked_certificate_for_time_stamps_makes_them() {
    let authority = Authority::new("rsa");
    let signed = authority.complete_signature();
    let info = SignedData::parse(signed.timestamp.as_ref().unwrap()).unwrap().content.unwrap();
    for (extensions, options, expected) in [
        ("extendedKeyUsage=critical,timeStamping", "", None),
        ("extendedKeyUsage=critical,timeStamping", "-noattr", Some(BadTimestamp)),
        ("extendedKeyUsage=timeStamping", "", Some(BadTimestamp)),
        ("extendedKeyUsage=critical,timeStamping,clientAuth", "", Some(BadTimestamp)),
        (SIGNER, "", Some(BadTimestamp)),
    ] {
        authority.issue_path(&[(extensions, "")]);
        let script = format!("{BY_LAST} -nodetach -econtent_type id-smime-ct-TSTInfo {options}");
        let timestamp = Some(authority.run(&script, &info));
        assert_eq!(authority.fault(&Signature { timestamp, ..signed.clone() }), expected, "{extensions} {options}");
    }
    let request = timestamp::request(&signed.verify(REPORT, &authority.roots(), IN_2026).unwrap());
    let optional = "tsa_name=yes\nordering=yes\naccuracy=secs:1,millisecs:5\nclock_precision_digits=3";
    let timestamp =
        timestamp::token(&authority.run(&format!("echo '{optional}' >>openssl.cnf; authority stamp"), &request));
    assert!(timestamp.is_some());
    assert_eq!(authority.fault(&Signature { timestamp, ..signed.clone() }), None);

    authority.run(&format!("{AS_LAST} -revoke stamp.pem"), b"");
    let revocation_lists = vec![authority.list("", "")];
    assert_eq!(authority.fault(&Signature { revocation_lists, ..signed }), Some(BadTimestamp));
}

#[test]
fn a_revocation_list_counts_only_if_it_is_current_and_complete() {
    let authority = Authority::new("rsa");
    authority.issue_path(&[("crlDistributionPoints=URI:urn:1", "")]);
    let check = |signed: &Signature, list| {
        let signed = Signature { revocation_lists: vec![list], ..signed.clone() };
        signed.verify(REPORT, &authority.roots(), IN_2026).map(|it| it.is_revocation_checked)
    };
    let signed = authority.sign(BY_LAST);
    for (extensions, options, expected) in [
        ("", "-crl_nextupdate 20600101000000Z", true),
        ("", "-crl_lastupdate 240101000000Z -crl_nextupdate 250101000000Z", false),
        ("", "-crl_lastupdate 20590101000000Z -crl_nextupdate 20600101000000Z", false),
        ("", "-cert rsa-issuer.pem -keyfile rsa-issuer.key", false),
        ("deltaCRL=critical,ASN1:INTEGER:1", "", false),
        ("issuingDistributionPoint=critical,fullname:URI:urn:1,onlyuser:TRUE", "", true),
        ("issuingDistributionPoint=critical,fullname:URI:urn:2", "", false),
        ("issuingDistributionPoint=critical,onlyCA:TRUE", "", false),
        ("issuingDistributionPoint=critical,onlysomereasons:superseded", "", false),
    ] {
        assert_eq!(check(&signed, authority.list(extensions, options)), Ok(expected), "{extensions} {options}");
    }
    let signed =
        authority.sign(&format!("authority sign li@a; {AS_LAST} -revoke rsa-issuer.pem -crl_reason CACompromise >&2"));
    assert_eq!(check(&signed, authority.list("", "")), Err(Revoked));
}

fn der(value: &impl Encode) -> Vec<u8> {
    rasn::der::encode(value).unwrap()
}

/// A value with its length in a longer form than DER allows.
fn ber(tag: u8, parts: &[Vec<u8>]) -> Vec<u8> {
    let content = parts.concat();
    [&[tag, 0x84][..], &(content.len() as u32).to_be_bytes(), &content].concat()
}

fn fields(sequence: &[u8]) -> Vec<Vec<u8>> {
    decode::<Vec<Any>>(sequence).unwrap().into_iter().map(Any::into_bytes).collect()
}

#[test]
fn signed_attributes_are_checked_in_their_original_encoding() {
    let authority = Authority::new("rsa");
    let outer: rasn_cms::ContentInfo = decode(&authority.sign("authority sign li@a").container).unwrap();
    let mut data = fields(outer.content.as_bytes());
    let mut signer = fields(decode::<SetOf<Any>>(&data[4]).unwrap().to_vec()[0].as_bytes());
    let attribute = |oid: &Oid, values: Vec<Vec<u8>>| {
        der(&Attribute { r#type: oid.into(), values: Vec::from_iter(values.into_iter().map(Any::new)).into() })
    };
    let kind = |oid: &Oid| attribute(rasn_cms::CONTENT_TYPE, vec![der(&ObjectIdentifier::from(oid))]);
    let digest = |texts: &[&[u8]]| {
        attribute(rasn_cms::MESSAGE_DIGEST, texts.iter().map(|it| ber(4, &[Hash::Sha256.of(it)])).collect())
    };
    let plain = || kind(rasn_cms::CONTENT_DATA);
    for (case, attributes, expected) in [
        ("unsorted", vec![digest(&[REPORT]), plain()], None),
        ("empty", vec![], Some(Malformed)),
        ("no type", vec![digest(&[REPORT])], Some(Malformed)),
        ("no digest", vec![plain()], Some(Malformed)),
        ("another type", vec![kind(rasn_cms::tsp::TST_INFO), digest(&[REPORT])], Some(Mismatch)),
        ("another digest", vec![plain(), digest(&[CHANGED])], Some(Mismatch)),
        ("two digests", vec![plain(), digest(&[REPORT]), digest(&[CHANGED])], Some(Malformed)),
        ("two values", vec![plain(), digest(&[REPORT, CHANGED])], Some(Malformed)),
    ] {
        signer[3] = ber(0xa0, &attributes);
        signer[5] = ber(4, &[authority.run("openssl dgst -sha256 -sign li@a.key", &ber(0x31, &attributes))]);
        data[4] = ber(0x31, &[ber(0x30, &signer)]);
        let container = ber(0x30, &[der(&outer.content_type), ber(0xa0, &[ber(0x30, &data)])]);
        assert_eq!(authority.fault(&Signature { container, ..Signature::default() }), expected, "{case}");
    }
}

#[test]
fn a_certificate_is_checked_in_its_original_encoding() {
    let authority = Authority::new("rsa");
    let root = Certificate::parse(&authority.roots()[0]).unwrap();
    let mut parts = fields(&root.encoded);
    parts[0] = ber(0x30, &fields(&parts[0]));
    let verify = |parts: &[Vec<u8>]| root.verify_issued(&decode(&ber(0x30, parts)).unwrap());
    assert_eq!(verify(&parts), Err(Mismatch));
    parts[2] = ber(3, &[vec![0], authority.run("openssl dgst -sha256 -sign rsa-root.key", &parts[0])]);
    assert_eq!(verify(&parts), Ok(()));
    parts[1] = field(&authority.roots()[1], 1).unwrap();
    assert_eq!(Certificate::parse(&ber(0x30, &parts)).err(), Some(Malformed), "its two algorithms differ");
}

#[test]
fn names_and_times_are_read_in_their_older_forms() {
    for (tag, text) in [(0x0c, "李".as_bytes()), (0x13, "李\n".as_bytes()), (0x1e, &[0x67, 0x4e])] {
        let name = ber(0x30, &[ber(0x31, &[ber(0x30, &[vec![6, 3, 0x55, 4, 3], ber(tag, &[text.into()])])])]);
        assert_eq!(certificate::common_name(&decode(&name).unwrap()).as_deref(), Some("李"), "{tag}");
    }
    for (text, seconds) in [("491231235959Z", 2_524_607_999), ("500101000000Z", -631_152_000), ("691231235959Z", -1)] {
        assert_eq!(decode::<Time>(&ber(0x17, &[text.into()])).map(asn1::unix_seconds), Ok(seconds));
    }
}

#[test]
fn every_sm2_encoding_verifies_and_only_for_its_text() {
    let authority = Authority::new("sm2");
    let whole = authority.sign("authority sign li@a --no-attributes").container;
    let outer: rasn_cms::ContentInfo = decode(&whole).unwrap();
    let mut data = fields(outer.content.as_bytes());
    let mut signer = fields(decode::<SetOf<Any>>(&data[4]).unwrap().to_vec()[0].as_bytes());
    let value = SignedData::parse(&whole).unwrap().signature;
    let numbers = |width: usize| {
        let padded = fields(&value).into_iter().map(|it| [&[0; 64][..], &it[2..]].concat());
        Vec::from_iter(padded.map(|it| it[it.len() - width..].to_vec()))
    };
    let sequence = |width| ber(0x30, &Vec::from_iter(numbers(width).into_iter().map(|it| ber(2, &[it]))));
    for (case, encoded, expected) in [
        ("concatenated", numbers(32).concat(), None),
        ("with sign bytes", numbers(33).concat(), None),
        ("hardware fields", numbers(64).concat(), None),
        ("no sign bytes", sequence(32), None),
        ("surplus zeros", sequence(35), None),
        ("fixed buffer", [value.clone(), vec![0; 2]].concat(), None),
        ("trailing data", [value.clone(), vec![1]].concat(), Some(Malformed)),
        ("swapped", numbers(32).into_iter().rev().flatten().collect(), Some(Mismatch)),
        ("zeros", vec![0; 64], Some(Mismatch)),
    ] {
        signer[4] = ber(4, &[encoded]);
        data[4] = ber(0x31, &[ber(0x30, &signer)]);
        let container = ber(0x30, &[der(&outer.content_type), ber(0xa0, &[ber(0x30, &data)])]);
        let signed = Signature { container, ..Signature::default() };
        let [right, wrong] = [REPORT, CHANGED].map(|it| signed.verify(it, &authority.roots(), IN_2026));
        assert_eq!(right.map(|it| openssl_accepts(&it)), expected.map_or(Ok(true), Err), "{case}");
        assert!(wrong.is_err(), "{case}");
    }
}

#[test]
fn a_separate_list_refuses_only_what_was_signed_after_the_revocation() {
    let [own, foreign] = ["rsa"; 2].map(Authority::new);
    let lists = [&own, &foreign].map(|it| it.run("authority revoke li@a; authority crl li@a", b""));
    let lists = lists.map(|it| std::sync::Arc::new(RevocationList::parse(&it).unwrap()));
    let signed = own.sign("authority sign li@a").verify(REPORT, &own.roots(), IN_2026).unwrap();
    assert_eq!(summarise(&signed.chain[0]).unwrap().name, "李医生");
    for (list, valid_at, expected) in [(0, 0, Ok(true)), (0, i64::MAX, Err(Revoked)), (1, i64::MAX, Ok(false))] {
        let checked = Verified { valid_at, ..signed.clone() }.checked_against(&lists[list..=list]);
        assert_eq!(checked.map(|it| it.is_revocation_checked), expected, "{list} {valid_at}");
    }
}

#[test]
fn sm2_and_sm3_verify_under_their_other_identifiers() {
    use crate::asn1::Arcs;
    const SM3: Arcs = &[1, 2, 156, 10197, 1, 401];
    const EC_KEY: Arcs = &[1, 2, 840, 10045, 2, 1];
    let named = |arcs: Arcs| rasn_pkix::AlgorithmIdentifier {
        algorithm: ObjectIdentifier::new(arcs).unwrap(),
        parameters: None,
    };
    let authority = Authority::new("sm2");
    let whole = authority.sign("authority sign li@a --no-attributes").container;
    let outer: rasn_cms::ContentInfo = decode(&whole).unwrap();
    let mut data = fields(outer.content.as_bytes());
    let mut signer = fields(decode::<SetOf<Any>>(&data[4]).unwrap().to_vec()[0].as_bytes());
    let cases: [(Arcs, Arcs, _); 3] = [
        (&[1, 2, 156, 10197, 1, 401, 1], &[1, 2, 156, 10197, 1, 501], None),
        (SM3, EC_KEY, None),
        (Hash::Sha256.oid(), EC_KEY, Some(Unsupported)),
    ];
    for (hash, algorithm, expected) in cases {
        (signer[2], signer[3]) = (der(&named(hash)), der(&named(algorithm)));
        (data[1], data[4]) = (ber(0x31, &signer[2..3]), ber(0x31, &[ber(0x30, &signer)]));
        let container = ber(0x30, &[der(&outer.content_type), ber(0xa0, &[ber(0x30, &data)])]);
        assert_eq!(authority.fault(&Signature { container, ..Signature::default() }), expected, "{hash:?}");
    }
    let signed = SignedData::parse(&whole).unwrap();
    let mut key = signed.signer.body.subject_public_key_info.clone();
    for (kind, expected) in [(sm2_value::SM2_CURVE, None), (EC_KEY, Some(Unsupported))] {
        key.algorithm = named(kind);
        assert_eq!(sm2_value::verify(&key, REPORT, &signed.signature).err(), expected);
    }
}
