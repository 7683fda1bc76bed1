//! Operands that several instant queries have in common, such as the rules of a group.

use std::collections::HashMap;
use std::sync::Arc;

use futures::FutureExt;
use futures::lock::Mutex;
use promql::{Descend, Expr};
use series::{Budget, Charge, GroupOrder, QueryError};

use super::outputs::Outputs;
use super::stage::{Done, ReadyStage};
use super::{Run, Selected};
use crate::plan::{SinkPlan, Source};
use crate::read::{Reader, Reading};
use crate::scalar::StageId;
use crate::sink::Output;
use crate::table::Table;

/// The aggregations and selectors that occur several times in some queries.
#[derive(Debug, Default)]
pub struct Repeated {
    /// Their numbers, by their text in a query.
    numbers: HashMap<String, usize>,
}

impl Repeated {
    /// Finds them in expressions, each of which comes with its text.
    pub fn of<'a>(queries: impl Iterator<Item = (&'a str, &'a Expr)>) -> Self {
        let mut spellings: HashMap<String, Vec<String>> = HashMap::new();
        for (text, expr) in queries {
            expr.walk(&mut |part, _| match part {
                Expr::Aggregation(it)
                    if it.param.is_none() && selector_count(&it.expr) == 1 && !aggregates(&it.expr) =>
                {
                    let form = format!("{:?} {:?} {}", it.op, it.grouping, it.expr.without_parens());
                    spellings.entry(form).or_default().push(it.span.of(text).to_owned());
                    Descend::Over
                }
                Expr::Vector(selector) => {
                    spellings.entry(selector.to_string()).or_default().push(selector.to_string());
                    Descend::Over
                }
                _ => Descend::Into,
            });
        }
        let repeated = spellings.into_values().filter(|texts| texts.len() > 1).enumerate();
        Self {
            numbers: repeated.flat_map(|(number, texts)| texts.into_iter().map(move |text| (text, number))).collect(),
        }
    }
}

fn count(expr: &Expr, test: impl Fn(&Expr) -> bool) -> usize {
    let mut count = 0;
    expr.walk(&mut |part, _| {
        count += usize::from(test(part));
        if count > 1 { Descend::Stop } else { Descend::Into }
    });
    count
}

fn selector_count(expr: &Expr) -> usize {
    count(expr, |part| part.selector().is_some())
}

fn aggregates(expr: &Expr) -> bool {
    count(expr, |part| matches!(part, Expr::Aggregation(_))) > 0
}

/// The values of repeated operands, for instant queries with the same time, options and storage. A query that takes a value from
/// here lacks its annotations and statistics. Errors are not shared.
#[derive(Debug)]
pub struct SharedOperands {
    repeated: Arc<Repeated>,
    /// For each operand, its value in any order, and that in the order of its first series.
    values: Vec<[Mutex<Option<Arc<Value>>>; 2]>,
    budget: Budget,
}

#[derive(Debug)]
struct Value {
    table: Table,
    charge: Charge,
}

impl SharedOperands {
    /// Keeps values as far as they fit into a budget.
    pub fn new(repeated: Arc<Repeated>, budget: Budget) -> Self {
        Self { values: repeated.numbers.iter().map(|_| Default::default()).collect(), repeated, budget }
    }
}

impl Run {
    /// Like [`Self::obtain`], but the stage of a repeated operand is run at once, and by one query only.
    pub(super) async fn obtain_or_share(&self, selection: usize) -> Result<Selected, QueryError> {
        let Some((shared, (stage, number))) = self.shared.as_ref().zip(self.repeated_stage(selection)) else {
            return self.obtain(selection).await;
        };
        let [unordered, ordered] = &shared.values[number];
        let is_pushable = self.plan.pushable_stage(selection).is_some();
        let value = if is_pushable && self.group_order(stage) == GroupOrder::Any { unordered } else { ordered };
        let mut value = value.lock().await;
        if let Some(known) = value.clone() {
            let charge = self.budget.charge(known.charge.bytes(), || self.plan.selections[selection].text.clone())?;
            self.workload.add_inputs(known.table.len());
            let output = self.workload.run(move || Output::Table(known.table.clone())).await;
            return Ok(Selected::Done(vec![Done { stage, output, charge, records: Vec::new() }]));
        }
        let done = self.run_alone(selection, stage).boxed().await?;
        if let [Done { output: Output::Table(table), .. }] = &done[..]
            && table.has_only_floats()
            && let Ok(charge) = shared.budget.charge(table.size_bytes() as u64, String::new)
        {
            *value = Some(Arc::new(Value { table: table.clone(), charge }));
        }
        Ok(Selected::Done(done))
    }

    async fn run_alone(&self, selection: usize, stage: StageId) -> Result<Vec<Done>, QueryError> {
        let stage = ReadyStage::new(&self.plan, stage, &Outputs::new(self.plan.stages.len()), &self.budget)?;
        match self.push_down(selection, &self.storage).await? {
            Some(partials) => self.merge_parts(stage, partials).await,
            None => self.scan(selection, vec![stage], self.select(&self.plan.selections[selection]).await?).await,
        }
    }

    /// The only stage of a selection, and the number of the repeated operand whose value it computes.
    fn repeated_stage(&self, selection: usize) -> Option<(StageId, usize)> {
        let shared = self.shared.as_ref()?;
        // A tenant's limit of series counts those of each rule.
        if self.meter.is_some() || self.plan.scopes.len() > 1 || !self.narrowing(selection).is_empty() {
            return None;
        }
        let id = self.plan.only_user(selection)?;
        let stage = Some(&self.plan.stages[id]).filter(|stage| stage.needs.is_empty())?;
        let Source::Select { reader, only_statistics: false, .. } = &stage.source else { return None };
        let text = match (&stage.sink, reader, &stage.operations[..]) {
            (SinkPlan::Aggregate(aggregate, _), ..) => aggregate.span.of(&self.pushing.as_ref()?.query.text),
            (SinkPlan::Collect, Reader::Instant { what: Reading::Value, .. }, []) => {
                &self.plan.selections[selection].text
            }
            _ => return None,
        };
        Some((id, *shared.repeated.numbers.get(text)?))
    }
}
