#![no_main]

libfuzzer_sys::fuzz_target!(|octets: &[u8]| entries::x509(octets));
