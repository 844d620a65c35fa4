//! Tests that `priorsOf` lists the open study's patient and nobody else.

use std::net::Ipv4Addr;

use axum::http::StatusCode;
use tessera_archive::ingest::Origin;
use tessera_archive::testing::{config, copy_id, whole};
use tessera_dicom::identifiers::Uid;
use tessera_dicom::syntax::{EXPLICIT_LITTLE, Encoding};
use tessera_dicom::testing::DataSetBuilder;
use tessera_site::catalogue::copies::Closed;

use crate::http::testing::{Web, record_at};

/// Study UID, issuer, patient ID, name, sex.
type Study<'a> = (&'a str, &'a str, &'a str, &'a str, &'a str);

fn data_set((study, issuer, patient_id, name, sex): Study<'_>) -> Vec<u8> {
    let mut out = DataSetBuilder::new(Encoding::EXPLICIT_LITTLE);
    out.text(0x0008, 0x0005, "CS", b"ISO_IR 192")
        .text(0x0008, 0x0016, "UI", b"1.2.840.10008.5.1.4.1.1.2")
        .text(0x0008, 0x0018, "UI", format!("{study}.1.1").as_bytes())
        .text(0x0008, 0x0020, "DA", b"20260131")
        .text(0x0010, 0x0010, "PN", name.as_bytes())
        .text(0x0010, 0x0020, "LO", patient_id.as_bytes())
        .text(0x0010, 0x0021, "LO", issuer.as_bytes())
        .text(0x0010, 0x0040, "CS", sex.as_bytes())
        .text(0x0020, 0x000D, "UI", study.as_bytes())
        .text(0x0020, 0x000E, "UI", format!("{study}.1").as_bytes());
    out.into_bytes()
}

