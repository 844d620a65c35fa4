//! Downloads that readers steer: headers, urgent objects, background pauses and compression.

use std::num::NonZeroU64;
use std::sync::Arc;

use tessera_federation::net::{BandwidthLimit, Compression, Downloads, Interrupted, TransferControl, fetch_controlled};
use tessera_federation::retrieve::{Failure, Summary};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::node::{HEADER_BYTES, PATIENCE as TIMEOUT, Sink, fetch_of};
use super::world::bytes_of;
use super::{MIB, Retrieval};

fn start(test: &Retrieval, control: &Arc<TransferControl>, sink: &Arc<Sink>) -> JoinHandle<Result<Summary, Failure>> {
    let (net, control) = (test.requester.net.clone(), control.clone());
    let fetch = fetch_of(&test.requester.me, &test.holder, &test.sizes, sink);
    tokio::spawn(async move {
        let result = fetch_controlled(&net, 1, control.clone(), || fetch.clone()).await;
        control.end();
        result
    })
}

/// At this rate 200 objects of 200 kB take 40 seconds, which no test here waits for.
fn slow_downloads() -> Arc<Downloads> {
    Downloads::new(NonZeroU64::new(1_000_000).map(BandwidthLimit::new), Compression::Never)
}

#[tokio::test(flavor = "multi_thread")]
async fn headers_and_a_requested_object_come_before_the_rest() {
    let sizes = [&[200_000; 200][..], &[3 * MIB, 100, 200_001]].concat();
    let test = Retrieval::start(&sizes).await;
    let control = TransferControl::new(slow_downloads(), false);
    let running = start(&test, &control, &test.sink);
    let places: Vec<u32> = (100..203).collect();
    let headers = timeout(TIMEOUT, control.headers(&places)).await.expect("in time").expect("it runs");
    for (place, header) in places.into_iter().zip(headers) {
        let object = bytes_of(sizes[place as usize], place as u8);
        assert_eq!(header.as_deref(), object.get(..HEADER_BYTES), "object {place}");
    }
    timeout(TIMEOUT, control.objects(&[202])).await.expect("in time").expect("it runs");
    let kept = test.kept();
    assert!(kept.len() < 100 && kept.values().any(|bytes| bytes.len() == 200_001), "{} objects", kept.len());

    test.host.revoke();
    assert!(matches!(running.await.expect("no panic"), Err(Failure::Refused(_))));
    assert_eq!(control.headers(&[150]).await, Err(Interrupted), "headers are dropped with the transfer");
    assert_eq!(control.objects(&[150]).await, Err(Interrupted));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forged_header_is_refused() {
    let test = Retrieval::start(&[200_000; 200]).await;
    let control = TransferControl::new(slow_downloads(), false);
    let forged = &test.host.study.manifest.objects[199];
    *test.host.forged.lock().expect("no panic") = Some(bytes_of(200_000, 199));
    let running = start(&test, &control, &test.sink);
    assert_eq!(timeout(TIMEOUT, control.headers(&[199])).await.expect("in time"), Err(Interrupted));
    let failure = running.await.expect("no panic").expect_err("it is refused");
    assert!(matches!(&failure, Failure::WrongGroup { sop_instance, .. } if *sop_instance == forged.sop_instance));
}

#[tokio::test(flavor = "multi_thread")]
async fn other_downloads_pause_while_a_reader_asks_for_images() {
    let test = Retrieval::start(&[200_000; 200]).await;
    for is_background in [true, false] {
        let (downloads, other_sink) = (slow_downloads(), Arc::new(Sink::default()));
        let reader = TransferControl::new(downloads.clone(), false);
        let reading = start(&test, &reader, &Arc::default());
        timeout(TIMEOUT, reader.objects(&[199])).await.expect("in time").expect("it runs");
        let other = start(&test, &TransferControl::new(downloads, is_background), &other_sink);
        for object in 100..104 {
            timeout(TIMEOUT, reader.objects(&[object])).await.expect("in time").expect("it runs");
        }
        // A busy machine may leave another reader's download a gap between two requests.
        assert!(*other_sink.written.borrow() <= if is_background { 0 } else { 4 });
        reading.abort();
        let mut written = other_sink.written.subscribe();
        timeout(TIMEOUT, written.wait_for(|groups| *groups > 0)).await.expect("in time").expect("it runs");
        other.abort();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn compression_changes_only_the_bytes_on_the_wire() {
    let test = Retrieval::start(&[3 * MIB + 5, 0, 100, 200_000]).await;
    for (compression, is_smaller) in [(Compression::Always, true), (Compression::Never, false)] {
        let (control, sink) = (TransferControl::new(Downloads::new(None, compression), false), Arc::default());
        let summary = start(&test, &control, &sink).await.expect("no panic").expect("allowed");
        assert_eq!(*sink.kept.lock().expect("no panic"), test.host.study.objects);
        assert_eq!(control.wire_bytes() < summary.received_bytes, is_smaller, "{compression:?}");
    }
}
