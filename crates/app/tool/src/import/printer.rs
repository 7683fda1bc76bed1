//! Prints the course and the result of an import.

use std::io::IsTerminal;
use std::time::Duration;

use import::{Estimate, Event, Plan, Summary};
use stdx::{ByteSize, Clock, Instant, without_url_secrets};

/// The pause between two lines of progress in a terminal, where each replaces the one before it, and in a log.
const TERMINAL_PAUSE: Duration = Duration::from_millis(250);
const LOG_PAUSE: Duration = Duration::from_secs(10);
/// Returns to the start of the line, and erases it.
const ERASE_LINE: &str = "\r\x1b[K";

/// Prints events: progress and failures to standard error, and the others to standard output.
pub(super) struct Printer {
    clock: Clock,
    is_terminal: bool,
    last_progress: Instant,
}

impl Printer {
    pub(super) fn new(clock: Clock) -> Self {
        Self { is_terminal: std::io::stderr().is_terminal(), last_progress: clock.now(), clock }
    }

    pub(super) fn print(&mut self, event: Event) {
        if let Event::Progress(_) = event {
            let pause = if self.is_terminal { TERMINAL_PAUSE } else { LOG_PAUSE };
            if self.clock.now() - self.last_progress < pause {
                return;
            }
            self.last_progress = self.clock.now();
        }
        self.erase();
        match event {
            Event::Progress(progress) => eprint!("{progress}{}", if self.is_terminal { "" } else { "\n" }),
            Event::Day(day) => println!("{day}"),
            Event::Note(note) => println!("Note: {}.", without_url_secrets(&note)),
            Event::Failure(failure) | Event::Expired(failure) => {
                eprintln!("Error: {}.", without_url_secrets(&failure))
            }
        }
    }

    fn erase(&self) {
        if self.is_terminal {
            eprint!("{ERASE_LINE}");
        }
    }
}

impl Drop for Printer {
    fn drop(&mut self) {
        self.erase();
    }
}

fn days(count: usize) -> String {
    if count == 1 { "1 day".to_owned() } else { format!("{count} days") }
}

/// Prints what has become of the samples of the source.
pub(super) fn print_result(summary: &Summary) {
    if summary.days > 0 {
        println!("Imported {} samples of {}.", summary.stored, days(summary.days));
    }
    for (name, samples) in [
        ("source:", summary.read()),
        ("stored:", summary.stored - summary.aggregated),
        ("stored as aggregates:", summary.aggregated),
        ("already stored:", summary.stored_before),
        ("duplicates:", summary.repeated),
        ("of another replica:", summary.replicated),
        ("left out:", summary.left_out),
    ] {
        if samples > 0 {
            println!("  {name:<21} {samples:>14} samples");
        }
    }
    if summary.days > 0 && summary.failures.is_empty() {
        // A day whose checksums differ is an error, and is not added to the cluster.
        println!("The counts and checksums of source and result match, and a query returns every stored sample.");
    }
    print_rest(summary);
}

/// Prints the result of a dry run.
pub(super) fn print_cost(summary: &Summary, estimate: Option<Estimate>, has_selectors: bool) {
    if summary.stored > 0 {
        let samples = summary.stored;
        let bound = if has_selectors && estimate.is_some() { "at most" } else { "about" };
        println!("The import would add {bound} {samples} samples of {}.", days(summary.days));
        let [bucket, scratch] =
            [samples, estimate.map_or(samples, |estimate| estimate.scratch_samples.min(samples.saturating_mul(2)))]
                .map(|samples| ByteSize(Plan::stored_bytes(samples)).rounded());
        let read = estimate.map(|estimate| format!("read up to {}, and ", ByteSize(estimate.source_bytes).rounded()));
        println!(
            "It would {}need up to {bucket} in the bucket and {scratch} in the scratch directory.",
            read.unwrap_or_default()
        );
    }
    print_rest(summary);
    println!("This was a dry run: nothing is changed.");
}

fn print_rest(summary: &Summary) {
    if summary.repeated > 0 {
        println!("Left out {} samples that repeat a timestamp of their series.", summary.repeated);
    }
    if summary.imported_before > 0 {
        println!("Skipped {} that the cluster has already.", days(summary.imported_before));
    }
    if summary.beyond_retention > 0 {
        println!("Skipped {} that the retention would delete at once.", days(summary.beyond_retention));
    }
    if summary.days + summary.imported_before + summary.beyond_retention + summary.failures.len() == 0 {
        println!("The source has no samples in this time range that match.");
    }
    if !summary.failures.is_empty() {
        eprintln!("The import is incomplete:");
        summary.failures.iter().for_each(|failure| eprintln!("  {}", without_url_secrets(failure)));
    }
}
