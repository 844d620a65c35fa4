//! Times the first listing of a DICOMweb archive, and samples the node's memory: `make bench-cloud`.
//!
//! The archive is generated in this process, because Orthanc would set the pace. It has 400 studies a day of three
//! series each, and answers in pages of 100. Like Orthanc, it matches UID lists and describes a series by an image.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::time::{Duration, Instant};

use tessera_tests::{A, ALLIANCE, Node, Scratch, let_pass};

const STUDIES: usize = 300_000;
const STUDIES_A_DAY: usize = 400;
const HOSPITALS: usize = 20;
const PAGE: usize = 100;

/// The dates and the patient IDs both ascend.
struct Study {
    number: usize,
    date: String,
    patient: String,
}

fn object(attributes: &[(&str, &str, &str)]) -> String {
    let elements = attributes.iter().map(|(tag, vr, value)| match *vr {
        "IS" => format!(r#""{tag}":{{"vr":"IS","Value":[{value}]}}"#),
        "PN" => format!(r#""{tag}":{{"vr":"PN","Value":[{{"Alphabetic":"{value}"}}]}}"#),
        _ => format!(r#""{tag}":{{"vr":"{vr}","Value":["{value}"]}}"#),
    });
    format!("{{{}}}", Vec::from_iter(elements).join(","))
}

impl Study {
    fn new(number: usize) -> Self {
        let day = number / STUDIES_A_DAY;
        let date = format!("{}{:02}{:02}", 2001 + day / 336, 1 + day / 28 % 12, 1 + day % 28);
        Self { number, date, patient: (10_000_000 + number).to_string() }
    }

    fn json(&self) -> String {
        let (uid, institution) = (format!("2.25.1.{}", self.number), format!("测试医院{}", self.number % HOSPITALS));
        object(&[
            ("00080020", "DA", self.date.as_str()),
            ("00080030", "TM", "101500"),
            ("00080061", "CS", "CT"),
            ("00080080", "LO", institution.as_str()),
            ("00081030", "LO", "胸部CT平扫"),
            ("00100010", "PN", "CESHI^HUANZHE"),
            ("00100020", "LO", self.patient.as_str()),
            ("0020000D", "UI", uid.as_str()),
            ("00201206", "IS", "3"),
            ("00201208", "IS", "300"),
        ])
    }
}

fn series(study: &str) -> [String; 3] {
    [1, 2, 3].map(|number| {
        let uid = format!("{study}.{number}");
        object(&[
            ("00080060", "CS", "CT"),
            ("0020000D", "UI", study),
            ("0020000E", "UI", uid.as_str()),
            ("00200013", "IS", "1"),
            ("00201209", "IS", "100"),
        ])
    })
}

fn matches(all: &[Study], target: &str) -> Vec<String> {
    let (path, query) = target.split_once('?').expect("a query");
    let value = |key: &str| query.split('&').find_map(|it| it.strip_prefix(key)?.strip_prefix('=')).unwrap_or("");
    let (offset, uids, patient) = (value("offset").parse::<usize>().unwrap_or(0), value("0020000D"), value("00100020"));
    if path.ends_with("/series") {
        return path.split('/').nth(2).unwrap_or(uids).split(',').flat_map(series).skip(offset).take(PAGE).collect();
    }
    if !uids.is_empty() {
        return Vec::from_iter(
            uids.strip_prefix("2.25.1.").and_then(|it| all.get(it.parse::<usize>().ok()?)).map(Study::json),
        );
    }
    if let Some(part) = patient.strip_prefix('*').map(|it| it.trim_end_matches('*')) {
        let searched = if part.parse::<u8>().is_ok() { all } else { &all[..0] };
        return searched
            .iter()
            .filter(|it| it.patient.contains(part))
            .skip(offset)
            .take(PAGE)
            .map(Study::json)
            .collect();
    }
    let (first, last) = value("00080020").split_once('-').unwrap_or(("", "~"));
    let highest = if patient.is_empty() { "~".to_owned() } else { patient.replace('*', "~") };
    let from =
        all.partition_point(|it| it.date.as_str() < first || it.patient.as_str() < patient.trim_end_matches('*'));
    let end = all.partition_point(|it| it.date.as_str() <= last && it.patient <= highest);
    all[from.min(end)..end].iter().skip(offset).take(PAGE).map(Study::json).collect()
}

fn serve(all: &[Study], mut stream: &TcpStream) -> std::io::Result<()> {
    stream.set_nodelay(true)?;
    for line in BufReader::new(stream).lines() {
        if let Some(target) = line?.strip_prefix("GET ").and_then(|it| it.split(' ').next()) {
            let body = format!("[{}]", matches(all, target).join(","));
            stream.write_all(format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len()).as_bytes())?;
        }
    }
    Ok(())
}

fn start_node(scratch: &Scratch, url: &str) -> Node {
    let mut node = Node::init(scratch, ALLIANCE[A]);
    let (file, mut table) = (node.directory.join("tessera.toml"), "institution,site\n".to_owned());
    let mut config = std::fs::read_to_string(&file).expect("the configuration");
    for it in 0..HOSPITALS {
        config += &format!("\n[[site]]\nid = 'site-{it}'\nlegal_name = '测试医院{it}'\nissuer = 'SITE{it}'\n");
        table += &format!("测试医院{it},site-{it}\n");
    }
    std::fs::write(file, format!("{config}\n[[cloud]]\nname = 'CLOUD'\nurl = '{url}'\n")).expect("written");
    node.start();
    node.run(&["cloud", "table", "CLOUD", &scratch.file("table.csv", table).display().to_string(), "--apply"])
        .success();
    node
}

fn memory_mib(node: &mut Node) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", node.process().id())).expect("a running node");
    let kib = status.lines().find_map(|it| it.strip_prefix("RssAnon:")?.split_whitespace().next()?.parse::<u64>().ok());
    kib.expect("its memory") / 1024
}

fn main() {
    let count = std::env::args().nth(1).map_or(STUDIES, |it| it.parse().expect("a number of studies"));
    let all: &'static [Study] = Vec::from_iter((0..count).map(Study::new)).leak();
    let (scratch, listener) = (Scratch::new(), TcpListener::bind("127.0.0.1:0").expect("a port"));
    let mut node = start_node(&scratch, &format!("http://{}", listener.local_addr().expect("an address")));
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            std::thread::spawn(move || serve(all, &stream));
        }
    });
    println!(
        "{count} studies of {HOSPITALS} hospitals on loopback (target: 500 a second, in memory that does not grow)"
    );
    let (began, mut tenths, mut peak) = (Instant::now(), 0, 0);
    node.run(&["harvest", "start", "CLOUD", "--rate", "10000"]).success();
    let harvest = loop {
        let_pass(Duration::from_secs(1));
        let harvest = node.ask(&["harvest", "status"])[0].clone();
        let listed = harvest["declared"].as_u64().expect("a count") as usize;
        peak = memory_mib(&mut node).max(peak);
        if listed * 10 / count > tenths {
            println!(
                "{listed:>9} studies after {:>5} s, at most {peak} MiB since the last line",
                began.elapsed().as_secs()
            );
            (tenths, peak) = (listed * 10 / count, 0);
        }
        if harvest["state"] != "listing" {
            break harvest;
        }
    };
    assert!(
        harvest["state"] == "following" && harvest["declared"] == count && harvest["gap_count"] == 0,
        "{harvest:#}"
    );
    let rate = count as f64 / began.elapsed().as_secs_f64();
    println!(
        "with the search for undated studies: {rate:.0} studies a second, and {} MiB at the end",
        memory_mib(&mut node)
    );
}
