//! The part of dgraft/replica.h that the example uses. Under these names, every later library takes the same structs.
use std::os::raw::{c_char, c_uint, c_void};

pub const DONE: c_uint = 0;

pub type Apply = unsafe extern "C" fn(*mut c_void, *const u8, usize, *mut u8) -> usize;

/// All zeros are valid, and mean the defaults. Functions that the example does not set are plain pointers here.
#[repr(C)]
pub struct Options {
    pub directory: *const c_char,
    pub members: *const c_char,
    pub id: c_uint,
    pub state: *mut c_void,
    pub apply: Option<Apply>,
    pub save: *const c_void,
    pub load: *const c_void,
    pub log: *const c_void,
    pub key_file: *const c_char,
    pub listen: *const c_char,
    pub first_start_ms: c_uint,
    pub directory_lost: bool,
    pub program: *const c_char,
    pub election_timeout_ms: c_uint,
    pub leader_changed: *const c_void,
    pub admin: c_uint,
    pub flight_path: *const c_char,
    pub digest: *const c_void,
    pub version: c_uint,
}

/// dgraft_replica_result. Only the calls of dgraft/caller.h set the fields after `delivered` under their plain names.
#[repr(C)]
pub struct Outcome {
    pub size: usize,
    pub bytes: [u8; 64],
    pub why: [c_char; 512],
    pub session: u64,
    pub sequence: u64,
    pub token: u64,
    pub delivered: bool,
    pub result_lost: bool,
    pub reply_lost: bool,
    pub cause: u8,
    pub reply: *mut c_void,
    pub reply_size: usize,
}

extern "C" {
    pub fn dgraft_replica_open(
        options: &Options,
        why: *mut c_char,
        why_bytes: usize,
    ) -> *mut c_void;
    pub fn dgraft_replica_submit(
        replica: *mut c_void,
        command: *const u8,
        size: usize,
        result: &mut Outcome,
        timeout_ms: c_uint,
    ) -> c_uint;
    pub fn dgraft_replica_close(replica: *mut c_void);
}
