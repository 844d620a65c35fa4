//! The main job on the files that hospitals really have: a GBK export with placeholder rows and pydicom's files at one
//! hospital; history, consent and a verified fetch at another.

use tessera_tests::{A, B, data_sets, files_below, real_files};

use crate::identity::Pair;

/// A generated resident number that fits the sex and birth date in `MR2_UNCR.dcm`.
const RESIDENT: &str = "000000195001120016";

/// `病人ID,身份证号` and `无` in GBK.
const HEADER: &[u8] = b"\xb2\xa1\xc8\xcbID,\xc9\xed\xb7\xdd\xd6\xa4\xba\xc5\r\n";
const NOTHING: &[u8] = b"\xce\xde";

#[test]
fn a_gbk_export_with_placeholders_leads_to_a_verified_fetch_of_the_right_study_only() {
    let pair = Pair::found();
    let all = real_files(&pair.0.scratch.folder("copies"));
    let named = |name: &str| all.iter().find(|file| file.name == name).expect(name);
    let [linked, second, third] = ["MR2_UNCR.dcm", "CT_small.dcm", "US1_UNCR.dcm"].map(named);
    let paths = [linked, second, third].map(|file| file.file.display().to_string());
    pair.at(A).run(&[&["import", "--wait"], &paths.each_ref().map(String::as_str)[..]].concat()).success();

    let line = |patient_id: &str, value: &[u8]| [patient_id.as_bytes(), b",", value, b"\r\n"].concat();
    let rows = [
        line(&linked.patient_id, RESIDENT.as_bytes()),
        line(&second.patient_id, NOTHING),
        line(&third.patient_id, NOTHING),
    ];
    let export = pair.0.scratch.file("export.csv", [HEADER, &rows.concat()].concat()).display().to_string();
    pair.at(A).run(&["crosswalk", &export]).success().says("1 patients linked").says("line 3").says("placeholder");
    pair.0.settle();

    assert_eq!(pair.studies(B, RESIDENT), [linked.study.as_str()]);
    pair.fetch(&linked.study, RESIDENT).exits_with(1).says("refused");
    pair.allow(RESIDENT);
    pair.allow(&format!("hospital:SITEA/{}", second.patient_id));
    let fetched = pair.0.scratch.folder("fetched");
    pair.at(B)
        .run(&["fetch", &linked.study, "--id", RESIDENT, "--to", &fetched.display().to_string()])
        .success()
        .says("verified");
    let hashes =
        |files: &[std::path::PathBuf]| data_sets(files).into_values().map(|set| set.sha256).collect::<Vec<_>>();
    assert_eq!(hashes(&files_below(&fetched)), hashes(std::slice::from_ref(&linked.file)));
    pair.fetch(&third.study, "resident:无").exits_with(1).says("placeholder");
    pair.fetch(&third.study, &format!("hospital:SITEA/{}", third.patient_id)).exits_with(1).says("refused");
}
