//! The values of `--role`.

use clap::ValueEnum;
use clap::builder::PossibleValue;
use transport::Role;

/// A value of `--role`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RoleFlag {
    All,
    One(Role),
}

impl RoleFlag {
    /// Whether it starts a role.
    pub(crate) fn includes(self, role: Role) -> bool {
        match self {
            Self::All => !matches!(role, Role::Gateway | Role::Operator),
            Self::One(own) => own == role,
        }
    }
}

impl ValueEnum for RoleFlag {
    fn value_variants<'a>() -> &'a [Self] {
        use Role::{Compactor, Gateway, Ingester, Querier, Receiver, Ruler, Scraper};
        use RoleFlag::{All, One};
        &[All, One(Scraper), One(Ingester), One(Querier), One(Ruler), One(Receiver), One(Compactor), One(Gateway)]
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        let Self::One(role) = self else {
            let help = "All roles except for gateway. Samples are received only by protocols whose flag is set";
            return Some(PossibleValue::new("all").help(help));
        };
        let help = match role {
            Role::Scraper => "Scrapes its share of the targets",
            Role::Ingester => "Stores shards",
            Role::Querier => "Answers queries, and sends its share of `remote_write`",
            Role::Ruler => "Evaluates its share of the rule groups, and sends alerts",
            Role::Receiver => {
                "Receives samples by remote write, OTLP over HTTP and Influx line protocol, and by other protocols whose flag \
                 is set"
            }
            Role::Compactor => "Merges blocks into runs. While there is none, ingesters do that",
            Role::Gateway => "Connects scrapers of other networks to the cluster",
            // `ringwood ctl` has this role, and no server.
            Role::Operator => return None,
        };
        Some(PossibleValue::new(role.name()).help(help))
    }
}
