//! The text format of the log: the time, the level, the message, and fields of the form `name=value`.
//!
//! tracing-subscriber's own formatter writes the same text, but prepares each part for colours and padding. That
//! doubles the cost of a line, and each connection has one.

use std::fmt::{self, Debug, Write};
use std::time::{SystemTime, UNIX_EPOCH};

use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

pub(super) struct TextFormat;

impl<S, N> FormatEvent<S, N> for TextFormat
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        _: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut line = LogLine(String::with_capacity(USUAL_LEN));
        let now = SystemTime::now().max(UNIX_EPOCH);
        write!(line.0, "{}", humantime::format_rfc3339_micros(now))?;
        line.0 += match *event.metadata().level() {
            Level::ERROR => " ERROR",
            Level::WARN => "  WARN",
            Level::INFO => "  INFO",
            Level::DEBUG => " DEBUG",
            Level::TRACE => " TRACE",
        };
        event.record(&mut line);
        line.0.push('\n');
        writer.write_str(&line.0)
    }
}

struct LogLine(String);

impl LogLine {
    fn begin(&mut self, field: &Field) {
        self.0.push(' ');
        // The message is the first field. It is a constant, so it needs no escapes.
        if field.name() != "message" {
            self.0 += field.name();
            self.0.push('=');
        }
    }
}

impl Visit for LogLine {
    fn record_str(&mut self, field: &Field, text: &str) {
        let is_plain = |byte| matches!(byte, b' '..=b'~') && byte != b'"' && byte != b'\\';
        if !text.bytes().all(is_plain) {
            // `Debug` escapes all that could end the value or the line.
            return self.record_debug(field, &text);
        }
        self.begin(field);
        self.0.push('"');
        self.0 += text;
        self.0.push('"');
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        self.begin(field);
        // A string takes any text.
        _ = write!(self.0, "{value:?}");
    }
}

/// Most lines are shorter.
const USUAL_LEN: usize = 512;
