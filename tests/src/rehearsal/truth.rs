//! What has really happened, and what the manual says follows from it. Nothing here depends on a node's answer.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::iter::repeat_n;

use super::calendar;
use super::options::Options;

/// A harvest retrieves and checks the studies of this many days (docs/integrate/pacs.md).
pub const RECENT_DAYS: usize = 90;
pub const EXEMPT_REASONS: [&str; 2] = ["98", "99"];
/// How the findings and the impression of every report begin.
pub const REPORT_SECTIONS: [&str; 2] = ["演练所见", "演练结论"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Site {
    County,
    City,
    Township(usize),
    /// On the county's node. Its HIS sends no orders, and its doctor checks none.
    Village,
    /// The second county's hospital, whose node has a light replica.
    East,
    EastTownship(usize),
    /// A hospital that works alone, and joins after the first day.
    Newcomer,
}

impl Site {
    /// The township that gets its own node.
    pub const MOVER: Site = Site::Township(0);

    /// The hospitals that read their townships' studies.
    pub const PROVIDERS: [Site; 2] = [Site::County, Site::East];

    /// Those of the first day.
    pub fn all(options: &Options) -> Vec<Site> {
        let mut sites = vec![Site::County, Site::City, Site::Village];
        sites.extend((0..options.townships).map(Site::Township));
        sites.push(Site::East);
        sites.extend((0..options.east_townships).map(Site::EastTownship));
        sites
    }

    /// Those of both counties.
    pub fn townships(options: &Options) -> Vec<Site> {
        Site::all(options).into_iter().filter(|site| site.provider().is_some()).collect()
    }

    /// The hospital that reads this township's studies.
    pub fn provider(self) -> Option<Site> {
        match self {
            Site::Township(_) => Some(Site::County),
            Site::EastTownship(_) => Some(Site::East),
            Site::County | Site::City | Site::Village | Site::East | Site::Newcomer => None,
        }
    }

    /// In this site's county.
    pub fn first_township(self) -> Site {
        match self {
            Site::East | Site::EastTownship(_) => Site::EastTownship(0),
            _ => Site::Township(0),
        }
    }

    /// Also its AE title and its HL7 facility.
    pub fn issuer(self) -> String {
        self.to_string().to_uppercase()
    }
}

impl fmt::Display for Site {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Site::County => write!(f, "county"),
            Site::City => write!(f, "city"),
            Site::Township(number) => write!(f, "town{number}"),
            Site::Village => write!(f, "village"),
            Site::East => write!(f, "east"),
            Site::EastTownship(number) => write!(f, "east{number}"),
            Site::Newcomer => write!(f, "newcomer"),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Doctor {
    pub site: Site,
    pub number: usize,
}

impl Doctor {
    pub fn first(site: Site) -> Doctor {
        Doctor { site, number: 0 }
    }

    /// Reads histories for the comparisons. Its looks have no reason, so it must not be a doctor who treats patients.
    pub fn comparing(site: Site) -> Doctor {
        Doctor { site, number: 1_000 }
    }

    /// Looks at strangers, as a planted fault.
    pub fn snooping(site: Site) -> Doctor {
        Doctor { site, number: 1_001 }
    }
}

impl fmt::Display for Doctor {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "{}.doctor{}", self.site, self.number)
    }
}

/// A row of the starter catalogue. None of these covers another.
#[derive(Debug, PartialEq)]
pub struct Item {
    pub code: &'static str,
    pub name: &'static str,
    pub validity_days: usize,
    pub price_yuan: u64,
}

pub const CHEST_CT: &Item = &Item { code: "CT-CHEST", name: "胸部CT平扫", validity_days: 30, price_yuan: 200 };
pub const HEAD_CT: &Item = &Item { code: "CT-HEAD", name: "头颅CT平扫", validity_days: 30, price_yuan: 180 };
pub const ITEMS: [&Item; 4] = [
    CHEST_CT,
    HEAD_CT,
    &Item { code: "DX-CHEST", name: "胸部正位DR", validity_days: 30, price_yuan: 60 },
    &Item { code: "CT-LSPINE", name: "腰椎CT平扫", validity_days: 90, price_yuan: 200 },
];

