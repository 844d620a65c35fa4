//! The envelopes of `HIPMessageServer(action, message)` in SOAP 1.1 and 1.2, and its acknowledgements.

use super::NAMESPACE;
use super::dialect::Dialect;
use super::records::{self, Record};
use super::transmission::{MESSAGE_ID, Transmission, identifier};
use super::values::first;
use super::xml::{self, Element, escape, invalid};
use crate::Fault;
use crate::values::timestamp;

const SOAP_1_1: &str = "http://schemas.xmlsoap.org/soap/envelope/";
const SOAP_1_2: &str = "http://www.w3.org/2003/05/soap-envelope";
const OPERATION: &str = "HIPMessageServer";
/// Of a value that an answer or an error repeats.
const QUOTED_CHARS_MAX: usize = 300;

/// How one side spells the operation.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Binding {
    pub is_soap_1_2: bool,
    pub namespace: String,
    /// Whether the parameters are in that namespace too.
    pub is_qualified: bool,
}

impl Binding {
    pub fn new(is_soap_1_2: bool, namespace: &str, is_qualified: bool) -> Self {
        Self { is_soap_1_2, namespace: namespace.to_owned(), is_qualified }
    }

    pub fn content_type(&self) -> &'static str {
        if self.is_soap_1_2 { "application/soap+xml; charset=utf-8" } else { "text/xml; charset=utf-8" }
    }

    fn envelope(&self, body: &str) -> String {
        let soap = if self.is_soap_1_2 { SOAP_1_2 } else { SOAP_1_1 };
        format!(
            r#"<?xml version="1.0" encoding="UTF-8"?>
<soap:Envelope xmlns:soap="{soap}"><soap:Body>{body}</soap:Body></soap:Envelope>"#
        )
    }

    fn operation(&self, name: &str, parameters: &[(&str, &str)]) -> String {
        let parameters =
            Vec::from_iter(parameters.iter().map(|(tag, text)| format!("<{tag}>{}</{tag}>", escape(text))));
        let (namespace, parameters) = (escape(&self.namespace), parameters.concat());
        self.envelope(&match self.is_qualified {
            true => format!(r#"<{name} xmlns="{namespace}">{parameters}</{name}>"#),
            false => format!(r#"<hip:{name} xmlns:hip="{namespace}">{parameters}</hip:{name}>"#),
        })
    }

    /// Each parameter is an XML name and its text.
    pub fn request(&self, parameters: &[(&str, &str)]) -> String {
        self.operation(OPERATION, parameters)
    }

    pub fn fault(&self, is_callers: bool, text: &str) -> String {
        let ([old, new], text) = (if is_callers { ["Client", "Sender"] } else { ["Server", "Receiver"] }, escape(text));
        self.envelope(&match self.is_soap_1_2 {
            true => format!(
                r#"<soap:Fault><soap:Code><soap:Value>soap:{new}</soap:Value></soap:Code>
<soap:Reason><soap:Text xml:lang="zh">{text}</soap:Text></soap:Reason></soap:Fault>"#
            ),
            false => {
                format!("<soap:Fault><faultcode>soap:{old}</faultcode><faultstring>{text}</faultstring></soap:Fault>")
            }
        })
    }
}

/// The only element in an envelope's body, and whether the envelope is of SOAP 1.2.
fn open(bytes: &[u8], content_type: &str) -> Result<(Element, bool), Fault> {
    if content_type.starts_with("multipart/") || bytes.trim_ascii_start().starts_with(b"--") {
        return Err(invalid("", "multipart (MTOM) is not supported; turn it off, and send the envelope alone"));
    }
    let envelope = xml::parse(&xml::decode(bytes, content_type)?, "Envelope")?;
    let is_soap = envelope.name == "Envelope" && [SOAP_1_1, SOAP_1_2].contains(&envelope.namespace.as_str());
    let mut content = envelope.children.into_iter().filter(|it| it.name == "Body").flat_map(|it| it.children);
    match (content.next(), content.next()) {
        (Some(only), None) if is_soap => Ok((only, envelope.namespace == SOAP_1_2)),
        _ => Err(invalid("", "this is not a SOAP envelope with one element in its body")),
    }
}

/// The message in a parameter, as text or as an element.
fn carried(mut parameter: Element) -> Result<Element, Fault> {
    match parameter.children.pop() {
        Some(only) if parameter.children.is_empty() => Ok(only),
        Some(_) => Err(invalid("message", "send this element exactly once")),
        None => xml::parse(&parameter.text, "message"),
    }
}

fn quoted(text: &str) -> String {
    text.chars().take(QUOTED_CHARS_MAX).collect()
}

/// The caller's namespace, if an answer can declare it as it is.
fn echoed(namespace: &str) -> &str {
    if namespace.starts_with("http://www.w3.org/") || escape(namespace) != namespace { NAMESPACE } else { namespace }
}

pub struct Call {
    binding: Binding,
    pub(super) action: String,
    pub(super) message: Result<Element, Fault>,
}

impl Call {
    /// Vendors name the two parameters differently, so the message is the one that holds XML, or else the second.
    pub fn read(bytes: &[u8], content_type: &str) -> Result<Self, Fault> {
        let (operation, is_soap_1_2) = open(bytes, content_type)?;
        let is_known = operation.name.eq_ignore_ascii_case(OPERATION);
        let Some([one, other]) = <[Element; 2]>::try_from(operation.children).ok().filter(|_| is_known) else {
            return Err(invalid(OPERATION, "call this operation with two parameters, the action and the message"));
        };
        let (action, message) =
            if one.children.is_empty() && !one.text.contains(['<', '&']) { (one, other) } else { (other, one) };
        let is_qualified = operation.namespace.is_empty() || !action.namespace.is_empty();
        let binding = Binding::new(is_soap_1_2, echoed(&operation.namespace), is_qualified);
        Ok(Self { binding, action: quoted(action.text.trim()), message: carried(message) })
    }

    pub fn binding(&self) -> &Binding {
        &self.binding
    }

    /// What the message says, and when it was made.
    pub fn record(&self) -> Result<(Record, String), Fault> {
        self.record_in(&Dialect::default())
    }

    pub(super) fn record_in(&self, dialect: &Dialect) -> Result<(Record, String), Fault> {
        let message = self.message.as_ref().map_err(Fault::clone)?;
        let record = records::read(&self.action, message, dialect)?;
        let created = message.at("creationTime").time();
        match timestamp(created) {
            Some(_) => Ok((record, created.to_owned())),
            None => Err(invalid("creationTime", "send the time as YYYYMMDDHHMMSS")),
        }
    }

    /// The envelope with MCCI_IN000002UV01, in the caller's namespaces. `id` and `time` are the answer's own.
    pub fn answer(&self, is_accepted: bool, text: &str, id: &str, time: &str) -> String {
        let unread = Element::default();
        let message = self.message.as_ref().unwrap_or(&unread);
        let [sender, receiver] = ["receiver/device", "sender/device"].map(|path| quoted(message.at(path).sole_id()));
        let (code, text) = (if is_accepted { "AA" } else { "AE" }, escape(text));
        let target = identifier("id", MESSAGE_ID, &quoted(message.sole_id()));
        let content = format!(
            r#"<acknowledgement typeCode="{code}"><targetMessage>{target}</targetMessage>
<acknowledgementDetail><text value="{text}"/></acknowledgementDetail></acknowledgement>"#
        );
        let namespace = first([echoed(&message.namespace), NAMESPACE]);
        let wrapper = Transmission { namespace, id, time, sender: &sender, receiver: &receiver };
        let acknowledgement = wrapper.wrap("MCCI_IN000002UV01", &content);
        self.binding.operation("HIPMessageServerResponse", &[("HIPMessageServerResult", acknowledgement.as_str())])
    }
}

/// Succeeds only if a platform's answer accepts the message `id`. A fault may quote the platform.
pub fn read_answer(bytes: &[u8], id: &str) -> Result<(), Fault> {
    let (mut response, _) = open(bytes, "")?;
    if response.name == "Fault" {
        let reason = first([response.at("faultstring").value(), response.at("Reason/Text").value()]);
        return Err(invalid("SOAP", &quoted(reason)));
    }
    let result = response.children.pop().unwrap_or_default();
    let said = quoted(result.text.trim());
    let message = carried(result).unwrap_or_default();
    let acknowledgement = message.at("acknowledgement");
    match first([acknowledgement.attribute("typeCode"), acknowledgement.at("typeCode").code()]) {
        "AA" | "CA" if ["", id].contains(&acknowledgement.at("targetMessage").sole_id()) => Ok(()),
        "AA" | "CA" => Err(invalid("", "the platform acknowledged another message")),
        "" => Err(invalid(&said, "the platform's answer is not an acknowledgement")),
        code => Err(invalid(&quoted(code), &quoted(acknowledgement.at("acknowledgementDetail/text").value()))),
    }
}
