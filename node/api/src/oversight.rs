//! The regulator's overview, which names no patient and no doctor.

use std::ops::Not;

use serde::{Deserialize, Serialize};
use tessera_base::time::rfc3339;
use tessera_consensus::UnixMillis;
use tessera_site::features::measures::Source;
use tessera_site::features::overview::{
    Condition, FIGURES, Figure, Finding, FindingKind, Missing, NodeRow, Overview, Place, Question, Row, SiteRow,
    TrendPoint, Value, Words, month_text, source_name,
};
use tessera_site::text::Message;
use utoipa::ToSchema;

use crate::operation::operations;

operations! {
    /// The regulator's overview.
    pub trait OversightApi {
        /// The figures, trends, rankings and findings of an area and a month. A hospital gets its own rows.
        ///
        /// The area is `all`, `city:NAME`, `county:CITY/NAME`, `alliance:NAME`, `site:ID` or `unlisted`; by default the
        /// regulator's scope. The month is YYYY-MM; by default that of the newest checkpoint.
        #[socket("/oversight/show")]
        #[http(Get "/oversight?area&month", Indicators)]
        blocking fn oversight(area: Option<String>, month: Option<String>) -> Oversight;
    }
}

/// Months are YYYY-MM. Every list of `values` is in the order of `figures`.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct Oversight {
    pub month: String,
    pub first_month: String,
    /// The checkpoint's month, which has not ended.
    pub last_month: String,
    /// Otherwise it holds a hospital's own rows.
    pub regulator: bool,
    pub checkpoint: OversightCheckpoint,
    /// The checkpoint is over 48 hours old, so this node's replica may be stale.
    pub checkpoint_old: bool,
    pub questions: Vec<OversightTerm>,
    pub sources: Vec<OversightTerm>,
    /// Why a value can be missing.
    pub reasons: Vec<OversightTerm>,
    pub conditions: Vec<OversightTerm>,
    pub finding_kinds: Vec<OversightTerm>,
    pub figures: Vec<OversightFigure>,
    /// From the whole federation down to this area.
    pub path: Vec<OversightPlace>,
    pub alliances: Vec<OversightPlace>,
    pub total: OversightRow,
    /// They add up to `total`. A site has none.
    pub children: Vec<OversightRow>,
    pub sites: Vec<OversightSite>,
    pub rankings: Vec<OversightRanking>,
    /// Twelve months, ending with `month`.
    pub trend: Vec<OversightMonth>,
    /// At the end of the month or at the checkpoint, worst first. Empty at a hospital.
    pub nodes: Vec<OversightNode>,
    pub findings: Vec<OversightFinding>,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct OversightWords {
    pub en: String,
    pub zh: String,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct OversightTerm {
    pub code: String,
    pub name: OversightWords,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct OversightCheckpoint {
    pub size: u64,
    pub root: String,
    pub time: String,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct OversightFigure {
    pub code: String,
    pub question: String,
    /// `count`, `fen`, `percent` or `ratio`.
    pub unit: String,
    pub source: String,
    /// `high` or `low`.
    pub bad: Option<String>,
    /// It is a column of its question's table. The others are details.
    pub headline: bool,
    pub name: OversightWords,
    pub definition: OversightWords,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct OversightValue {
    /// In hundredths, unless the unit is `count`.
    pub value: Option<u64>,
    /// One of the `reasons`, if there is no value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing: Option<String>,
    /// A rate's numerator and denominator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub terms: Option<[u64; 2]>,
    /// How many sites it covers, if not all of the row's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sites: Option<u32>,
    /// The denominator is too small for a ranking.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub few: bool,
    /// It includes a statement that was made too early to cover the period.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub stale: bool,
    /// It includes a count that is only a lower bound.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub partial: bool,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct OversightPlace {
    pub area: String,
    pub kind: String,
    pub name: OversightWords,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct OversightRow {
    pub area: String,
    pub kind: String,
    pub name: OversightWords,
    pub sites: u32,
    pub values: Vec<OversightValue>,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct OversightSite {
    pub site: String,
    pub name: String,
    pub city: Option<String>,
    pub county: Option<String>,
    pub code: Option<String>,
    pub grade: Option<String>,
    pub telephone: Option<String>,
    pub departed: bool,
    /// When it last stated this month's counts.
    pub stated: Option<String>,
    pub values: Vec<OversightValue>,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct OversightRanking {
    pub figure: String,
    /// Up to ten indexes into the overview's `sites`, worst first.
    pub sites: Vec<usize>,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct OversightMonth {
    pub month: String,
    pub sites: u32,
    pub values: Vec<OversightValue>,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct OversightNode {
    pub node: String,
    pub name: String,
    pub sites: Vec<String>,
    pub condition: String,
    /// The time of its last entry.
    pub heard: Option<String>,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct OversightFinding {
    pub kind: String,
    pub question: String,
    pub site: String,
    pub site_name: String,
    pub observed: u64,
    /// What `observed` was compared with.
    pub reference: u64,
    pub text: OversightWords,
}

impl Oversight {
    pub fn new(it: Overview, now: UnixMillis) -> Self {
        Self {
            month: month_text(it.month),
            first_month: month_text(it.first_month),
            last_month: month_text(it.last_month),
            regulator: it.regulator,
            checkpoint: OversightCheckpoint {
                size: it.checkpoint.size.0,
                root: it.checkpoint.root.to_string(),
                time: rfc3339(it.checkpoint.time.0),
            },
            checkpoint_old: it.is_old_at(now),
            questions: terms(Question::ALL, Question::title),
            sources: terms(&[Source::Ledger, Source::Core, Source::Hospital], source_name),
            reasons: terms(Missing::ALL, Missing::name),
            conditions: terms(Condition::ALL, Condition::name),
            finding_kinds: terms(FindingKind::ALL, FindingKind::name),
            figures: FIGURES.iter().map(figure).collect(),
            path: it.path.iter().map(place).collect(),
            alliances: it.alliances.iter().map(place).collect(),
            total: row(&it.total),
            children: it.children.iter().map(row).collect(),
            sites: it.sites.into_iter().map(site).collect(),
            rankings: it
                .rankings
                .into_iter()
                .map(|it| OversightRanking { figure: it.figure.into(), sites: it.sites })
                .collect(),
            trend: it.trend.iter().map(month).collect(),
            nodes: it.nodes.into_iter().map(node).collect(),
            findings: it.findings.into_iter().map(finding).collect(),
        }
    }
}

fn code(term: impl Into<&'static str>) -> String {
    term.into().to_owned()
}

fn words(it: Words) -> OversightWords {
    OversightWords { en: it.en.into(), zh: it.zh.into() }
}

fn translated(it: &Message) -> OversightWords {
    OversightWords { en: it.as_str().into(), zh: it.chinese() }
}

fn terms<T: Copy + Into<&'static str>>(all: &[T], name: fn(T) -> Words) -> Vec<OversightTerm> {
    all.iter().map(|it| OversightTerm { code: code(*it), name: words(name(*it)) }).collect()
}

fn figure(it: &Figure) -> OversightFigure {
    OversightFigure {
        code: it.code.into(),
        question: code(it.question),
        unit: code(it.unit),
        source: code(it.source()),
        bad: it.bad.map(code),
        headline: it.headline,
        name: words(it.name),
        definition: words(it.definition),
    }
}

fn values(values: &[Value], sites: u32) -> Vec<OversightValue> {
    Vec::from_iter(values.iter().map(|it| OversightValue {
        value: it.value.ok(),
        missing: it.value.err().map(code),
        terms: it.terms.map(Into::into),
        sites: (1..sites).contains(&it.sites).then_some(it.sites),
        few: it.few,
        stale: it.stale,
        partial: it.partial,
    }))
}

fn place(it: &Place) -> OversightPlace {
    OversightPlace { area: it.area.to_string(), kind: it.area.kind().into(), name: translated(&it.name) }
}

fn row(it: &Row) -> OversightRow {
    let OversightPlace { area, kind, name } = place(&it.place);
    OversightRow { area, kind, name, sites: it.sites, values: values(&it.values, it.sites) }
}

fn site(it: SiteRow) -> OversightSite {
    let SiteRow { name, city, county, code, grade, telephone, departed, .. } = it;
    let (site, stated, values) = (it.site.into(), it.stated_ms.map(rfc3339), values(&it.values, 1));
    OversightSite { site, name, city, county, code, grade, telephone, departed, stated, values }
}

fn month(it: &TrendPoint) -> OversightMonth {
    OversightMonth { month: month_text(it.month), sites: it.sites, values: values(&it.values, it.sites) }
}

fn node(it: NodeRow) -> OversightNode {
    let (sites, heard) = (it.sites.into_iter().map(String::from).collect(), it.heard_ms.map(rfc3339));
    OversightNode { node: it.node.to_string(), name: it.name, sites, condition: code(it.condition), heard }
}

fn finding(Finding { kind, site, site_name, observed, reference, text, .. }: Finding) -> OversightFinding {
    let (kind, question) = (code(kind), code(kind.question()));
    OversightFinding { kind, question, site: site.into(), site_name, observed, reference, text: translated(&text) }
}
