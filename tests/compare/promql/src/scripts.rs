//! Writes random range queries with the results of Prometheus as a test script, for a whole cluster.

use engine::QueryTimes;

use crate::report::eval_command;
use crate::{Data, Dice, Mode, OracleError, Pair, random_query};

/// The number of queries per script: starting a cluster costs more than querying it.
const QUERIES: usize = 200;

/// A script that loads random series, and runs random range queries over them.
///
/// It has only the queries that pass in our engine over series in memory. The others have results that scripts can't express, or
/// differences that a [`Campaign`](crate::Campaign) is for.
///
/// # Errors
/// If the series can't be stored, or the oracle exits.
pub fn random_script(pair: &mut Pair, dice: &mut Dice) -> Result<String, OracleError> {
    let data = Data::random(dice);
    pair.load(&data)?;
    let mut script = data.to_string();
    for _ in 0..QUERIES {
        let query = random_query(dice);
        let start = dice.within(0..10) * 30_000;
        let step = [15_000, 30_000, 47_123, 60_000, 400_000][dice.index(5)];
        let times = QueryTimes::Range { start, end: start + dice.within(600_000..1_800_000), step };
        let (expected, _) = pair.ask_loaded(&query, times, Mode::default())?;
        let command = eval_command(&query, times, &expected);
        if pair.passes(&command) {
            script.push_str(&command);
            script.push('\n');
        }
    }
    Ok(script)
}
