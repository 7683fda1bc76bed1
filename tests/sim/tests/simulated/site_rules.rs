//! The rules of sites whose links are cut and slowed, while rulers are killed and added.

/// `SITE_SEEDS=100` tries more.
#[test]
fn each_site_has_the_results_of_the_model() {
    let count = std::env::var("SITE_SEEDS").map_or(3, |text| text.parse().unwrap());
    let fault_of = |seed| sim::simulate_sites(seed).err().map(|fault| format!("seed {seed}: {fault:#}"));
    let faults: Vec<String> = (0..count).filter_map(fault_of).collect();
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}