impl Item {
    pub fn modality(&self) -> &'static str {
        &self.code[..2]
    }

    pub fn body_part(&self) -> &'static str {
        &self.code[3..]
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Person {
    pub number: usize,
    /// Has the name, sex and birth date of the other person with this number, and brings no document.
    pub is_namesake: bool,
}

impl Person {
    const BIRTH_DAYS: usize = 12_000;

    pub fn name(self) -> String {
        let digits = ['零', '一', '二', '三', '四', '五', '六', '七', '八', '九'];
        let number = format!("{:05}", self.number);
        format!("测试{}", String::from_iter(number.bytes().map(|digit| digits[usize::from(digit - b'0')])))
    }

    pub fn sex(self) -> &'static str {
        ["F", "M"][self.number % 2]
    }

    pub fn birth_date(self) -> String {
        calendar::date(self.number % Person::BIRTH_DAYS)
    }

    /// In the district 000000, which does not exist.
    pub fn resident_id(self) -> Option<String> {
        let sequence = 2 + self.number / Person::BIRTH_DAYS * 10 + self.number % 2;
        let digits = format!("000000{}{sequence:03}", self.birth_date());
        let sum = digits.bytes().fold(0, |sum, digit| (sum + usize::from(digit - b'0')) * 2 % 11);
        (!self.is_namesake).then(|| format!("{digits}{}", char::from(b"10X98765432"[sum])))
    }

    /// Sites count from different starts, so one ID means different people at different sites.
    pub fn patient_id(self, site: Site) -> String {
        let start = match site {
            Site::County => 0,
            Site::City => 1,
            Site::Village | Site::East | Site::Newcomer => 2,
            Site::Township(number) | Site::EastTownship(number) => 3 + number,
        };
        format!("{}{}", if self.is_namesake { 'N' } else { 'P' }, 7_000_000 + start + self.number)
    }

    /// What a doctor at this site enters to find the person.
    pub fn identifier(self, site: Site) -> String {
        self.resident_id().unwrap_or_else(|| self.patient_id(site))
    }
}

/// An examination as it is ordered, whether or not it takes place.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Exam {
    pub number: usize,
    pub person: Person,
    pub site: Site,
    pub item: &'static Item,
    /// When it reaches a node, in days after the first, and its age then.
    pub day: usize,
    pub age_days: usize,
    /// A CT has 10 mm slices, which the national rules fail.
    pub is_thick: bool,
}

impl Exam {
    /// UIDs sort neither by date nor by arrival.
    pub fn uid(&self) -> String {
        format!("2.25.{}.{}", 1000 + self.number * 7919 % 9000, self.number)
    }

    pub fn accession(&self) -> String {
        format!("A{:07}", self.number)
    }

    pub fn date(&self) -> String {
        calendar::days_before(self.day, self.age_days)
    }

    pub fn patient_id(&self) -> String {
        self.person.patient_id(self.site)
    }

    /// The findings and the impression of its report, which no other examination has.
    pub fn report(&self) -> [String; 2] {
        REPORT_SECTIONS.map(|section| format!("{section}：第{}号。", self.number))
    }

    /// The technical result (docs/clinical/quality.md). A generated CT states no slice position, which draws a warning.
    pub fn quality(&self) -> &'static str {
        match (self.item.modality(), self.is_thick) {
            ("CT", true) => "fail",
            ("CT", false) => "warning",
            _ => "pass",
        }
    }

    /// Its images stay in the PACS until somebody wants them, so it may or may not have been checked.
    pub fn is_archived(&self) -> bool {
        self.site == Site::City && self.age_days > RECENT_DAYS
    }

    pub fn is_hosted(&self) -> bool {
        self.site.provider().is_some() && self.age_days <= 7
    }

    pub fn age_on(&self, day: usize) -> usize {
        self.age_days + day - self.day
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Finding {
    Ordinary,
    Acknowledged,
    Unacknowledged,
}

impl Finding {
    /// Whether a doctor marks the report as seen. One township never does, so that its alerts outgrow their list.
    pub fn is_seen_at(self, site: Site) -> bool {
        self == Finding::Ordinary && site != Site::Township(0)
    }
}

#[derive(Debug)]
pub struct Study {
    pub exam: Exam,
    pub report_objects: usize,
    /// Of its hosted reading, once that is signed.
    pub finding: Option<Finding>,
    /// The sites that have decided on it, whether they accepted it, and for whom.
    pub decisions: Vec<(Site, bool, Person)>,
    /// Its outcome (docs/reference/figures.md), as the overview names it.
    pub counts_as: &'static str,
    /// The study that could have stood for it.
    pub recognisable: Option<Exam>,
}

impl Study {
    /// The format of each report object. Only a hosted reading has a PDF.
    pub fn report_formats(&self) -> impl Iterator<Item = &'static str> {
        let pdfs = usize::from(self.finding.is_some());
        repeat_n("text", self.report_objects - pdfs).chain(repeat_n("pdf", pdfs))
    }
}

