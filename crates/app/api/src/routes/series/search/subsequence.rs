//! Scores a term whose characters occur in order in a string.

/// The maximum score of a string that is not equal to the term.
const INEXACT: f64 = 0.999;

/// The score of a term: 1 if it is equal to the string, 0 if its characters do not all occur in order.
///
/// Each run of consecutive characters adds the square of its length; gaps before, between and (by half) after them
/// reduce the score by their fraction of the string.
pub(super) fn subsequence_score(term: &str, text: &str) -> f64 {
    if term == text || term.is_empty() {
        return 1.0;
    }
    if term.len() > text.len() {
        return 0.0;
    }
    if term.is_ascii() && text.is_ascii() {
        return best_score(term.as_bytes(), text.as_bytes());
    }
    let term: Vec<char> = term.chars().collect();
    let text: Vec<char> = text.chars().collect();
    best_score(&term, &text)
}

/// The best score over all start positions. Each match is greedy.
fn best_score<C: PartialEq>(term: &[C], text: &[C]) -> f64 {
    let Some(last_start) = text.len().checked_sub(term.len()) else { return 0.0 };
    let mut best = -1.0;
    for start in (0..=last_start).filter(|start| text[*start] == term[0]) {
        // If the rest of the term does not occur after this start, it does not occur after later ones.
        let Some(score) = score_from(start, term, text) else { break };
        best = score.max(best);
    }
    if best < 0.0 { 0.0 } else { best / (term.len() * term.len()) as f64 * INEXACT }
}

fn score_from<C: PartialEq>(start: usize, term: &[C], text: &[C]) -> Option<f64> {
    // This order of operations gives the same rounding as in Prometheus.
    let share = 1.0 / text.len() as f64;
    let mut score = 0.0;
    let mut at = start;
    let mut matched = 0;
    let mut run_end = 0;
    while matched < term.len() {
        let run_start = at + text[at..].iter().position(|c| *c == term[matched])?;
        let run = text[run_start..].iter().zip(&term[matched..]).take_while(|(a, b)| a == b).count();
        if run_start > run_end {
            score -= (run_start - run_end) as f64 * share;
        }
        score += (run * run) as f64;
        matched += run;
        run_end = run_start + run;
        at = run_end;
    }
    if text.len() > run_end {
        score -= (text.len() - run_end) as f64 * share * 0.5;
    }
    Some(score)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_count_more_than_single_characters() {
        for (term, text, expected) in [
            ("", "a", 1.0),
            ("a", "", 0.0),
            ("abc", "abc", 1.0),
            ("abc", "acb", 0.0),
            ("éa", "ea", 0.0),
            ("ab", "abc", (4.0 - 1.0 / 3.0 * 0.5) / 4.0 * INEXACT),
            ("ac", "abc", (1.0 - 1.0 / 3.0 + 1.0) / 4.0 * INEXACT),
            ("éc", "ébc", (1.0 - 1.0 / 3.0 + 1.0) / 4.0 * INEXACT),
            // The second start position is better.
            ("ab", "axab", (-2.0 * 0.25 + 4.0) / 4.0 * INEXACT),
            // The gap is so large that the score is 0.
            ("a", "xxxa", (-3.0 * 0.25 + 1.0) / 1.0 * INEXACT),
        ] {
            assert_eq!(subsequence_score(term, text), expected, "{term} in {text}");
        }
    }
}
