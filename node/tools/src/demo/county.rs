//! Two townships on the county hospital's node. Each has a doctor and a simulated scanner, and the county reads for both.

use std::collections::BTreeMap;
use std::io::Write;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tessera_api as api;
use tessera_api::consultation::HostingEntry;
use tessera_api::reception::{Booking, BookingState, Bookings, SitePhone};
use tessera_api::users::NewUser;
use tessera_base::home::Home;
use tessera_base::password::random_password;

use super::account::{Account, Session};
use super::agreements::contract_among;
use super::federation::Federation;
use super::functions::book_slot;
use super::new_reports::{self, SAMPLES, Sample};
use super::recognition::ORDER;
use super::scans::booked_slices;
use super::story::{A, B};

/// Long enough to try a correction.
const SCAN_DELAY: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The patient whose CT the tour of a consultation reports.
pub const TOUR_PATIENT: &str = "测试患者东";
/// A patient of each township, so that the readers have work.
const WAITING: [(&str, &str); 2] = [(TOUR_PATIENT, "routine"), ("测试患者西", "urgent")];

pub struct Township {
    pub site: &'static str,
    pub name: &'static str,
    /// Also its AE title.
    issuer: &'static str,
    doctor: &'static str,
    scanner: &'static str,
    phone: &'static str,
}

pub const TOWNSHIPS: [Township; 2] = [
    Township {
        site: "east-town",
        name: "测试东乡卫生院",
        issuer: "EAST",
        doctor: "east.doctor",
        scanner: "east.ct",
        phone: "0000-0000001",
    },
    Township {
        site: "west-town",
        name: "测试西乡卫生院",
        issuer: "WEST",
        doctor: "west.doctor",
        scanner: "west.ct",
        phone: "0000-0000002",
    },
];

/// Call it before the node writes its ticket.
pub fn add_sites(federation: &Federation) -> anyhow::Result<()> {
    let mut config = std::fs::File::options().append(true).open(Home::new(&federation.members[A].dir).config())?;
    for Township { site, name, issuer, .. } in TOWNSHIPS {
        writeln!(config, "\n[[site]]\nid = '{site}'\nlegal_name = '{name}'")?;
        writeln!(config, "issuer = '{issuer}'\nae_title = '{issuer}'")?;
    }
    Ok(())
}

/// The sessions of a township's doctor and of its scanner.
struct Clinic {
    township: &'static Township,
    doctor: Session,
    scanner: Session,
}

impl Clinic {
    /// Registers a chest CT, whose images arrive at once. `booking` has the patient and the history.
    async fn examine(&self, mut booking: Value) -> anyhow::Result<Booking> {
        booking["item"] = "CT-CHEST".into();
        booking["clinician"] = self.township.doctor.into();
        let booking = self.doctor.post("/bookings", &booking).await?;
        self.scan(&booking).await?;
        Ok(booking)
    }

    async fn scan(&self, booking: &Booking) -> anyhow::Result<()> {
        for file in booked_slices(booking, self.township.issuer, self.township.name)? {
            self.scanner.store(file).await?;
        }
        Ok(())
    }

    /// Sends generated images for each chest CT that the visitor registers.
    async fn run_scanner(&self) -> anyhow::Result<()> {
        let mut waiting = BTreeMap::<String, Instant>::new();
        loop {
            let Bookings { mut items, .. } = self.scanner.get::<Bookings>("/bookings").await?;
            items.retain(|it| it.state == BookingState::Scheduled && it.procedure == ORDER);
            for booking in items {
                if waiting.entry(booking.accession.clone()).or_insert_with(Instant::now).elapsed() >= SCAN_DELAY {
                    waiting.remove(&booking.accession);
                    self.scan(&booking).await?;
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Leaves the doctor new reports, which `reader` signs, and an appointment at the county hospital.
    async fn leave_reports(&self, federation: &Federation, reader: &Session) -> anyhow::Result<()> {
        let mut bookings = Vec::new();
        for Sample { name, sex, birth_date, history, .. } in SAMPLES {
            let booking = json!({"name": name, "sex": sex, "birth_date": birth_date, "history": history});
            bookings.push(self.examine(booking).await?);
        }
        for (booking, sample) in bookings.iter().zip(&SAMPLES) {
            new_reports::read(reader, &self.doctor, booking, sample).await?;
        }
        book_slot(federation, &self.doctor, &bookings[0].form.patient).await
    }
}

/// Puts hosting in force, leaves work for the doctors and starts the scanners. `reader` may sign for the county.
/// Returns each site with its doctor.
pub async fn prepare(federation: &Federation, reader: &Session) -> anyhow::Result<Vec<(&'static str, Account)>> {
    let county = federation.members[A].name;
    // The city hospital takes the townships' difficult cases.
    contract_among(federation, [B, A], &[county, TOWNSHIPS[0].site, TOWNSHIPS[1].site], "consultation").await?;
    let mut doctors = Vec::new();
    let mut clinics = Vec::new();
    for (township, (patient, urgency)) in TOWNSHIPS.iter().zip(WAITING) {
        let doctor = account(federation, township.site, [township.doctor, "physician", "示例乡镇医师"]).await?;
        let scanner = account(federation, township.site, [township.scanner, "technologist", "模拟设备"]).await?;
        host(federation, township).await?;
        let clinic =
            Clinic { township, doctor: doctor.sign_in(federation).await?, scanner: scanner.sign_in(federation).await? };
        let booking = json!({
            "name": patient, "sex": "F", "birth_date": "19600301", "urgency": urgency, "history": "咳嗽一周，伴胸闷。",
        });
        clinic.examine(booking).await?;
        doctors.push((township.site, doctor));
        clinics.push(clinic);
    }
    clinics[0].leave_reports(federation, reader).await?;
    for clinic in clinics {
        tokio::spawn(async move {
            if let Err(error) = clinic.run_scanner().await {
                tracing::warn!("the simulated scanner of {} has stopped: {error:#}", clinic.township.site);
            }
        });
    }
    Ok(doctors)
}

/// Has the county hospital read the township's studies.
async fn host(federation: &Federation, township: &Township) -> anyhow::Result<()> {
    let site = Some(township.site.to_owned());
    let entry = HostingEntry {
        provider: federation.members[A].name.into(),
        mode: "whole".into(),
        modalities: Vec::new(),
        responsible: township.doctor.into(),
    };
    federation.call(A, api::consultation::set_hosting(site.clone(), vec![entry]).by("demo")).await?;
    let phone = SitePhone { phone: township.phone.into() };
    federation.call(A, api::reception::set_site_phone(site, phone).by("demo")).await.map(drop)
}

async fn account(
    federation: &Federation,
    site: &str,
    [name, role, full_name]: [&'static str; 3],
) -> anyhow::Result<Account> {
    let password = random_password();
    let user = NewUser {
        name: name.into(),
        display_name: full_name.into(),
        site: Some(site.into()),
        roles: vec![role.into()],
        title: (role == "physician").then(|| "attending".into()),
        password: password.clone(),
    };
    federation.call(A, api::users::add_user(user)).await?;
    Ok(Account { node: A, name, role, password })
}
