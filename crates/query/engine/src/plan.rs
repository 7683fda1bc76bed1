//! Query plans.
//!
//! A plan is a list of stages. Each reads series from a source, transforms them one by one, and ends in a sink that
//! collects or aggregates them. An operation that needs all series of an operand at once, such as an aggregation or a
//! join, starts a new stage; all other operations run within a stage.

mod aggregation;
mod binary;
mod builder;
mod by_site;
mod call;
mod histogram;
mod info;
mod label;
mod narrowing;
mod projection;
mod push_down;
mod range;
mod scalar;
mod selector;

use std::sync::Arc;

use model::{Matcher, TimeRange};
use series::{Hints, Select};

use crate::aggregate::Aggregate;
use crate::buckets::Buckets;
use crate::grid::Grid;
use crate::identity::{Identity, Naming};
use crate::info::Info;
use crate::join::Join;
use crate::ledger::{Node, NodeId, Scope};
use crate::query::Extent;
use crate::range::RangeCall;
use crate::read::Reader;
use crate::scalar::{ScalarExpr, StageId};
use crate::vector::RowOp;
use crate::vector::sort::SortBy;

pub(crate) use builder::{Settings, plan};

/// A subquery may have this many steps even if the sample limit is lower. That is a month in seconds, with room to spare.
const ALWAYS_ALLOWED_STEPS: u64 = 5_000_000;

/// The plan of a query.
#[derive(Debug)]
pub(crate) struct Plan {
    pub(crate) naming: Naming,
    /// The lookback delta in ms.
    pub(crate) lookback_ms: i64,
    /// Whether a selector estimates samples within hourly aggregates.
    pub(crate) is_approximate: bool,
    pub(crate) extent: Extent,
    /// The regular expressions of functions.
    pub(crate) regexes: re2::Allowance,
    /// The distinct selections from storage.
    pub(crate) selections: Vec<Selection>,
    /// The stages; each comes after its dependencies.
    pub(crate) stages: Vec<Stage>,
    pub(crate) root: Root,
    pub(crate) nodes: Vec<Node>,
    /// The nodes that are scalars: one value at each step.
    pub(crate) scalar_nodes: Vec<NodeId>,
    pub(crate) scopes: Vec<Scope>,
}

impl Plan {
    /// Whether the query is refused before it begins, as `x[1y:1ms]` is.
    ///
    /// Prometheus counts only the steps that have a value against `max_samples`, and so does the ledger. But each step takes
    /// time and memory even if it is empty, so the number of steps needs a bound too.
    pub(crate) fn has_too_many_steps(&self, max_samples: u64) -> bool {
        self.scopes.iter().any(|scope| scope.grid.len() as u64 > max_samples.max(ALWAYS_ALLOWED_STEPS))
    }
}

/// The result of the query.
#[derive(Debug)]
pub(crate) enum Root {
    /// The table of a stage, over the steps of the query.
    Vector(StageId),
    Scalar(ScalarExpr),
    String(String),
    /// The samples of a range selector.
    Samples(RawSamples),
    /// The table of a stage, over the steps of a subquery.
    Subquery(StageId, Grid),
}

/// A range selector outside of any function.
#[derive(Clone, Debug)]
pub(crate) struct RawSamples {
    pub(crate) selection: usize,
    pub(crate) call: RangeCall,
}

/// A selection from storage.
#[derive(Clone, Debug)]
pub(crate) struct Selection {
    pub(crate) matchers: Arc<[Matcher]>,
    pub(crate) range: TimeRange,
    pub(crate) hints: Hints,
    /// The selector as written in the query.
    pub(crate) text: String,
}

/// A source of series, the operations on each series, and the sink that takes them all.
#[derive(Debug)]
pub(crate) struct Stage {
    pub(crate) source: Source,
    /// The steps of the series of the source.
    pub(crate) grid: Grid,
    /// The node that counts the values of the source, unless they are counted already.
    pub(crate) node: Option<NodeId>,
    pub(crate) operations: Vec<Operation>,
    pub(crate) sink: SinkPlan,
    /// The steps of the sink's result.
    pub(crate) sink_grid: Grid,
    /// The node that counts the values of the sink's result.
    pub(crate) sink_node: Option<NodeId>,
    /// The stages that must finish first.
    pub(crate) needs: Vec<StageId>,
    /// Matchers for its selection that are copied from the other operand of a join.
    pub(crate) narrowing: Vec<Matcher>,
}

/// An operation on each series of a stage.
#[derive(Debug)]
pub(crate) struct Operation {
    pub(crate) op: RowOp,
    /// The steps of the result.
    pub(crate) grid: Grid,
    /// The node that counts the values of the result, if they are counted.
    pub(crate) node: Option<NodeId>,
}

/// The source of a stage's series.
#[derive(Debug)]
pub(crate) enum Source {
    /// A selection from storage. With `only_statistics`, only the counts and sums of histograms are read.
    Select { selection: usize, reader: Reader, only_statistics: bool, args: Vec<ScalarExpr> },
    /// A range function of a stage's table, whose steps are those of the subquery.
    Subquery { stage: StageId, steps: Grid, call: RangeCall, args: Vec<ScalarExpr> },
    /// The table of a stage.
    Stage(StageId),
    /// The tables of two stages.
    Join { left: StageId, right: StageId, join: Join },
    /// A scalar as a series without labels.
    Vector(ScalarExpr),
    /// The table of a stage, extended with labels of info metrics, whose samples the node counts.
    Info { base: StageId, info: Arc<Info>, node: NodeId },
}

/// What a stage does with all of its series.
#[derive(Debug)]
pub(crate) enum SinkPlan {
    /// Keeps them.
    Collect,
    /// The value of the only series.
    Scalar,
    /// This series at the steps at which there is no other.
    Absent(Identity),
    Sort(SortBy),
    Aggregate(Box<Aggregate>, Option<ScalarExpr>),
    /// Quantiles or fractions of histograms.
    Buckets(Box<Buckets>, Vec<ScalarExpr>),
}

impl Selection {
    /// The request to storage.
    pub(crate) fn question(&self) -> Select {
        let Self { matchers, range, hints, .. } = self.clone();
        Select { matchers, range, hints }
    }
}

impl Source {
    fn needs(&self) -> Vec<StageId> {
        let mut needs = Vec::new();
        match self {
            Self::Select { args, .. } => args.iter().for_each(|arg| arg.needs(&mut needs)),
            Self::Subquery { stage, args, .. } => {
                needs.push(*stage);
                args.iter().for_each(|arg| arg.needs(&mut needs));
            }
            Self::Stage(stage) | Self::Info { base: stage, .. } => needs.push(*stage),
            Self::Join { left, right, .. } => needs.extend([*left, *right]),
            Self::Vector(value) => value.needs(&mut needs),
        }
        needs
    }
}

impl SinkPlan {
    fn needs(&self) -> Vec<StageId> {
        let mut needs = Vec::new();
        match self {
            Self::Collect | Self::Scalar | Self::Absent(_) | Self::Sort(_) => {}
            Self::Aggregate(_, parameter) => parameter.iter().for_each(|scalar| scalar.needs(&mut needs)),
            Self::Buckets(_, scalars) => scalars.iter().for_each(|scalar| scalar.needs(&mut needs)),
        }
        needs
    }
}
