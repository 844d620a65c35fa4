//! Who gets a lane of the timeline: the core one each, and those that follow as few as tell what happened to them.
//!
//! A page with hundreds of lanes shows nothing. So hospitals to which the very same happened share a lane; where that
//! leaves too many, those share one whose worst trouble was of one sort, and the lane says how many it hit at a time.

use std::collections::BTreeMap;

use crate::network::Host;
use crate::plan::Size;
use crate::timeline::{Period, Recording, Trouble};

/// Lanes for those that follow.
const LANES_MAX: usize = 12;

/// Troubles that look alike, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Sort {
    Power,
    Disk,
    Clock,
    Process,
    Line,
    Word,
}

impl Sort {
    pub const ALL: [Self; 6] = [Self::Power, Self::Disk, Self::Clock, Self::Process, Self::Line, Self::Word];

    pub const fn of(trouble: Trouble) -> Self {
        match trouble {
            Trouble::Down => Self::Power,
            Trouble::Stopped => Self::Process,
            Trouble::CutOff | Trouble::NotHeard | Trouble::OnlyDials | Trouble::LineCut => Self::Line,
            Trouble::Suspended | Trouble::BadLines => Self::Line,
            Trouble::DiskFails | Trouble::DiskFull | Trouble::DiskSlow => Self::Disk,
            Trouble::ClockWrong | Trouble::ClockDrifts => Self::Clock,
            Trouble::Lies | Trouble::Floods | Trouble::Errs => Self::Word,
        }
    }

    /// Its class in the style sheet.
    pub const fn class(self) -> &'static str {
        match self {
            Self::Power => "power",
            Self::Disk => "disk",
            Self::Clock => "clock",
            Self::Process => "process",
            Self::Line => "line",
            Self::Word => "word",
        }
    }

    /// For the legend, and for the lanes of many.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Power => "power loss",
            Self::Disk => "disk full, slow or failing",
            Self::Clock => "clock wrong",
            Self::Process => "stopped",
            Self::Line => "cut off",
            Self::Word => "Byzantine or faulty",
        }
    }

    const fn those_hit(self) -> &'static str {
        match self {
            Self::Power => "lost power",
            Self::Disk => "had disk faults",
            Self::Clock => "had a wrong clock",
            Self::Process => "were stopped",
            Self::Line => "were cut off",
            Self::Word => "lied",
        }
    }
}

/// What was wrong with a host, in the order of kinds.
type Fate = Vec<(Trouble, Vec<Period>)>;

/// Hosts that are drawn together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lane {
    pub name: String,
    pub hosts: Vec<Host>,
    /// What happened to each of them; none when it differed.
    pub fate: Option<Fate>,
}

pub fn lanes(size: Size, recording: &Recording) -> Vec<Lane> {
    let mut fates: BTreeMap<Host, Fate> = size.hosts().map(|host| (host, Vec::new())).collect();
    for ((trouble, host), periods) in &recording.troubles {
        if let Some(fate) = host.and_then(|host| fates.get_mut(&host)) {
            fate.push((*trouble, periods.clone()));
        }
    }
    let alone = |(host, fate)| Lane { name: host_name(size, host), hosts: vec![host], fate: Some(fate) };
    let members = fates.split_off(&Host(size.core + 1));
    let mut lanes: Vec<Lane> = fates.into_iter().map(alone).collect();
    if members.len() <= LANES_MAX {
        lanes.extend(members.into_iter().map(alone));
        return lanes;
    }
    let same = shared(&members, |fate| fate.clone());
    if same.len() <= LANES_MAX {
        let lane = |(fate, hosts): (Fate, Vec<Host>)| Lane { name: names(&hosts), hosts, fate: Some(fate) };
        lanes.extend(same.into_iter().map(lane));
    } else {
        let mut groups = shared(&members, |fate| fate.iter().map(|(trouble, _)| Sort::of(*trouble)).min());
        groups.sort_by_key(|(worst, _)| (worst.is_none(), *worst));
        lanes.extend(groups.into_iter().map(|(worst, hosts)| match &hosts[..] {
            [one] => alone((*one, members[one].clone())),
            _ => Lane {
                name: format!("{} that {}", hosts.len(), worst.map_or("had no faults", Sort::those_hit)),
                fate: worst.is_none().then(Vec::new),
                hosts,
            },
        }));
    }
    lanes
}

