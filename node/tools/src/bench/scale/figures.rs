//! The figures of one aged node, and the table that compares two.

struct Figure {
    name: String,
    unit: &'static str,
    value: f64,
}

#[derive(Default)]
pub struct Figures {
    measured: Vec<Figure>,
    pub failed_steps: Vec<String>,
}

impl Figures {
    /// Prints the figure at once, so that a run that is cut short keeps it.
    pub fn add(&mut self, name: &str, value: f64, unit: &'static str) {
        println!("  {name:<54}{value:>14.2} {unit}");
        self.measured.push(Figure { name: name.to_owned(), unit, value });
    }

    /// Reports a step that has failed. The figures that it took before remain.
    pub fn note(&mut self, step: &str, outcome: anyhow::Result<()>) {
        if let Err(error) = outcome {
            eprintln!("  FAILED {step}: {error:#}");
            self.failed_steps.push(step.to_owned());
        }
    }

    fn value_of(&self, name: &str) -> Option<f64> {
        self.measured.iter().find(|figure| figure.name == name).map(|figure| figure.value)
    }
}

/// A dash stands for a figure whose step failed, and for a ratio to zero.
pub fn print_table(tenth: &Figures, whole: &Figures) {
    let cell = |value: Option<f64>| value.map_or_else(|| "-".to_owned(), |value| format!("{value:.2}"));
    println!("\n{:<56}{:>14}{:>14}{:>8}", "", "a tenth", "the whole", "ratio");
    let only_at_a_tenth = tenth.measured.iter().filter(|figure| whole.value_of(&figure.name).is_none());
    for Figure { name, unit, .. } in whole.measured.iter().chain(only_at_a_tenth) {
        let small = tenth.value_of(name);
        let large = whole.value_of(name);
        let ratio = small.filter(|small| *small > 0.0).zip(large).map(|(small, large)| large / small);
        let label = if unit.is_empty() { name.clone() } else { format!("{name} ({unit})") };
        println!("{label:<56}{:>14}{:>14}{:>8}", cell(small), cell(large), cell(ratio));
    }
}
