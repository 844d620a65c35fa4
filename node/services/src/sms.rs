//! Sends a text message through an HTTP gateway, whose request is configured as a template.

mod answer;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use hyper::{Request, header};
use openidconnect::url::{Url, form_urlencoded};
use tessera_api::setup::SmsKind;
use tessera_base::config::{Config, ConsultationConfig, PortalConfig, SmsConfig, mobile_number};
use tessera_base::http_client::HttpClient;
use tessera_base::internal::spawn_blocking;
use tessera_site::Site;
use tessera_site::finding::Finding;
use tessera_site::message;
use tessera_site::text::Message;
use zeroize::Zeroizing;

const TIMEOUT: Duration = Duration::from_secs(10);
const ANSWER_BYTES_MAX: usize = 64 * 1024;
const BODY: &str = r#"{"phone":"{phone}","text":"{text}"}"#;
const TEXT: &str = "{site}有影像危急值，请立即登录影像平台确认，或致电{reader}。";
const EMERGENCY_TEXT: &str = "{site}有急诊影像尚无人接诊，请立即登录影像平台处理。";
const APPOINTMENT_TEXT: &str = "您已预约{time}在{site}检查，请按预约单做好准备，携带身份证提前到达。";
const READY_TEXT: &str = "您在{site}的检查报告已出，请扫描影像档案凭证上的二维码查看。";
const CORRECTED_TEXT: &str = "您在{site}的检查报告已更正或撤回，请扫描影像档案凭证上的二维码，以最新内容为准。";
const RECHECK_TEXT: &str = "{site}提醒您：医生建议的复查时间已到，请及时就诊。如已复查，请忽略。";
const CODE_TEXT: &str = "{site}的患者邀请您查看影像，验证码{code}，请勿转告他人。";
const NAME_CHARS_MAX: usize = 35;
const KINDS: [(SmsKind, &str); 7] = [
    (SmsKind::Critical, "texts about critical findings"),
    (SmsKind::Emergency, "texts about waiting emergencies"),
    (SmsKind::Appointment, "texts about appointments"),
    (SmsKind::Ready, "texts about ready reports"),
    (SmsKind::Corrected, "texts about corrected reports"),
    (SmsKind::Recheck, "texts about follow-ups"),
    (SmsKind::Code, "texts with an expert's code"),
];

#[derive(Clone, Copy, Default)]
pub(crate) struct Variables<'a> {
    pub site: &'a str,
    pub reader: &'a str,
    /// An expert's code, or an appointment's time.
    pub code: &'a str,
}

/// There is no `Debug`, because it holds a secret.
#[derive(Clone)]
pub struct SmsGateway {
    url: Url,
    config: ConsultationConfig,
    templates: SmsConfig,
    portal: Option<PortalConfig>,
    directory: PathBuf,
    secret: Zeroizing<String>,
    client: HttpClient,
}

