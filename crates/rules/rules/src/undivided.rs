//! Why a rule is evaluated for all sites together.

/// Why the results for one site may depend on the series of another.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Undivided {
    /// The group has a limit.
    #[error("the group's limit counts for all sites together")]
    Limit,
    /// A rule sets the label of the site.
    #[error("rule {rule} sets the label {label}")]
    SetsLabel {
        /// The name of the rule.
        rule: String,
        /// The label.
        label: String,
    },
    /// A part of an expression mixes sites, or has results of no site.
    #[error("in rule {rule}, {part} does not preserve the label {label}")]
    Expression {
        /// The name of the rule.
        rule: String,
        /// The beginning of that part.
        part: String,
        /// The label.
        label: String,
    },
    /// The rule reads an undivided rule of its group or is read by one, directly or through other rules of the group.
    #[error("it shares results with the undivided rule {rule} of its group")]
    Neighbour {
        /// The name of the rule that mixes sites.
        rule: String,
    },
}