/// What became of an order.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Outcome {
    /// The doctor accepted this study, and cancelled the order.
    Accepted(Exam),
    /// The doctor accepted this study, but the order was performed.
    AcceptedAndPerformed(Exam),
    /// It was performed, after the doctor gave this reason.
    Repeated(&'static str),
    /// It was performed without a decision.
    Performed,
    Open,
}

impl Outcome {
    pub fn is_decided(self) -> bool {
        !matches!(self, Outcome::Performed | Outcome::Open)
    }
}

#[derive(Debug)]
pub struct Order {
    pub exam: Exam,
    pub doctor: Doctor,
    pub is_prompted: bool,
    pub outcome: Outcome,
    /// The gravest thing that has happened to the accepted study since.
    pub alert: Option<&'static str>,
}

impl Order {
    /// In fen, if it avoided an examination.
    pub fn saving(&self) -> Option<u64> {
        let stands = matches!(self.outcome, Outcome::Accepted(_)) && self.alert != Some("withdrawn");
        stands.then_some(self.exam.item.price_yuan * 100)
    }
}

#[derive(Debug, Default)]
pub struct Chart {
    pub studies: Vec<Study>,
    pub orders: Vec<Order>,
    pub has_opted_out: bool,
    /// The holder that has a signed form for the county's consultations, and the day on which that ends.
    pub grant: Option<(Site, usize)>,
    pub merged_with: Option<Person>,
    /// The same, but it stays when the merge is undone.
    pub once_merged_with: Option<Person>,
}

impl Chart {
    pub fn study(&mut self, exam: Exam) -> &mut Study {
        self.studies.iter_mut().find(|study| study.exam == exam).expect("one of this person's studies")
    }

    /// A report is a new revision, of which those who accepted the study are alerted.
    pub fn add_report(&mut self, exam: Exam, objects: usize) -> &mut Study {
        for order in self.orders.iter_mut().filter(|order| order.outcome == Outcome::Accepted(exam)) {
            order.alert.get_or_insert("revised");
        }
        let study = self.study(exam);
        study.report_objects += objects;
        study
    }
}

/// Something with an end date.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Term {
    /// For consultations.
    Contract([Site; 2]),
    /// The county's, by name.
    Token(&'static str),
}

#[derive(Debug, Default)]
pub struct Truth {
    pub charts: BTreeMap<Person, Chart>,
    /// The study whose report, and the one whose critical finding, has a limit of one minute and misses it.
    pub late_report: Option<Exam>,
    pub late_finding: Option<Exam>,
    /// Each site that has to review an emergency access, and whether it has.
    pub emergencies: Vec<(Site, bool)>,
    /// The strangers whom the core's doctor has looked up.
    pub enumerated: u64,
    /// The city has deleted its counts of examinations and savings.
    pub has_city_understated: bool,
    /// The patients whose studies or decisions a planted fault has changed.
    pub tampered: Vec<Person>,
    /// The patients whose last ledger entries the promoted standby may have no record of.
    pub before_promotion: Vec<Person>,
    /// Days since the first.
    pub day: usize,
    pub departed: Option<Site>,
    /// The site outside the county's alliance, while that keeps its images among its members.
    pub outsider: Option<Site>,
    /// The county has its copy in S3, and so the certificate of that store.
    pub has_copy: bool,
    /// The day on which each ends.
    pub terms: BTreeMap<Term, usize>,
    /// The images that an export must set apart, each with its folder. They are in no chart.
    pub set_apart: Vec<(Exam, &'static str)>,
}

impl Truth {
    /// `order` is `None` if nobody checked.
    pub fn add_study(&mut self, exam: Exam, order: Option<Outcome>) {
        let recognisable = self.offer(&exam).filter(|_| exam.age_days == 0);
        let is_serial =
            self.history(exam.person).any(|study| study.exam.site == exam.site && study.recognisable == recognisable);
        let counts_as = match order {
            _ if exam.age_days > 0 => "other_studies",
            _ if self.has_opted_out(exam.person) => "undetermined",
            _ if recognisable.is_none() => "none_existed",
            _ if is_serial => "repeated_exempt",
            Some(Outcome::AcceptedAndPerformed(_)) => "accepted_then_repeated",
            Some(Outcome::Repeated(reason)) if EXEMPT_REASONS.contains(&reason) => "repeated_exempt",
            Some(Outcome::Repeated(_)) => "repeated_with_reason",
            Some(_) => "prompt_ignored",
            None => "never_checked",
        };
        let study = Study { exam, report_objects: 0, finding: None, decisions: Vec::new(), counts_as, recognisable };
        self.chart(exam.person).studies.push(study);
    }

