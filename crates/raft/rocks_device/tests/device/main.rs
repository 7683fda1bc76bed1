//! Tests of the device, alone and as the log of openraft.

mod device_contract;
mod openraft_suite;
