//! HL7 v2 segments, and one MLLP connection to a node.

use std::io::{self, BufRead, Write};
use std::sync::atomic::{AtomicUsize, Ordering};

use super::{Connection, connect, read_bytes};
use crate::rehearsal::calendar;
use crate::rehearsal::truth::{Doctor, Exam, Person, Site};

pub fn segment(name: &str, fields: &[(usize, &str)]) -> String {
    let mut all = vec![""; fields.iter().map(|field| field.0).max().unwrap_or(0) + 1];
    fields.iter().for_each(|&(number, value)| all[number] = value);
    format!("{name}{}\r", all.join("|"))
}

/// A message about a person, with the segments that follow PID.
pub fn message(kind: &str, site: Site, person: Person, segments: &str) -> String {
    static SENT: AtomicUsize = AtomicUsize::new(0);
    let (facility, now, id) = (site.issuer(), calendar::now(), SENT.fetch_add(1, Ordering::Relaxed));
    let (number, resident) = (person.patient_id(site), person.resident_id().unwrap_or_default());
    let pid = segment(
        "PID",
        &[(3, &number), (5, &person.name()), (7, &person.birth_date()), (8, person.sex()), (19, &resident)],
    );
    format!("MSH|^~\\&|HIS|{facility}|TESSERA||{now}||{kind}|M{id}|P|2.5.1||||||UNICODE UTF-8\r{pid}{segments}")
}

pub fn request(exam: &Exam, status: &str) -> String {
    let (number, item) = (exam.accession(), format!("{}^{}", exam.item.code, exam.item.name));
    segment(
        "OBR",
        &[(2, &number), (4, &item), (7, &exam.date()), (18, &number), (24, exam.item.modality()), (25, status)],
    )
}

pub fn order(control: &str, exam: &Exam, doctor: Doctor) -> String {
    let common = segment("ORC", &[(1, control), (2, &exam.accession()), (12, &doctor.to_string())]);
    common + &request(exam, "") + &segment("ZDS", &[(1, &exam.uid())])
}

pub struct Feed {
    port: u16,
    connection: Option<Connection>,
}

impl Feed {
    pub fn new(port: u16) -> Feed {
        Feed { port, connection: None }
    }

    /// Fails unless the message is accepted.
    pub fn send(&mut self, message: &str) -> io::Result<()> {
        let mut connection = self.connection.take().map_or_else(|| connect(self.port), Ok)?;
        connection.get_mut().write_all(format!("\x0b{message}\x1c\r").as_bytes())?;
        let mut answer = Vec::new();
        connection.read_until(0x1c, &mut answer)?;
        read_bytes(&mut connection, 1)?;
        self.connection = Some(connection);
        let answer = String::from_utf8_lossy(&answer).replace('\r', " ");
        if answer.contains("MSA|AA|") { Ok(()) } else { Err(io::Error::other(answer)) }
    }
}
