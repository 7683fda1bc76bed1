//! The logger of a process, of which there is only one.

use telemetry::{LogFormat, check_log_level, init_logging, log_repeats, recent_log, set_log_level, take_events};

#[test]
fn levels_formats_repeats_and_events() {
    let count = |text: &str| recent_log().matches(text).count();
    init_logging(" Warning", LogFormat::Logfmt).unwrap();
    tracing::info!(name: stdx::event::NODE, node = 3, "quiet");
    tracing::warn!(level = 6, why = "a \"b\"\n\u{1b}", "two words");
    assert!(
        recent_log()
            .ends_with(" level=WARN source=logging msg=\"two words\" field_level=6 why=\"a \\\"b\\\"\\n\\u001b\"\n")
    );
    assert_eq!(count("quiet"), 0);
    assert_eq!(
        take_events().into_iter().map(|it| (it.kind, it.text)).collect::<Vec<_>>(),
        [("node", "quiet: node=3".into())]
    );

    for _ in 0..5 {
        tracing::warn!(name: stdx::event::NODE, "flapping");
    }
    assert_eq!([count("flapping"), take_events().len()], [3, 5]);

    for level in ["off", "verbose", "shard=debug", "", "logging=off", "FATAL", "debug"] {
        set_log_level(level).unwrap();
        tracing::error!(given = level, "loud");
        tracing::debug!("detail");
    }
    assert_eq!([count("loud"), count("detail")], [7, 1]);
    assert!(check_log_level("verbose").is_err() && check_log_level("").is_err());

    tracing::error!(target: "openraft::raft", "harmless");
    tracing::error!(target: "openraft::raft::raft_inner", "harmless");
    tracing::error!(target: "openraft::core::raft_core", "fatal");
    assert_eq!([count("harmless"), count("fatal")], [0, 1]);

    for number in 0..1000 {
        tracing::warn!("equal");
        tracing::info!(name: stdx::event::MOVE, number, "alike");
        tracing::info!(target: "audit", "audited");
    }
    assert_eq!([count("equal"), count("alike"), count("audited")], [3, 200, 1000]);
    assert_eq!(take_events().len(), 100);
    log_repeats();
    assert_eq!([count("count=997 last=equal"), count("count=800")], [1, 1]);
}
