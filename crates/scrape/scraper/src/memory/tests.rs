use std::pin::pin;
use std::time::Duration;

use futures::FutureExt;

use super::*;

const MIB: usize = 1 << 20;
const INTERVAL: Duration = Duration::from_secs(15);

fn memory(budget_mib: u64) -> ScrapeMemory {
    ScrapeMemory::new(MemoryLimits { budget: ByteSize::mib(budget_mib), process: ByteSize::gib(1) }, || None)
}

/// Scrapes a page whose series need `bytes` line by line, of which the target keeps an eighth. Returns the most that it has used.
fn scrape(target: &mut TargetMemory, bytes: usize) -> Result<u64, (u64, MemoryError)> {
    let mut charge = target.charge();
    charge.hold_usual().now_or_never().expect("no other scrape is running");
    match (1..=64).try_for_each(|step| charge.set_series(bytes * step / 64)) {
        Ok(()) => {
            target.note_success(&charge, bytes as u64 / 8);
            Ok(charge.peak())
        }
        Err(error) => Err((charge.peak(), target.note_failure(&charge, error, INTERVAL))),
    }
}

fn known_target(memory: &ScrapeMemory, bytes: usize) -> TargetMemory {
    let mut target = TargetMemory::new(memory);
    scrape(&mut target, bytes).unwrap();
    target
}

#[test]
fn one_page_may_take_most_of_the_budget() {
    let memory = memory(100);
    let mut target = known_target(&memory, 85 * MIB);
    assert!(scrape(&mut target, 85 * MIB).is_ok());
    assert!(scrape(&mut target, 101 * MIB).is_err());
    drop(target);
    assert_eq!(memory.used(), 0);
}

#[test]
fn many_pages_that_explode_leave_room_for_known_and_new_targets() {
    let memory = memory(384);
    let mut large = known_target(&memory, 100 * MIB);
    let mut exploding = Vec::from_iter((0..200).map(|_| known_target(&memory, 50_000)));
    for _ in 0..20 {
        let failed = exploding.iter_mut().map(|target| scrape(target, 20 * MIB)).filter(Result::is_err).count();
        assert!((50..150).contains(&failed), "{failed}");
        assert!(scrape(&mut large, 105 * MIB).is_ok());
        assert!(scrape(&mut TargetMemory::new(&memory), MIB).is_ok());
        assert!(memory.used() + 105 * MIB as u64 <= 384 * MIB as u64);
    }
    exploding.iter_mut().for_each(|target| assert!(scrape(target, 50_000).is_ok()));
    assert!(memory.used() < 20 * MIB as u64, "{}", memory.used());
}

#[test]
fn slow_growth_ends_within_the_budget() {
    let memory = memory(100);
    let mut steady = known_target(&memory, 10 * MIB);
    let mut growing = Vec::from_iter((0..50).map(|_| known_target(&memory, MIB)));
    let mut bytes = MIB;
    while bytes < 100 * MIB {
        bytes += bytes / 50;
        let failed = growing.iter_mut().map(|target| scrape(target, bytes)).filter(Result::is_err).count();
        assert!(if bytes < 8 * MIB { failed == 0 } else { bytes < 30 * MIB || failed == 50 }, "{failed} at {bytes}");
        assert!(scrape(&mut steady, 10 * MIB).is_ok());
        assert!(scrape(&mut TargetMemory::new(&memory), 100_000).is_ok(), "{bytes}");
        assert!(memory.used() < 90 * MIB as u64);
    }
}

#[test]
fn a_page_that_keeps_failing_is_seldom_read_in_full_and_its_rollback_succeeds_at_once() {
    let memory = memory(100);
    let mut target = known_target(&memory, 30 * MIB);
    let failures = Vec::from_iter((0..13).map(|_| scrape(&mut target, 200 * MIB).unwrap_err()));
    let full = Vec::from_iter((0..13).filter(|at| failures[*at].0 > 40 * MIB as u64));
    assert_eq!(full, [0, 1, 3, 7, 11]);
    assert_eq!(failures[12].1, failures[11].1);
    assert!(scrape(&mut target, 30 * MIB).is_ok());
}

#[test]
fn known_targets_wait_for_each_other_and_displace_growing_ones() {
    let memory = memory(100);
    let [first, second, small] = [50 * MIB, 50 * MIB, 100_000].map(|bytes| known_target(&memory, bytes));
    let (mut running, mut next) = (first.charge(), second.charge());
    running.hold_usual().now_or_never().unwrap();
    let mut growing = TargetMemory::new(&memory).charge();
    growing.set_page(5 * MIB).unwrap();
    assert!(growing.is_large_and_growing() && growing.displaced().now_or_never().is_none());
    let mut waiting = pin!(next.hold_usual());
    assert!((&mut waiting).now_or_never().is_none());
    assert!(growing.displaced().now_or_never().is_some() && growing.set_page(7 * MIB).is_err());
    assert!(small.charge().hold_usual().now_or_never().is_some());
    drop(running);
    assert!(waiting.now_or_never().is_some());
}

#[test]
fn a_full_process_and_a_smaller_budget_stop_only_growth() {
    let limits = MemoryLimits { budget: ByteSize::mib(100), process: ByteSize::mib(200) };
    let memory =
        ScrapeMemory::new(limits, || Some(Resident { anonymous: ByteSize::mib(100), mapped: ByteSize::mib(500) }));
    let mut target = known_target(&memory, 20 * MIB);
    memory.set_limits(MemoryLimits { process: ByteSize::mib(150), ..limits });
    let (_, error) = scrape(&mut target, 30 * MIB).unwrap_err();
    assert!(error.to_string().ends_with("while the process already uses 150.0 MiB"), "{error}");
    assert!(scrape(&mut TargetMemory::new(&memory), 100_000).is_ok());
    memory.set_limits(MemoryLimits { budget: ByteSize::mib(10), ..limits });
    assert!(scrape(&mut target, 20 * MIB).is_ok());
}
