//! The directory of sites, and the areas that follow from it. It omits the core's hospital.

use crate::rehearsal::driver::Host;
use crate::rehearsal::options::Options;
use crate::rehearsal::truth::Site;

const CITY: &str = "测试市";

#[derive(Clone)]
pub struct Member {
    pub id: String,
    pub host: Host,
    /// Its name, institution code, grade and telephone number, if it is listed.
    pub details: Option<[String; 4]>,
    county: Option<&'static str>,
    alliances: &'static [&'static str],
}

/// In the order of their IDs.
pub fn members(options: &Options) -> Vec<Member> {
    let listed = Site::all(options).into_iter().enumerate().map(|(number, site)| {
        let (county, alliances): (_, &[&str]) = match site {
            Site::City => (None, &["影像联盟"]),
            Site::Township(0) => (Some("甲县"), &["影像联盟", "甲县医共体"]),
            Site::County | Site::Township(_) => (Some("甲县"), &["甲县医共体"]),
            Site::East | Site::EastTownship(_) => (Some("丙县"), &["丙县医共体"]),
            Site::Village | Site::Newcomer => (Some("乙县"), &[]),
        };
        let details =
            [format!("测试第{number}医院"), format!("H{number:05}"), "二级甲等".into(), format!("139{number:08}")];
        Member { id: site.to_string(), host: Host::of(site), details: Some(details), county, alliances }
    });
    let core = Member { id: Host::Core.to_string(), host: Host::Core, details: None, county: None, alliances: &[] };
    let mut all = Vec::from_iter(listed.chain([core]));
    all.sort_by(|one, other| one.id.cmp(&other.id));
    all
}

pub fn sheet(options: &Options) -> String {
    let rows = members(options).into_iter().filter_map(|it| {
        let (county, alliances) = (it.county.unwrap_or("市直"), it.alliances.join("、"));
        Some(format!("{},{},{CITY},{county},{alliances}\n", it.id, it.details?.join(",")))
    });
    format!("站点ID,机构名称,医疗机构代码,医院等级,联系电话,地市,区县,所属联盟\n{}", String::from_iter(rows))
}

impl Member {
    pub fn is_first_site(&self) -> bool {
        self.id == self.host.to_string()
    }

    pub fn own_area(&self) -> String {
        format!("site:{}", self.id)
    }

    /// From `all` down to its own.
    fn path(&self) -> Vec<String> {
        let city = if self.details.is_some() { format!("city:{CITY}") } else { "unlisted".into() };
        let county = self.county.map(|county| format!("county:{CITY}/{county}"));
        ["all".into(), city].into_iter().chain(county).chain([self.own_area()]).collect()
    }

    pub fn areas(&self) -> Vec<String> {
        self.path().into_iter().chain(self.alliances.iter().map(|name| format!("alliance:{name}"))).collect()
    }

    /// Under which part one of its areas lists it.
    pub fn part_of(&self, area: &str) -> Option<String> {
        match area.starts_with("alliance:") {
            true => Some(self.own_area()),
            false => self.path().into_iter().skip_while(|it| it != area).nth(1),
        }
    }
}