fn in_json(text: &str) -> String {
    let quoted = serde_json::Value::from(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

fn in_form(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect()
}

/// Replaces placeholders in one pass, so that a hospital's name cannot ask for the secret.
fn fill(template: &str, values: &[(&str, &str)], escape: fn(&str) -> String) -> String {
    let filled = template.split_inclusive('}').map(|part| {
        let replaced =
            values.iter().find_map(|(name, value)| Some(part.strip_suffix(name)?.to_owned() + &escape(value)));
        replaced.unwrap_or_else(|| part.to_owned())
    });
    filled.collect()
}

fn own_body(templates: &SmsConfig, kind: SmsKind) -> Option<&str> {
    match kind {
        SmsKind::Critical => templates.critical_body.as_deref(),
        SmsKind::Emergency => templates.emergency_body.as_deref(),
        SmsKind::Appointment => templates.appointment_body.as_deref(),
        SmsKind::Ready => templates.ready_body.as_deref(),
        SmsKind::Corrected => templates.corrected_body.as_deref(),
        SmsKind::Recheck => templates.recheck_body.as_deref(),
        SmsKind::Code => templates.code_body.as_deref(),
    }
}

/// A common body without `{text}` names the template for critical findings.
fn lacks_template(config: &ConsultationConfig, templates: &SmsConfig, kind: SmsKind) -> bool {
    let is_fixed = config.sms_body.as_ref().is_some_and(|body| !body.contains("{text}"));
    is_fixed && kind != SmsKind::Critical && own_body(templates, kind).is_none()
}

fn is_urgent(kind: SmsKind) -> bool {
    matches!(kind, SmsKind::Critical | SmsKind::Emergency)
}

/// Holds why the gateway refused the last message of this kind, and is empty or absent otherwise.
fn refusal_file(directory: &Path, kind: SmsKind) -> PathBuf {
    directory.join(format!("sms-refusal-{kind}"))
}

/// The kinds in use that have no template, or whose last message was refused.
pub(crate) fn findings(config: &Config, directory: &Path) -> Vec<Finding> {
    let Some(gateway) = config.consultation.as_ref().filter(|it| it.sms_url.is_some()) else { return Vec::new() };
    let templates = config.sms.clone().unwrap_or_default();
    let in_use = KINDS.into_iter().filter(|(kind, _)| match kind {
        SmsKind::Appointment | SmsKind::Recheck => refusal_file(directory, *kind).exists(),
        _ => is_urgent(*kind) || config.portal.is_some(),
    });
    let found = in_use.filter_map(|(kind, name)| {
        let name = Message::from(name);
        if lacks_template(gateway, &templates, kind) {
            let text = match kind {
                SmsKind::Emergency => {
                    message!("waiting emergencies have no SMS template, so they are announced as critical findings")
                }
                _ => message!("there is no template for {name}"),
            };
            return Some(Finding::warning("sms.no_template", text));
        }
        let why = std::fs::read_to_string(refusal_file(directory, kind)).ok().filter(|it| !it.is_empty())?;
        Some(Finding::warning("sms.refused", message!("the SMS gateway refuses {name} ({why})")))
    });
    found
        .map(|it| it.remedy("check this kind's template and the balance, then send its trial on the Set-up page"))
        .collect()
}

impl SmsGateway {
    /// `None` if no gateway is configured. Relative paths start at the node's directory.
    pub fn new(config: &Config, directory: &Path) -> anyhow::Result<Option<Self>> {
        let (templates, portal) = (config.sms.clone().unwrap_or_default(), config.portal.clone());
        let Some(config) = config.consultation.clone() else { return Ok(None) };
        let Some(url) = config.sms_gateway()? else { return Ok(None) };
        let secret = config.sms_secret_file.as_ref().map(|file| std::fs::read_to_string(directory.join(file)));
        let secret = Zeroizing::new(secret.transpose().context("[consultation] sms_secret_file")?.unwrap_or_default());
        let client = match url.scheme() {
            "https" => HttpClient::new(directory, config.sms_ca_file.as_deref(), "[consultation] sms_ca_file")?,
            _ => HttpClient::plain()?,
        };
        Ok(Some(Self { url, config, templates, portal, directory: directory.to_owned(), secret, client }))
    }

    fn text(&self, kind: SmsKind) -> &str {
        let portal = self.portal.as_ref();
        match kind {
            SmsKind::Critical => self.config.sms_text.as_deref().unwrap_or(TEXT),
            SmsKind::Emergency => self.config.sms_emergency_text.as_deref().unwrap_or(EMERGENCY_TEXT),
            SmsKind::Appointment => APPOINTMENT_TEXT,
            SmsKind::Ready => portal.and_then(|it| it.sms_ready_text.as_deref()).unwrap_or(READY_TEXT),
            SmsKind::Corrected => portal.and_then(|it| it.sms_corrected_text.as_deref()).unwrap_or(CORRECTED_TEXT),
            SmsKind::Recheck => RECHECK_TEXT,
            SmsKind::Code => portal.and_then(|it| it.sms_code_text.as_deref()).unwrap_or(CODE_TEXT),
        }
    }

    /// A name as a variable, which some gateways want in JSON within a string. Its end tells it from its neighbours'.
    fn short_name(&self, name: &str) -> String {
        let plain = Vec::from_iter(name.chars().filter(|it| !it.is_control() && !['"', '\\'].contains(it)));
        plain[plain.len().saturating_sub(self.templates.name_chars_max.unwrap_or(NAME_CHARS_MAX))..].iter().collect()
    }

    fn request(&self, kind: SmsKind, phone: &str, it: Variables<'_>) -> anyhow::Result<Request<String>> {
        // The wording for critical findings still summons a doctor, but must never reach a patient.
        ensure!(
            is_urgent(kind) || !lacks_template(&self.config, &self.templates, kind),
            "this kind of text has no template"
        );
        let duty_phone = self.config.sms_duty_phone.as_deref().filter(|_| is_urgent(kind));
        let phone = mobile_number(phone).or_else(|| mobile_number(duty_phone?));
        let phone = phone.context("the case has no mobile number; set [consultation] sms_duty_phone")?;
        let text = fill(
            self.text(kind),
            &[("{site}", it.site), ("{reader}", it.reader), ("{code}", it.code), ("{time}", it.code)],
            str::to_owned,
        );
        self.request_with(own_body(&self.templates, kind), &phone, &text, it)
    }

    fn request_with(
        &self,
        body: Option<&str>,
        phone: &str,
        text: &str,
        it: Variables<'_>,
    ) -> anyhow::Result<Request<String>> {
        let template = body.or(self.config.sms_body.as_deref()).unwrap_or(BODY).trim();
        let secret = self.secret.trim_start_matches('\u{feff}').trim();
        let is_json = template.starts_with(['{', '[']);
        let media_type = if is_json { "application/json" } else { "application/x-www-form-urlencoded; charset=utf-8" };
        let mut request = Request::post(self.url.as_str()).header(header::CONTENT_TYPE, media_type);
        if !secret.is_empty() && !template.contains("{secret}") {
            request = request.header(header::AUTHORIZATION, format!("Bearer {secret}"));
        }
        let (site, reader) = (self.short_name(it.site), self.short_name(it.reader));
        let values = [
            ("{phone}", phone),
            ("{secret}", secret),
            ("{text}", text),
            ("{site}", site.as_str()),
            ("{reader}", reader.as_str()),
            ("{code}", it.code),
            ("{time}", it.code),
        ];
        Ok(request.body(fill(template, &values, if is_json { in_json } else { in_form }))?)
    }

    /// Makes one attempt to tell `phone` that `reader` has a critical finding for `site`. Errors repeat neither the URL
    /// nor the answer, which may hold the secret.
    pub async fn send(&self, phone: &str, site: &str, reader: &str) -> anyhow::Result<()> {
        self.summon(SmsKind::Critical, phone, site, reader).await
    }

    /// The same for any text. `phone` has only digits, and the duty telephone never stands in for it.
    pub async fn send_text(&self, phone: &str, text: &str) -> anyhow::Result<()> {
        let refusal = self.deliver(self.request_with(None, phone, text, Variables::default())?).await?;
        refusal.map_or(Ok(()), |why| bail!(why))
    }

    /// Starts the worker that reminds patients of follow-ups, unless that text has no template.
    pub fn start_follow_up_texts(&self, site: &Site) {
        if lacks_template(&self.config, &self.templates, SmsKind::Recheck) {
            return;
        }
        let gateway = self.clone();
        let send = move |phone: String, hospital: String| gateway.clone().remind_of_follow_up(phone, hospital);
        site.supervisor
            .spawn("follow-up reminder", &site.exchange.follow_ups, move |it| it.run_reminders(send.clone()));
    }

    async fn remind_of_follow_up(self, phone: String, hospital: String) -> bool {
        let sent = self.summon(SmsKind::Recheck, &phone, &hospital, "").await;
        sent.inspect_err(|error| tracing::warn!("failed to remind a patient of a follow-up: {error:#}")).is_ok()
    }

    pub(crate) async fn summon(&self, kind: SmsKind, phone: &str, site: &str, reader: &str) -> anyhow::Result<()> {
        self.send_kind(kind, phone, Variables { site, reader, code: "" }).await
    }

    /// Makes one attempt, and records the gateway's answer for [`findings`].
    pub(crate) async fn send_kind(&self, kind: SmsKind, phone: &str, variables: Variables<'_>) -> anyhow::Result<()> {
        let refusal = self.deliver(self.request(kind, phone, variables)?).await?;
        let (file, why) = (refusal_file(&self.directory, kind), refusal.clone().unwrap_or_default());
        let record = move || match std::fs::read_to_string(&file).unwrap_or_default() == why {
            true => Ok(()),
            false => tessera_base::home::replace(&file, why.as_bytes(), 0o600),
        };
        if let Ok(Err(error)) = spawn_blocking(record).await {
            tracing::warn!(%error, "failed to record the SMS gateway's answer");
        }
        refusal.map_or(Ok(()), |why| bail!(why))
    }

    /// Returns the gateway's refusal, if any.
    async fn deliver(&self, request: Request<String>) -> anyhow::Result<Option<String>> {
        let exchange = self.client.exchange(request, ANSWER_BYTES_MAX, TIMEOUT);
        let response = tokio::time::timeout(TIMEOUT, exchange).await.context("the gateway does not answer")??;
        Ok(answer::refusal(response.status(), response.body(), self.config.sms_success.as_deref()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: &str = "name = 'a'\n[[site]]\nid = 'aa'\nlegal_name = 'A'\nissuer = 'A'\n[consultation]\n\
        sms_url = 'http://sms.example'\nsms_text = '{site}{reader}'\nsms_secret_file = 'secret'\n";

    #[test]
    fn each_kind_has_its_own_template() {
        let directory = tempfile::tempdir().expect("a directory");
        std::fs::write(directory.path().join("secret"), "").expect("a file");
        let keys = "sms_body = 'm={phone}&id=1'\n[sms]\nname_chars_max = 5\ncode_body = '[{phone},\"{site}\",{code}]'";
        let config: Config = toml::from_str(&format!("{NODE}{keys}")).expect("a configuration");
        let gateway = SmsGateway::new(&config, directory.path()).expect("valid").expect("a gateway");
        let variables = Variables { site: "测试县\"东乡\"卫生院", reader: "", code: "12345678" };
        for (kind, expected) in [
            (SmsKind::Emergency, Some("m=13800000000&id=1")),
            (SmsKind::Ready, None),
            (SmsKind::Code, Some("[13800000000,\"东乡卫生院\",12345678]")),
        ] {
            assert_eq!(
                gateway.request(kind, "13800000000", variables).ok().map(Request::into_body).as_deref(),
                expected
            );
        }
        assert_eq!(Vec::from_iter(findings(&config, directory.path()).iter().map(|it| it.code)), ["sms.no_template"]);
    }

    #[test]
    fn the_request_follows_its_template() {
        let directory = tempfile::tempdir().expect("a directory");
        std::fs::write(directory.path().join("secret"), "a&b\n").expect("a file");
        let form = "sms_body = 'k={secret}&m={phone}&t={text}'\nsms_duty_phone = '13900000000'";
        for (keys, phone, expected) in [
            ("", "138 0000 0000", Some((r#"{"phone":"13800000000","text":"\"{secret}"}"#, true))),
            ("", "0000-1234567", None),
            (form, "0000-1234567", Some(("k=a%26b&m=13900000000&t=%22%7Bsecret%7D", false))),
        ] {
            let config: Config = toml::from_str(&format!("{NODE}{keys}")).expect("a configuration");
            let gateway = SmsGateway::new(&config, directory.path()).expect("valid").expect("a gateway");
            let request =
                gateway.request(SmsKind::Critical, phone, Variables { site: "\"", reader: "{secret}", code: "" }).ok();
            let sent = request.as_ref().map(|it| (it.body().as_str(), it.headers().contains_key("authorization")));
            assert_eq!(sent, expected, "{keys}");
        }
    }
}
