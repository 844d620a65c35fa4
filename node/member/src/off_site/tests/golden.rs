//! The frozen bytes of a sheet and a copy, computed independently with Python's `blake3` and `cryptography`.

use super::Bench;
use crate::backup::store::{Directory, Store};
use crate::off_site::sheet::{Location, Sheet};

#[test]
fn a_printed_sheet_opens_a_stored_copy_even_without_its_header() {
    let code = "01:0402Y9MCKTED3KHTN3Q620KD1SXK8EVQ\n\
        02:Q5YGKS85GF22DY3JFA2Z8RS734DNBJR7\n\
        03:VY4S60B1005JYVBEEGQYBF42WPEB0QMS";
    let chunk = "7e287131135479ca9fee69ab35fd9f6de5a383eaf356c9";
    let shelf = "c021ce8ba3d957629a7756c2ebda20edf067ef81aab6a337b5d218ec0e2fa67dd712850f9fd6eecc9ccf2b6b4d83f47e\
        6801dd9f714bd293096da47a7a72742f1146c1b119036c0875";
    let snapshot = "5f024e7a4d23c1e04a0af8e196601d3b9d385d66d6139e94aaa37eb86cf34cf473cc57e2c1a49905439adf3074b1f66d\
        86e9998dd0915e4e0e2441abe7dfbaf0be928bf104615be98e4a2129cd3ee2d6a0f1a316ee5a9a458317074d";
    let (bench, name) = (Bench::new(), |byte: &str| format!("chunks/{}/{}", byte.repeat(3), byte.repeat(32)));
    for (name, content) in
        [(name("01"), chunk), (name("02"), shelf), ("snapshots/0000000001-19700101T000000Z".into(), snapshot)]
    {
        Directory::new(bench.remote.path()).put(&name, &hex::decode(content).expect("hex")).expect("stored");
    }
    let mut sheet = Sheet::parse(code).expect("a sheet");
    assert_eq!(sheet.code().ok(), Sheet::of(&bench.home, &[1; 32], &bench.config()).and_then(|it| it.code()).ok());
    sheet.location = Location::Directory(bench.remote.path().into());
    let (repository, mut content) = (sheet.open(None, None).expect("opened"), Vec::new());
    let pack = repository.newest_pack(1).expect("pages").expect("the pack");
    repository.read_chunk(&pack.chunks[0], &mut content).expect("a chunk");
    assert_eq!((pack.mode, pack.modified_ns, &content[..]), (4, 6, &b"content"[..]));
    assert!(bench.repository().is_initialised().is_err_and(|error| error.to_string().contains("another node's")));
}