/// Hosts by what they have in common, in the order of the first of each.
fn shared<K: PartialEq>(fates: &BTreeMap<Host, Fate>, common: impl Fn(&Fate) -> K) -> Vec<(K, Vec<Host>)> {
    let mut groups: Vec<(K, Vec<Host>)> = Vec::new();
    for (host, fate) in fates {
        let key = common(fate);
        match groups.iter_mut().find(|(other, _)| *other == key) {
            Some((_, hosts)) => hosts.push(*host),
            None => groups.push((key, vec![*host])),
        }
    }
    groups
}

fn host_name(size: Size, host: Host) -> String {
    if size.is_core(host) { format!("{host}, core") } else { host.to_string() }
}

/// `host 5`, `hosts 5 to 9`, `hosts 5, 7, 12`, or how many they are.
fn names(hosts: &[Host]) -> String {
    match hosts {
        [one] => one.to_string(),
        [first, .., last] if usize::from(last.0 - first.0) + 1 == hosts.len() => {
            format!("hosts {} to {}", first.0, last.0)
        }
        [_, _] | [_, _, _] => {
            let numbers: Vec<String> = hosts.iter().map(|host| host.0.to_string()).collect();
            format!("hosts {}", numbers.join(", "))
        }
        _ => format!("{} hospitals", hosts.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CORE: u16 = 4;

    fn named(members: u16, troubles: &[(Trouble, u16, u64)]) -> Vec<(String, usize)> {
        let mut recording = Recording::default();
        for (trouble, host, from_ms) in troubles {
            let period = Period { from_ms: *from_ms, to_ms: None };
            recording.troubles.entry((*trouble, Some(Host(*host)))).or_default().push(period);
        }
        let lanes = lanes(Size { core: CORE, members }, &recording);
        lanes.into_iter().skip(usize::from(CORE)).map(|lane| (lane.name, lane.hosts.len())).collect()
    }

    #[test]
    fn few_have_lanes_of_their_own() {
        assert_eq!(named(2, &[]), [("host 5".into(), 1), ("host 6".into(), 1)]);
        assert_eq!(lanes(Size { core: CORE, members: 0 }, &Recording::default())[0].name, "host 1, core");
    }

    #[test]
    fn those_to_whom_the_same_happened_share_one() {
        let cut = [5, 6, 7].map(|host| (Trouble::CutOff, host, 9));
        let expected = [("hosts 5 to 7".to_owned(), 3), ("hosts 8 to 34".to_owned(), 27)];
        assert_eq!(named(30, &cut), expected);
        assert_eq!(named(30, &[(Trouble::Down, 9, 1)])[0], ("29 hospitals".to_owned(), 29));
        assert_eq!(named(30, &[5, 7, 9].map(|host| (Trouble::Down, host, 1)))[0], ("hosts 5, 7, 9".to_owned(), 3));
    }

    #[test]
    fn where_each_has_its_own_story_the_worst_of_it_decides() {
        let mut troubles: Vec<_> = (5..25).map(|host| (Trouble::CutOff, host, u64::from(host))).collect();
        troubles.extend([(Trouble::Down, 6, 1), (Trouble::DiskFull, 7, 2)]);
        let expected = [("host 6", 1), ("host 7", 1), ("18 that were cut off", 18), ("10 that had no faults", 10)];
        assert_eq!(named(30, &troubles), expected.map(|(name, count)| (name.to_owned(), count)));
    }
}
