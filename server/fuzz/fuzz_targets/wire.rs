//! Arbitrary bytes from a peer decode to validated messages or to an error.
#![no_main]

use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    server::fuzz::frame(data);
});
