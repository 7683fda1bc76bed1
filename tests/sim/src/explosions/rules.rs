//! A ruler that records the series of an offer. Its input does not grow: `count_values` turns computed numbers into label values.

use engine::EngineOptions;
use ring::SITE_LABEL;
use ruler::Ruler;
use rules::Context;
use serde_json::json;

use super::offer::{Offer, Phase, STEP, STEP_FACTOR};
use super::pusher::Pusher;
use super::sender::{METRIC, NUMBER_LABEL, Stream};
use crate::Outsider;
use crate::rulers::process::{Alertmanager, config, parse, start};
use crate::simulation::Shared;

/// The metric of the input. Its series have the numbers from 0 on.
const INPUT: &str = "rule_input";
/// The number of series of the input, which is the most that one rule records.
const INPUT_SERIES: u32 = 300;

pub(super) struct Recorder {
    stream: Stream,
    input: Pusher,
    process: Outsider,
    ruler: Ruler,
}

impl Recorder {
    pub(super) fn start(shared: &Shared, stream: &Stream) -> Self {
        let input_series = INPUT_SERIES.min(stream.offer.last_phase().most);
        let offer = Offer::new(&shared.clock, Phase::constant(0, 0..input_series));
        let input = Stream { job: "input", offer, has_pod_per_series: false, ..stream.clone() };
        let world = &shared.world;
        let alertmanager = Alertmanager::new(&shared.clock);
        let (process, ruler) =
            start(world, world.outsider(), config(0, &stream.tenant), EngineOptions::default(), &alertmanager);
        let recorder =
            Self { stream: stream.clone(), input: Pusher::start(shared, input, INPUT, None), process, ruler };
        recorder.load_rules();
        recorder
    }

    /// Replaces the rules by those for the last phase of the offer.
    pub(super) fn load_rules(&self) {
        let Stream { tenant, job, offer, .. } = &self.stream;
        let phase = offer.last_phase();
        let rule =
            |offset| json!({"record": METRIC, "expr": expression(offer, &phase, offset), "labels": {"job": job}});
        let rules: Vec<_> = (0..phase.most).step_by(INPUT_SERIES as usize).map(rule).collect();
        let name = format!("from-step-{}", phase.steps.start);
        let file = json!({"groups": [{"name": name, "interval": format!("{}s", STEP.as_secs()), "rules": rules}]});
        self.ruler.apply(tenant, parse(&file.to_string()), Context::default(), &[]);
    }

    /// The error of a rule whose series were refused in its last evaluation.
    pub(super) fn refusal(&self) -> Option<String> {
        let rules = self.ruler.groups(&self.stream.tenant).into_iter().flat_map(|group| group.rules);
        rules.map(|rule| rule.last_error).find(|error| error.contains("series were refused"))
    }

    pub(super) async fn stop(self) {
        self.input.stop().await;
        self.process.stop().await;
    }
}

/// [`Offer::series_in`] as PromQL, for as many series as the input has, from the series at `offset` within each step on.
fn expression(offer: &Offer, phase: &Phase, offset: u32) -> String {
    let Phase { steps, initial, replaced, added, most } = phase;
    let step = format!("scalar(floor(vector((time() - {}) / {})))", offer.start_ms / 1000, STEP.as_secs());
    let age = format!("({step} - {})", steps.start);
    let is_in_phase = format!("({age} >= bool 0) * ({step} < bool {})", steps.end);
    let count = format!("({} + {age} * {added}) * {is_in_phase}", initial.len());
    let position = format!("({INPUT} % {STEP_FACTOR} + {offset} < {most} < {count})");
    let number = format!("({position} + {} + {age} * {replaced})", initial.start);
    // The result of `count_values` is 1, so the product has its labels and the value of the other factor.
    let keys = format!("{SITE_LABEL}, position");
    let keyed = format!(r#"label_replace({number}, "position", "$1", "{NUMBER_LABEL}", "(.*)")"#);
    format!(
        r#"sum by ({SITE_LABEL}, {NUMBER_LABEL}) (count_values by ({keys}) ("{NUMBER_LABEL}", {keyed})
           * on ({keys}) group_left () ({keyed} + {step} * {STEP_FACTOR}))"#
    )
}
