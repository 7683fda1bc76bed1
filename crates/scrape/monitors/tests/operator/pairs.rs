//! Objects with the operator's own configuration for them.

use std::fs;

use crate::cluster::{Cluster, difference, scraping, unselected};

#[test]
fn pairs_are_translated_as_by_the_operator() {
    let inputs = testkit::shared_files("corpus/crds/pairs", ".input.yaml");
    testkit::check_cases("pairs of prometheus-operator", &inputs, |input| {
        let name = input.file_name().unwrap().to_string_lossy().replace(".input.yaml", "");
        let golden = input.with_file_name(format!("../golden/{name}.golden.yaml"));
        let golden = fs::read_to_string(golden).map_err(|error| format!("{name}: {error}"))?;
        let cluster = Cluster::from_yaml(&fs::read_to_string(input).unwrap()).map_err(|error| error.to_string())?;
        let ours = cluster.translate(&unselected()).map_err(|error| error.to_string())?;
        match difference(&scraping(&ours.to_yaml()), &scraping(&golden)) {
            None => Ok(()),
            Some(difference) => Err(format!("{name}{difference}")),
        }
    });
}
