//! What some processes have sent over their connections, as the system counts it (`ss`, of iproute2).
//!
//! A connection is known by its two ports. What one sends between the last look and its end is not seen, so it is looked often.
//! Data and what was sent again count, the headers of TCP and IP do not.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use anyhow::{Context, ensure};

/// Bytes that the listeners on these ports sent to others than one another, since the first look.
pub struct Sent {
    ports: BTreeSet<u16>,
    /// By connection, at the last look.
    known: BTreeMap<(u16, u16), u64>,
    so_far: u64,
}

impl Sent {
    pub fn by(ports: BTreeSet<u16>) -> anyhow::Result<Self> {
        let mut sent = Self { ports, known: BTreeMap::new(), so_far: 0 };
        sent.look()?;
        sent.so_far = 0;
        Ok(sent)
    }

    pub fn look(&mut self) -> anyhow::Result<()> {
        let ports: Vec<String> = self.ports.iter().map(|port| format!("sport = :{port}")).collect();
        let mut command = Command::new("ss");
        command.args(["-tinHO", "state", "connected"]).arg(format!("( {} )", ports.join(" or ")));
        let output = command.output().context("cannot run ss: install iproute2")?;
        ensure!(output.status.success(), "ss: {}", String::from_utf8_lossy(&output.stderr).trim());
        self.take(&String::from_utf8_lossy(&output.stdout));
        Ok(())
    }

    fn take(&mut self, text: &str) {
        let others = text.lines().filter_map(read).filter(|((_, to), _)| !self.ports.contains(to));
        let now: BTreeMap<(u16, u16), u64> = others.collect();
        for (connection, bytes) in &now {
            // Less than before: it is another one between the same ports.
            let before = self.known.get(connection).filter(|before| *before <= bytes);
            self.so_far += bytes - before.unwrap_or(&0);
        }
        self.known = now;
    }

    pub fn so_far(&self) -> u64 {
        self.so_far
    }

    pub fn connections(&self) -> usize {
        self.known.len()
    }
}

/// One line: the two ports, and the bytes that were sent. One that has sent nothing tells none.
fn read(line: &str) -> Option<((u16, u16), u64)> {
    let mut ports = line.split_whitespace().filter_map(|word| word.rsplit_once(':')?.1.parse().ok());
    let connection = (ports.next()?, ports.next()?);
    let sent = line.split_whitespace().find_map(|word| word.strip_prefix("bytes_sent:"));
    Some((connection, sent.map_or(Some(0), |bytes| bytes.parse().ok())?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(from: u16, to: u16, counted: &str) -> String {
        format!(
            "ESTAB 0 0 127.0.0.1:{from} 127.0.0.1:{to} cubic wscale:7,7 rto:204 rtt:0.1/0.05 {counted} segs_out:9\n"
        )
    }

    #[test]
    fn what_is_sent_between_looks_counts_once() {
        let mut sent = Sent { ports: BTreeSet::from([1, 2]), known: BTreeMap::new(), so_far: 0 };
        for (text, so_far, why) in [
            (line(1, 9, "bytes_sent:100 bytes_acked:90"), 100, "a new connection"),
            (line(1, 9, "bytes_sent:130 bytes_acked:130") + &line(2, 9, ""), 130, "what came on top; nothing was sent"),
            (line(1, 9, "bytes_sent:130") + &line(1, 2, "bytes_sent:7777"), 130, "between two of them"),
            (line(1, 9, "bytes_sent:20"), 150, "another connection between the same ports"),
        ] {
            sent.take(&text);
            assert_eq!(sent.so_far(), so_far, "{why}");
        }
        assert_eq!(sent.connections(), 1);
    }
}
