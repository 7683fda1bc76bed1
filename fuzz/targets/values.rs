//! Any text as a number, a time, a duration, a size, a quoted string, a selector, a content type, a URL, and the
//! credentials file of AWS.
#![no_main]

libfuzzer_sys::fuzz_target!(|text: &str| {
    let _ = go_compat::parse_float(text);
    let _ = go_compat::parse_decimal_float(text.as_bytes());
    let _ = go_compat::parse_rfc3339(text);
    let _ = go_compat::unescape(text, '"');
    let _ = model::parse_duration(text);
    let _ = text.parse::<stdx::ByteSize>();
    let _ = promql::parse_selector(text, &promql::ParseOptions::ALL);
    let _ = exposition::Format::of_content_type(text, None, true);
    let _ = http_client::parse_url(text);
    let _ = cloud_auth::aws::of_profile(text, "default");
});
