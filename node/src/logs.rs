//! Sets up the log on standard error, as text or as one JSON object a line.

use std::fmt;
use std::io::IsTerminal;

use serde::Serialize;
use serde_json::{Map, Value};
use tessera_base::say;
use tessera_base::time::{now_ms, rfc3339_ms};
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

use crate::cli::LogFormat;

/// openraft warns several times a second about a node that is away; the core's network logs its loss and its return.
const FILTER_DEFAULT: &str = "info,openraft=error,libp2p=warn,libp2p_gossipsub=error,object_store=warn";

pub fn init(format: LogFormat, is_quiet: bool) {
    let default = if is_quiet { "warn" } else { FILTER_DEFAULT };
    let filter = EnvFilter::try_from_env("TESSERA_LOG").unwrap_or_else(|_| default.into());
    let builder = tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr);
    match format {
        LogFormat::Text => builder.with_ansi(std::io::stderr().is_terminal()).init(),
        LogFormat::Json => {
            builder.event_format(Json).init();
            std::panic::set_hook(Box::new(|panic| write_error("panic", panic.to_string())));
        }
    }
}

/// Writes the error with which the program ends, whatever the filter is.
pub fn fatal(format: LogFormat, error: &anyhow::Error) {
    match format {
        LogFormat::Text => say::error(&format!("tessera: {}", say::localised(&say::coded(error)))),
        LogFormat::Json => write_error("tessera", say::whole(error)),
    }
}

fn write_error(target: &str, message: String) {
    eprintln!("{}", Line { message, ..Line::new("ERROR", target) });
}

#[derive(Serialize)]
struct Line {
    timestamp: String,
    level: &'static str,
    target: String,
    message: String,
    fields: Map<String, Value>,
}

impl Line {
    fn new(level: &'static str, target: &str) -> Self {
        let (timestamp, target) = (rfc3339_ms(now_ms()), target.to_owned());
        Self { timestamp, level, target, message: String::new(), fields: Map::new() }
    }

    fn put(&mut self, field: &Field, value: impl Into<Value>) {
        // Libraries that use the `log` crate pass their origin as fields.
        match (field.name(), value.into()) {
            ("message", Value::String(text)) => self.message = text,
            ("log.target", Value::String(text)) => self.target = text,
            (name, _) if name.starts_with("log.") => {}
            (name, value) => drop(self.fields.insert(name.to_owned(), value)),
        }
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}

impl Visit for Line {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.put(field, format!("{value:?}"));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.put(field, value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.put(field, value);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.put(field, value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.put(field, value);
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.put(field, value);
    }
}

struct Json;

impl<S: Subscriber + for<'a> LookupSpan<'a>, N: for<'a> FormatFields<'a> + 'static> FormatEvent<S, N> for Json {
    fn format_event(&self, _: &FmtContext<'_, S, N>, mut writer: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        let mut line = Line::new(event.metadata().level().as_str(), event.metadata().target());
        event.record(&mut line);
        writeln!(writer, "{line}")
    }
}