async fn archive_with(studies: &[Study<'_>]) -> Web {
    let web = Web::new();
    for study in studies {
        web.store(EXPLICIT_LITTLE, &data_set(*study)).await;
    }
    web
}

async fn listed(web: &Web, parameters: &str) -> Vec<String> {
    let found = web.get(&format!("/dicom-web/studies?{parameters}"), &[]).await.json();
    let uid = |item: &serde_json::Value| item["0020000D"]["Value"][0].as_str().expect("a UID").to_owned();
    found.as_array().expect("a list").iter().map(uid).collect()
}

#[tokio::test]
async fn local_priors_are_the_same_patients() {
    let web = archive_with(&[
        ("1.1", "CA", "1047", "张三", "M"),
        ("1.2", "", "1047", "ZHANG^SAN", ""),
        ("1.3", "OTHER", "1047", "张三", "M"),
        ("1.4", "CA", "10470", "张三", "M"),
        ("2.1", "CA", "2001", "王五", "M"),
        ("2.2", "CA", "2001", "赵六", "F"),
        ("2.3", "CA", "2001", "", ""),
        ("3.1", "CA", "无", "", ""),
        ("3.2", "CA", "无", "", ""),
        ("4.1", "CA", "", "", ""),
        ("4.2", "CA", "", "", ""),
        ("5.1", "CA", "10*", "张三", "M"),
    ])
    .await;
    let table: [(&str, &[&str]); 12] = [
        ("priorsOf=1.1", &["1.1", "1.2"]),
        ("priorsOf=1.2", &["1.2", "1.1"]),
        ("priorsOf=1.2&limit=1", &["1.2"]),
        ("priorsOf=1.3", &["1.3"]),
        ("priorsOf=2.1", &["2.1", "2.3"]),
        ("priorsOf=2.3", &["2.3"]),
        ("priorsOf=3.1", &["3.1"]),
        ("priorsOf=4.1", &["4.1"]),
        ("priorsOf=5.1", &["5.1"]),
        ("priorsOf=9.9", &[]),
        ("priorsOf=1.1,1.3", &["1.1", "1.3"]),
        ("PatientID=1047", &["1.3", "1.2", "1.1"]),
    ];
    for (parameters, expected) in table {
        assert_eq!(listed(&web, parameters).await, expected, "{parameters}");
    }
    assert_eq!(*web.told.asked.lock().expect("a lock"), [""; 0], "no history is looked up without a working copy");
}

#[tokio::test]
async fn another_site_of_this_node_has_other_patients() {
    let mut config = config();
    let town = "id = 'town-e'\nlegal_name = '戊镇卫生院'\nissuer = 'TE'\nae_title = 'TOWN_E'";
    config.site.push(toml::from_str(town).expect("a site"));
    config.dicom.accept_unknown_senders = true;
    let web = Web::with_config(config);
    for (study, called_ae) in [("1.1", "TESSERA_A"), ("1.2", "TOWN_E"), ("1.3", "TOWN_E")] {
        let address = Ipv4Addr::LOCALHOST.into();
        let origin = Origin::Association { calling_ae: "CT".into(), called_ae: called_ae.into(), address };
        let (syntax, object) = (Uid::parse(EXPLICIT_LITTLE).expect("a UID"), data_set((study, "HIS", "1047", "", "")));
        web.archive.take(origin, syntax, None, object.into()).await.expect("the object is stored");
    }
    assert_eq!(listed(&web, "priorsOf=1.1").await, ["1.1"]);
    assert_eq!(listed(&web, "priorsOf=1.2").await, ["1.2", "1.3"]);
}

#[tokio::test]
async fn a_working_copy_is_a_prior_only_with_proof() {
    // (in the patient's history, keys of another patient, closed, history unavailable, sex, listed)
    let table = [
        (true, false, false, false, "M", true),
        (false, false, false, false, "M", false),
        (true, true, false, false, "M", false),
        (true, false, true, false, "M", false),
        (true, false, false, true, "M", false),
        (true, false, false, false, "F", false),
    ];
    for case @ (in_history, strangers, closed, keyless, sex, is_listed) in table {
        let web = archive_with(&[("1.1", "CA", "1047", "张三", "M")]).await;
        whole(&web.archive, &copy_id("county-b", 1, 1), &[data_set(("1.2.3", "", "1047", "张三", sex))]);
        web.told.history.lock().expect("a lock").studies = vec![record_at("county-b", if in_history { 1 } else { 2 })];
        *web.told.strangers.lock().expect("a lock") = strangers;
        *web.told.closed.lock().expect("a lock") = closed.then_some(Closed::Withdrawn);
        *web.told.keyless.lock().expect("a lock") = keyless;
        let expected: &[&str] = if is_listed { &["1.1", "1.2.3"] } else { &["1.1"] };
        assert_eq!(listed(&web, "priorsOf=1.1").await, expected, "{case:?}");
    }
}

#[tokio::test]
async fn an_open_working_copy_has_no_priors_by_its_patient_id() {
    let web = archive_with(&[("1.1", "CA", "1047", "", "")]).await;
    whole(&web.archive, &copy_id("county-b", 1, 1), &[data_set(("2.1", "CA", "1047", "", ""))]);
    whole(&web.archive, &copy_id("county-c", 2, 1), &[data_set(("3.1", "", "88", "", ""))]);
    assert_eq!(listed(&web, "priorsOf=2.1").await, ["2.1", "3.1"]);
    *web.told.strangers.lock().expect("a lock") = true;
    assert_eq!(listed(&web, "priorsOf=2.1").await, ["2.1"]);
    *web.told.closed.lock().expect("a lock") = Some(Closed::Withdrawn);
    assert_eq!(listed(&web, "priorsOf=2.1").await, [""; 0]);
}

#[tokio::test]
async fn invalid_requests_are_refused() {
    let web = Web::new();
    for path in ["studies?priorsOf=", "studies?priorsOf=1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17", "series?priorsOf=1"]
    {
        let answer = web.get(&format!("/dicom-web/{path}"), &[]).await;
        assert_eq!(answer.status, StatusCode::BAD_REQUEST, "{path}");
        assert!(answer.text().contains("priorsOf"), "{}", answer.text());
    }
}
