//! Reading ahead, batches and prepared metadata change no byte of an answer.

use std::io::Cursor;

use tessera_archive::metadata;
use tessera_base::config::Config;
use tessera_dicom::syntax::EXPLICIT_LITTLE;
use tessera_site::catalogue;

use super::Object;
use crate::http::testing::{Sample, Web};

const SERIES: &str = "/dicom-web/studies/1.2.3/series/1.2.3.1";
const SIDE: u16 = 500;
const FRAME_BYTES: usize = 2 * SIDE as usize * SIDE as usize;

fn config(compression: &str) -> Config {
    let mut config = tessera_archive::testing::config();
    config.compression = serde_json::from_value(serde_json::json!({"mode": compression})).expect("a mode");
    config
}

#[tokio::test]
async fn objects_and_frames_across_groups_are_whole_and_in_order() {
    let pixels = Vec::from_iter((0..5 * FRAME_BYTES).map(|at| (at / 7 % 251) as u8));
    let frames = Vec::from_iter(pixels.chunks(FRAME_BYTES));
    for compression in ["off", "on-arrival"] {
        let (web, mut stored) = (Web::with_config(config(compression)), Vec::new());
        for (instance, count) in [("1.1", 1), ("1.2", 5), ("1.3", 1)] {
            let mut out = Sample { instance, ..Sample::default() }.begin();
            Sample::shape(&mut out, SIDE, SIDE, &count.to_string());
            out.text(0x7FE0, 0x0010, "OW", &pixels[..count * FRAME_BYTES]);
            let data_set = out.into_bytes();
            web.store(EXPLICIT_LITTLE, &data_set).await;
            stored.push(data_set);
        }
        let files = web.get(SERIES, &[]).await.parts();
        assert!(files.len() == 3 && files.iter().zip(&stored).all(|(file, it)| file.1.ends_with(it)), "{compression}");
        for (list, indexes) in [("1", &[0][..]), ("3", &[2]), ("5,2,3", &[4, 1, 2])] {
            let parts = web.get(&format!("{SERIES}/instances/1.2/frames/{list}"), &[]).await.parts();
            assert!(parts.iter().map(|it| &it.1[..]).eq(indexes.iter().map(|it| frames[*it])), "{compression} {list}");
        }
    }
}

#[tokio::test]
async fn metadata_is_the_same_whether_it_was_prepared_read_or_cached() {
    let (web, mut expected) = (Web::new(), Vec::new());
    // Prepared, longer than a batch, too long for the cache, and prepared again.
    for (instance, text_bytes, is_prepared) in
        [("1.1", 2, true), ("1.2", 150_000, false), ("1.3", 300_000, false), ("1.4", 2, true)]
    {
        let name = b"\xcd\xf5^\xd0\xa1\xb6\xab";
        let mut out = Sample { instance, name, description: br#""BulkDataURI":""#, ..Sample::default() }.begin();
        Sample::shape(&mut out, 1, 2, "1");
        out.text(0x0028, 0x2000, "OB", &[1; 2000]).text(0x0040, 0xA160, "UT", &vec![b'x'; text_bytes]);
        out.text(0x7FE0, 0x0010, "OW", &[1, 2, 3, 4]);
        let data_set = out.into_bytes();
        web.store(EXPLICIT_LITTLE, &data_set).await;
        let record = catalogue::object(web.archive.catalogue().view(), instance).expect("a read").expect("a record");
        let object = Object::new(record).expect("an object");
        let url = object.url("http://node.test:8080/dicom-web");
        assert_eq!(web.archive.prepared_metadata(&object.record, &url).is_some(), is_prepared, "{instance}");
        expected.push(if expected.is_empty() { b'[' } else { b',' });
        metadata::write(&object.record, &object.syntax, Cursor::new(data_set), &url, &mut expected).expect("JSON");
    }
    expected.push(b']');
    for pass in ["first", "cached"] {
        assert!(web.get(&format!("{SERIES}/metadata"), &[]).await.body == expected, "{pass}");
    }
}