    pub fn chart(&mut self, person: Person) -> &mut Chart {
        self.charts.entry(person).or_default()
    }

    pub fn studies(&self) -> impl Iterator<Item = &Study> {
        self.charts.values().flat_map(|chart| &chart.studies)
    }

    /// The studies that this hospital reads for its townships.
    pub fn hosted_by(&self, provider: Site) -> impl Iterator<Item = &Study> {
        self.studies().filter(move |study| study.exam.is_hosted() && study.exam.site.provider() == Some(provider))
    }

    pub fn orders(&self) -> impl Iterator<Item = &Order> {
        self.charts.values().flat_map(|chart| &chart.orders)
    }

    /// The doctor for whom its report stays new until they have seen it themselves.
    pub fn ordering_doctor(&self, exam: &Exam) -> Option<Doctor> {
        let orders = &self.charts.get(&exam.person)?.orders;
        orders.iter().find(|order| order.exam == *exam).map(|order| order.doctor)
    }

    pub fn has_opted_out(&self, person: Person) -> bool {
        self.charts.get(&person).is_some_and(|chart| chart.has_opted_out)
    }

    /// The charts that a lookup finds. No node can know that a merge is wrong until it is undone.
    pub fn linked(&self, person: Person) -> impl Iterator<Item = &Chart> {
        let own = self.charts.get(&person);
        own.into_iter().chain(own.and_then(|chart| self.charts.get(&chart.merged_with?)))
    }

    pub fn history(&self, person: Person) -> impl Iterator<Item = &Study> {
        self.linked(person).flat_map(|chart| &chart.studies)
    }

    /// The UIDs of the studies that are or ever were in the person's history. No delay explains another one there.
    pub fn ever_in_history(&self, person: Person) -> BTreeSet<String> {
        let own = self.charts.get(&person);
        let merged = own.and_then(|chart| self.charts.get(&chart.once_merged_with?));
        own.into_iter().chain(merged).flat_map(|chart| &chart.studies).map(|study| study.exam.uid()).collect()
    }

    pub fn is_kept_from(&self, study: &Exam, site: Site) -> bool {
        self.outsider == Some(site) && matches!(study.site, Site::County | Site::Township(_))
    }

    /// Why a study cannot stand for an order of its item (docs/clinical/recognition.md).
    pub fn obstacles(&self, study: &Exam, order: &Exam) -> Vec<&'static str> {
        let is_refused = study.site != order.site && self.has_opted_out(order.person);
        let rules = [
            ("expired", study.age_on(order.day) > study.item.validity_days),
            ("own-site", study.site == order.site),
            ("quality-failed", study.quality() == "fail"),
            ("holder-left", self.departed == Some(study.site)),
            ("not-shared", is_refused || self.is_kept_from(study, order.site)),
        ];
        rules.into_iter().filter_map(|(reason, applies)| applies.then_some(reason)).collect()
    }

    /// The newest study that can stand for an order.
    pub fn offer(&self, order: &Exam) -> Option<Exam> {
        let exams = self.history(order.person).map(|study| study.exam);
        let fit = exams.filter(|it| it.item == order.item && self.obstacles(it, order).is_empty());
        fit.min_by_key(|it| it.age_on(order.day))
    }
}
