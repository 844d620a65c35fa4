//! Sends a text message through an HTTP gateway, whose request is configured as a template.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use hyper::{Request, header};
use openidconnect::url::{Url, form_urlencoded};
use tessera_base::config::{Config, ConsultationConfig, mobile_number};
use tessera_base::http_client::HttpClient;
use zeroize::Zeroizing;

const TIMEOUT: Duration = Duration::from_secs(10);
const ANSWER_BYTES_MAX: usize = 64 * 1024;
const BODY: &str = r#"{"phone":"{phone}","text":"{text}"}"#;
const TEXT: &str = "{site}有影像危急值，请立即登录影像平台确认，或致电{reader}。";
const EMERGENCY_TEXT: &str = "{site}有急诊影像尚无人接诊，请立即登录影像平台处理。";

/// There is no `Debug`, because it holds a secret.
#[derive(Clone)]
pub struct SmsGateway {
    url: Url,
    config: ConsultationConfig,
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

impl SmsGateway {
    /// `None` if no gateway is configured. Relative paths start at the node's directory.
    pub fn new(config: &Config, directory: &Path) -> anyhow::Result<Option<Self>> {
        let Some(config) = config.consultation.clone() else { return Ok(None) };
        let Some(url) = config.sms_gateway()? else { return Ok(None) };
        let secret = config.sms_secret_file.as_ref().map(|file| std::fs::read_to_string(directory.join(file)));
        let secret = Zeroizing::new(secret.transpose().context("[consultation] sms_secret_file")?.unwrap_or_default());
        let client = match url.scheme() {
            "https" => HttpClient::new(directory, config.sms_ca_file.as_deref(), "[consultation] sms_ca_file")?,
            _ => HttpClient::plain()?,
        };
        Ok(Some(Self { url, config, secret, client }))
    }

    /// The same gateway, with the message about an emergency that waits for a reader.
    pub(crate) fn for_emergencies(&self) -> Self {
        let mut gateway = self.clone();
        gateway.config.sms_text = Some(self.config.sms_emergency_text.as_deref().unwrap_or(EMERGENCY_TEXT).to_owned());
        gateway
    }

    fn request(&self, phone: &str, site: &str, reader: &str) -> anyhow::Result<Request<String>> {
        let phone = mobile_number(phone).or_else(|| mobile_number(self.config.sms_duty_phone.as_deref()?));
        let phone = phone.context("the case has no mobile number; set [consultation] sms_duty_phone")?;
        let text = self.config.sms_text.as_deref().unwrap_or(TEXT).replace("{site}", site).replace("{reader}", reader);
        self.request_with(&phone, &text)
    }

    fn request_with(&self, phone: &str, text: &str) -> anyhow::Result<Request<String>> {
        let template = self.config.sms_body.as_deref().unwrap_or(BODY).trim();
        let secret = self.secret.trim_start_matches('\u{feff}').trim();
        let is_json = template.starts_with(['{', '[']);
        let escape = |value: &str| if is_json { in_json(value) } else { in_form(value) };
        let media_type = if is_json { "application/json" } else { "application/x-www-form-urlencoded; charset=utf-8" };
        let mut request = Request::post(self.url.as_str()).header(header::CONTENT_TYPE, media_type);
        if !secret.is_empty() && !template.contains("{secret}") {
            request = request.header(header::AUTHORIZATION, format!("Bearer {secret}"));
        }
        // The text goes in last, so that a hospital's name cannot ask for the secret.
        let body = template.replace("{phone}", phone).replace("{secret}", &escape(secret));
        Ok(request.body(body.replace("{text}", &escape(text)))?)
    }

    /// Makes one attempt to tell `phone` that `reader` has a critical finding for `site`. Errors repeat neither the URL
    /// nor the answer, which may hold the secret.
    pub async fn send(&self, phone: &str, site: &str, reader: &str) -> anyhow::Result<()> {
        self.deliver(self.request(phone, site, reader)?).await
    }

    /// The same for any text. `phone` has only digits, and the duty telephone never stands in for it.
    pub async fn send_text(&self, phone: &str, text: &str) -> anyhow::Result<()> {
        self.deliver(self.request_with(phone, text)?).await
    }

    async fn deliver(&self, request: Request<String>) -> anyhow::Result<()> {
        let exchange = self.client.exchange(request, ANSWER_BYTES_MAX, TIMEOUT);
        let response = tokio::time::timeout(TIMEOUT, exchange).await.context("the gateway does not answer")??;
        ensure!(response.status().is_success(), "HTTP {}", response.status());
        let compact = |text: &str| text.replace(char::is_whitespace, "");
        let expected = compact(self.config.sms_success.as_deref().unwrap_or_default());
        let answer = compact(&String::from_utf8_lossy(response.body()));
        ensure!(answer.contains(&expected), "the gateway's answer lacks {expected}");
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: &str = "name = 'a'\n[[site]]\nid = 'aa'\nlegal_name = 'A'\nissuer = 'A'\n[consultation]\n\
        sms_url = 'http://sms.example'\nsms_text = '{site}{reader}'\nsms_secret_file = 'secret'\n";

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
            let request = gateway.request(phone, "\"", "{secret}").ok();
            let sent = request.as_ref().map(|it| (it.body().as_str(), it.headers().contains_key("authorization")));
            assert_eq!(sent, expected, "{keys}");
        }
    }
}
