//! Counts DICOM objects and HTTP requests. Labels come from fixed lists, never from a request.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use tessera_base::exposition::Exposition;
use tessera_dicom::sink::{Incoming, LargeObject, StoreOutcome, StoreSink};

const OUTCOMES: [&str; 5] = ["stored", "quarantined", "rejected", "out_of_resources", "failed"];
/// Each service's name and path prefix. The last one takes all other paths.
const SERVICES: [(&str, &str); 6] = [
    ("dicomweb", "/dicom-web"),
    ("api", "/api/"),
    ("cds", crate::paths::CDS_ROOT),
    ("fhir", crate::paths::FHIR_ROOT),
    ("soap", crate::paths::SOAP_PATH),
    ("pages", ""),
];
const STATUS_CLASSES: [&str; 4] = ["2xx", "3xx", "4xx", "5xx"];
const BUCKETS_S: [f64; 8] = [0.01, 0.05, 0.1, 0.25, 1.0, 2.5, 10.0, 60.0];

#[derive(Default)]
pub struct Traffic {
    objects: [AtomicU64; OUTCOMES.len()],
    services: [Requests; SERVICES.len()],
}

#[derive(Default)]
struct Requests {
    by_status: [AtomicU64; STATUS_CLASSES.len()],
    /// Not cumulative. The last one has those beyond all bounds.
    by_duration: [AtomicU64; BUCKETS_S.len() + 1],
    total_us: AtomicU64,
}

impl Traffic {
    fn count_object(&self, outcome: &StoreOutcome) {
        let index = match outcome {
            StoreOutcome::Stored => 0,
            StoreOutcome::Quarantined | StoreOutcome::Variant | StoreOutcome::Damaged { .. } => 1,
            StoreOutcome::NotUnderstood { .. } | StoreOutcome::Mismatch { .. } | StoreOutcome::NotAuthorised { .. } => {
                2
            }
            StoreOutcome::OutOfResources { .. } => 3,
            StoreOutcome::Failed { .. } => 4,
        };
        self.objects[index].fetch_add(1, Relaxed);
    }

    pub(super) fn write(&self, out: &mut Exposition) {
        const DURATION: &str = "http_request_duration_seconds";
        let objects = OUTCOMES.into_iter().zip(self.objects.iter().map(|count| count.load(Relaxed)));
        out.by("outcome", "dicom_objects_total", "Objects received by C-STORE.", objects);
        let services = || SERVICES.into_iter().map(|(name, _)| ("service", name)).zip(&self.services);
        out.family("counter", "http_requests_total", "HTTP requests answered.");
        for (service, requests) in services() {
            for (class, count) in STATUS_CLASSES.into_iter().zip(&requests.by_status) {
                out.sample("http_requests_total", &[service, ("status", class)], count.load(Relaxed));
            }
        }
        out.family("histogram", DURATION, "Time until a response begins.");
        for (service, requests) in services() {
            let (bounds, mut count) = (BUCKETS_S.iter().map(f64::to_string).chain(["+Inf".to_owned()]), 0);
            for (bound, within) in bounds.zip(&requests.by_duration) {
                count += within.load(Relaxed);
                out.sample(&format!("{DURATION}_bucket"), &[service, ("le", &bound)], count);
            }
            out.sample(&format!("{DURATION}_sum"), &[service], requests.total_us.load(Relaxed) as f64 / 1e6);
            out.sample(&format!("{DURATION}_count"), &[service], count);
        }
    }
}

impl Requests {
    fn count(&self, status: u16, took: Duration) {
        self.by_status[usize::from((status / 100).clamp(2, 5) - 2)].fetch_add(1, Relaxed);
        self.by_duration[BUCKETS_S.partition_point(|bound| *bound < took.as_secs_f64())].fetch_add(1, Relaxed);
        self.total_us.fetch_add(u64::try_from(took.as_micros()).unwrap_or(0), Relaxed);
    }
}

pub async fn count_request(State(traffic): State<Arc<Traffic>>, request: Request, next: Next) -> Response {
    let service = SERVICES.iter().position(|(_, prefix)| request.uri().path().starts_with(prefix)).unwrap_or_default();
    let started = Instant::now();
    let response = next.run(request).await;
    traffic.services[service].count(response.status().as_u16(), started.elapsed());
    response
}

/// Counts what the inner sink, or one of its large objects, answers.
pub struct CountingSink<S>(pub S, pub Arc<Traffic>);

impl<S: StoreSink> StoreSink for CountingSink<S> {
    fn store(&self, incoming: Incoming, data_set: Bytes) -> BoxFuture<'_, StoreOutcome> {
        self.0.store(incoming, data_set).inspect(|outcome| self.1.count_object(outcome)).boxed()
    }

    fn begin_large(&self, incoming: Incoming) -> Result<Box<dyn LargeObject>, StoreOutcome> {
        let object = self.0.begin_large(incoming).inspect_err(|outcome| self.1.count_object(outcome))?;
        Ok(Box::new(CountingSink(object, self.1.clone())))
    }
}

impl LargeObject for CountingSink<Box<dyn LargeObject>> {
    fn write(&mut self, piece: Bytes) -> BoxFuture<'_, Result<(), StoreOutcome>> {
        async move { self.0.write(piece).await.inspect_err(|outcome| self.1.count_object(outcome)) }.boxed()
    }

    fn finish(self: Box<Self>) -> BoxFuture<'static, StoreOutcome> {
        let Self(object, traffic) = *self;
        object.finish().inspect(move |outcome| traffic.count_object(outcome)).boxed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buckets_are_cumulative_and_include_their_bound() {
        let (traffic, mut out) = (Traffic::default(), Exposition::default());
        for (status, ms) in [(200, 250), (206, 251), (503, 90_000)] {
            traffic.services[1].count(status, Duration::from_millis(ms));
        }
        traffic.write(&mut out);
        for line in [
            r#"requests_total{service="api",status="2xx"} 2"#,
            r#"requests_total{service="api",status="5xx"} 1"#,
            r#"bucket{service="api",le="0.1"} 0"#,
            r#"bucket{service="api",le="0.25"} 1"#,
            r#"bucket{service="api",le="60"} 2"#,
            r#"bucket{service="api",le="+Inf"} 3"#,
            r#"sum{service="api"} 90.501"#,
        ] {
            assert!(out.0.lines().any(|written| written.ends_with(line)), "{line}\n{}", out.0);
        }
    }
}
