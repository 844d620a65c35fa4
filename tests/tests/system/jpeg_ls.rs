//! JPEG-LS Lossless on request, over DICOMweb and DIMSE, decoded by pydicom and DCMTK.

use tessera_tests::{A, ALLIANCE, Node, Scratch, free_port, python};

#[test]
fn real_files_come_exactly_as_jpeg_ls_or_fall_back() {
    let (scratch, port) = (Scratch::new(), free_port());
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.replace_section("jpeg_ls", "devices = ['SLOW']");
    node.start();
    for title in ["SLOW", "FAST"] {
        node.run(&["ae", "add", title, "--address", &format!("127.0.0.1:{port}"), "--allow", "move,get"]).success();
    }
    let folder = scratch.path().display().to_string();
    let pixels_max = "99000000";
    let arguments = [node.url(""), node.dicom.to_string(), port.to_string(), folder, pixels_max.into()];
    let results = python("retrieve_jpeg_ls.py", &arguments).success().json_lines().remove(0);
    // When JPEG-LS is preferred, required, and preferred for frames.
    for (name, expected) in [
        ("signed_12", "encoded encoded encoded"),
        ("unsigned_12", "encoded encoded encoded"),
        ("unsigned_8_of_16", "encoded encoded encoded"),
        ("overlay_in_last_frame", "stored encoded stored"),
        ("noise_in_last_frame", "stored refused stored"),
        ("undeclared_frame", "stored refused encoded"),
        ("report", "no pixels"),
        ("MR_small_bigendian.dcm", "encoded encoded encoded"),
        ("MR_small_implicit.dcm", "encoded encoded encoded"),
        ("MR_small_RLE.dcm", "stored encoded stored"),
        ("MR_small_jpeg_ls_lossless.dcm", "stored stored stored"),
        ("ExplVR_BigEnd.dcm", "encoded encoded stored"),
        ("SC_rgb_16bit_2frame.dcm", "encoded encoded encoded"),
        ("SC_ybr_full_422_uncompressed.dcm", "stored refused stored"),
        ("rtdose.dcm", "stored refused stored"),
    ] {
        assert_eq!(results[name], expected, "{name} in {results:#}");
    }
}
