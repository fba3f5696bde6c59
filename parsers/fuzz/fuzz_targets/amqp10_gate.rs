#![no_main]

libfuzzer_sys::fuzz_target!(|octets: &[u8]| entries::amqp10_gate(
    octets,
    entries::Depth::of_fuzzer()
));
