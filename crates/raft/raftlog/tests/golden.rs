//! The messages that a log keeps stay readable: an entry of each kind, a vote and a log id.

use std::fs;

use prost::Message;
use proto::raft::{self, entry::Payload, membership::Config};
use raftlog::{entry_from_proto, entry_to_proto};

const FILE: &str = "tests/data/v1.log";

/// What lies in the log, in the order of `Kept`.
#[derive(Clone, PartialEq, Message)]
struct Kept {
    #[prost(message, repeated, tag = "1")]
    entries: Vec<raft::Entry>,
    #[prost(message, optional, tag = "2")]
    vote: Option<raft::Vote>,
    #[prost(message, optional, tag = "3")]
    purged: Option<raft::LogId>,
}

fn golden() -> Kept {
    let membership = raft::Membership {
        configs: vec![Config { voters: vec![1, 2, 3] }, Config { voters: vec![2, 3, 4] }],
        learners: vec![5],
    };
    let payloads = [None, Some(Payload::Command(b"command".as_slice().into())), Some(Payload::Membership(membership))];
    let entries = (6..).zip(payloads).map(|(log_index, payload)| raft::Entry { term: 3, log_index, payload });
    Kept {
        entries: entries.collect(),
        vote: Some(raft::Vote { term: 4, node_id: 2, committed: true }),
        purged: Some(raft::LogId { term: 3, log_index: 5 }),
    }
}

#[test]
fn the_log_of_version_1_is_read_and_written() {
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        fs::write(FILE, golden().encode_to_vec()).unwrap();
    }
    let bytes = fs::read(FILE).unwrap();
    assert_eq!(Kept::decode(&*bytes).unwrap(), golden());
    assert!(golden().encode_to_vec() == bytes, "{FILE} differs from what is written");
    for entry in golden().entries {
        assert_eq!(entry_to_proto(&entry_from_proto(entry.clone()).unwrap()), entry);
    }
}
