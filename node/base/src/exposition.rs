//! Writes the Prometheus text format 0.0.4, which every Prometheus version and `promtool check metrics` read.

use std::fmt::Display;

pub const MEDIA_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Every name gets the prefix `tessera_`.
#[derive(Default)]
pub struct Exposition(pub String);

impl Exposition {
    /// Begins a family. `kind` is `gauge`, `counter` or `histogram`.
    pub fn family(&mut self, kind: &str, name: &str, help: &str) {
        self.0 += &format!("# HELP tessera_{name} {help}\n# TYPE tessera_{name} {kind}\n");
    }

    pub fn sample(&mut self, name: &str, labels: &[(&str, &str)], value: impl Display) {
        let escape = |text: &str| text.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n");
        let labels: Vec<String> = labels.iter().map(|(key, text)| format!("{key}=\"{}\"", escape(text))).collect();
        let labels = if labels.is_empty() { String::new() } else { format!("{{{}}}", labels.join(",")) };
        self.0 += &format!("tessera_{name}{labels} {value}\n");
    }

    pub fn gauge(&mut self, name: &str, help: &str, value: impl Display) {
        self.family("gauge", name, help);
        self.sample(name, &[], value);
    }

    pub fn counter(&mut self, name: &str, help: &str, value: u64) {
        self.family("counter", name, help);
        self.sample(name, &[], value);
    }

    pub fn flag(&mut self, name: &str, help: &str, value: bool) {
        self.gauge(name, help, u8::from(value));
    }

    /// A family with one label. It is a counter if its name ends in `_total`.
    pub fn by<L: AsRef<str>, V: Display>(
        &mut self,
        label: &str,
        name: &str,
        help: &str,
        values: impl IntoIterator<Item = (L, V)>,
    ) {
        self.family(if name.ends_with("_total") { "counter" } else { "gauge" }, name, help);
        values.into_iter().for_each(|(text, value)| self.sample(name, &[(label, text.as_ref())], value));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn label_values_are_escaped() {
        let mut out = Exposition::default();
        out.by("node", "faults_total", "Faults.", [("a\"\\\n", 2)]);
        let expected = "# HELP tessera_faults_total Faults.\n# TYPE tessera_faults_total counter\n\
                        tessera_faults_total{node=\"a\\\"\\\\\\n\"} 2\n";
        assert_eq!(out.0, expected);
    }
}
