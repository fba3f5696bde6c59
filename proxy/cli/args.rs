//! All flags. The comment of a flag is its text in the help and the man page.

use std::path::PathBuf;
use std::time::Duration;

use certs::MinVersion;
use gate::policy::{ByteSize, OnOversize};
use gate::protocols::amqp10::Presettled;
use gate::protocols::mqtt::{MessageSize, VhostSource};
use gate::protocols::{OnUnknown, ProtocolChoice};
use ipnet::IpNet;
use parsers::proxy_protocol::Version;
use tokio_rustls::rustls::pki_types::ServerName;

use super::table::{Arity, Definition, FlagPlace, Once, Optional, Repeated, Switch, define_flags};
use super::{AdminAddress, Flag, ForListener, ListenAddress, Shell, Upstream, values};
use crate::telemetry::LogFormat;

define_flags! {
    "connections" in CommandLine {
        /// where clients connect, and how: by tcp:// (the default), tls://, ws:// or wss://; port 0 picks a
        /// free one. Repeatable, required
        "--listen [SCHEME://]ADDR:PORT" => listen: Vec<ListenAddress> = Repeated(values::listen);

        /// the broker: one for all listeners, or one for each listener in the same order. Repeatable; without
        /// --original-destination, required
        "--upstream HOST:PORT" => upstream: Vec<Upstream> = Repeated(values::upstream);

        /// for listeners without an --upstream: connect each client to the destination it had before the packet
        /// filter redirected it
        "--original-destination" => original_destination: bool = Switch;

        /// the protocols that clients may speak; auto detects the protocol by the first bytes
        "--protocol auto|amqp10|amqp091|mqtt" => protocol: ProtocolChoice = Once(values::protocol, "auto");

        /// what to do with a client whose first bytes belong to none of these protocols
        "--on-unknown close|forward" => on_unknown: OnUnknown = Once(values::on_unknown, "close");

        /// the maximum number of connected clients. Above it, a new client replaces the unidentified one that has
        /// been silent for longest, or is rejected. 0 is no maximum
        "--max-connections N" => max_connections: usize = Once(values::count, "0");

        /// clients from this network must send a PROXY header, version 1 or 2; all other clients must not. A
        /// listener before the network limits the flag to this listener. Repeatable
        "--proxy-protocol-from [ADDR:PORT=]CIDR" =>
            proxy_protocol_from: Vec<ForListener<IpNet>> = Repeated(values::proxies);

        /// on WebSocket listeners, take the client's address from the X-Forwarded-For header of proxies in this
        /// network. Repeatable
        "--forwarded-for-from CIDR" => forwarded_for_from: Vec<IpNet> = Repeated(values::network);

        /// the version of the PROXY header that sends the client's address to the broker
        "--send-proxy-protocol none|v1|v2" =>
            send_proxy_protocol: Option<Version> = Once(values::send_proxy_protocol, "none");

        /// pages of this origin may connect by WebSocket; without it, all pages may. Repeatable
        "--websocket-origin ORIGIN" => websocket_origin: Vec<String> = Repeated(values::origin);

        /// a user that may only log in from a loopback address, such as RabbitMQ's guest. All other clients
        /// must then log in with a readable user name. Repeatable
        "--local-user NAME" => local_user: Vec<String> = Repeated(values::user);
    }

    "limits" in LimitsFile {
        /// the largest message that a client may send, inclusive; 0 is no limit
        "--max-message-size SIZE" => max_message_size: ByteSize = Once(values::size, "0");

        /// the largest message that a client may receive, inclusive; 0 is no limit
        "--max-receive-size SIZE" => max_receive_size: ByteSize = Once(values::size, "0");

        /// a limit for messages from certain clients or to certain addresses: SELECTOR[,SELECTOR...]=SIZE,
        /// such as user:camera,address:images/#=2Mi. The selectors are peer:, address:, client:, user:, group: and
        /// vhost:. Repeatable
        "--limit RULE" => limit: Vec<String> = Repeated(values::text);

        /// the same for messages that clients receive. Repeatable
        "--receive-limit RULE" => receive_limit: Vec<String> = Repeated(values::text);

        /// a rate above which the messages of certain clients are delayed, such as user:*=1Mi/s or
        /// client:sensor-*=20msg/s; 0 is no limit. Repeatable
        "--rate RULE" => rate: Vec<String> = Repeated(values::text);

        /// the most connections of certain clients, such as user:*=100; 0 is no limit. Repeatable
        "--connections RULE" => connections: Vec<String> = Repeated(values::text);

        /// the users in a group, for rules: VHOST/NAME=USER[,USER...]. Repeatable
        "--group GROUP" => group: Vec<String> = Repeated(values::text);

        /// where to find the vhost of an MQTT client: in the server name of TLS, before the colon of the user
        /// name, or nowhere
        "--mqtt-vhost sni|username|none" => mqtt_vhost: VhostSource = Once(values::mqtt_vhost, "sni");

        /// the largest packet that is not a message (CONNECT, SUBSCRIBE and the like); auto is 128Ki, and lets
        /// an accepted client's SUBSCRIBE and the like be as large as its messages
        "--max-control-size SIZE|auto" => max_control_size: ByteSize = Once(values::control_size, "auto");

        /// which bytes of an MQTT PUBLISH count as its size
        "--mqtt-size packet|remaining-length|payload" => mqtt_size: MessageSize = Once(values::mqtt_size, "packet");
    }

    "refusals" in LimitsFile {
        /// what to do with a message over its limit: reject only the message, close its link or channel, or
        /// close the connection
        "--on-oversize reject|detach|close" => on_oversize: OnOversize = Once(values::on_oversize, "reject");

        /// how to forward AMQP 1.0 messages that clients send settled: unchanged, or unsettled, so that the
        /// client sends no faster than the broker settles
        "--presettled forward|unsettled" => presettled: Presettled = Once(values::presettled, "forward");

        /// forward everything, and only count and log what would have been refused
        "--dry-run" => dry_run: bool = Switch;

        /// do not advertise limits to clients
        "--no-advertise" => no_advertise: bool = Switch;

        /// do not advertise limits to the clients that match, such as user:shovel. Repeatable
        "--no-advertise-to SELECTORS" => no_advertise_to: Vec<String> = Repeated(values::text);
    }

    "timeouts" in CommandLine {
        /// the time from accepting a client to its CONNECT, without the wait for the broker
        "--handshake-timeout DURATION" => handshake_timeout: Duration = Once(values::duration, "30s");

        /// how long a client waits while its broker is unreachable
        "--connect-timeout DURATION" => connect_timeout: Duration = Once(values::duration, "4s");

        /// how long peers may take to close a connection that sizegate ends; 0s does not wait
        "--linger DURATION" => linger: Duration = Once(values::duration, "5s");

        /// the time after SIGTERM over which connections are closed one after the other; 0s closes all at once
        "--drain-timeout DURATION" => drain_timeout: Duration = Once(values::duration, "25s");
    }

    "TLS" in CommandLine {
        /// the certificate for clients of tls:// and wss:// listeners, followed by those of its issuers (PEM).
        /// If no listener has a scheme, all serve TLS
        "--tls-cert FILE" => tls_cert: Option<PathBuf> = Optional(values::file);

        /// the private key of --tls-cert (PEM)
        "--tls-key FILE" => tls_key: Option<PathBuf> = Optional(values::file);

        /// the CAs for client certificates (PEM); by default, each client must then present a certificate. A
        /// listener before the file limits the flag to this listener. Repeatable
        "--tls-client-ca [ADDR:PORT=]FILE" =>
            tls_client_ca: Vec<ForListener<PathBuf>> = Repeated(values::client_ca);

        /// the revocation lists for client certificates, one for each CA that issues them (PEM)
        "--tls-client-crl FILE" => tls_client_crl: Option<PathBuf> = Optional(values::file);

        /// the oldest TLS version that clients may use
        "--tls-min-version 1.2|1.3" => tls_min_version: MinVersion = Once(values::tls_min_version, "1.2");

        /// the largest TLS record that is sent to clients, for devices with small buffers
        "--tls-max-record SIZE" => tls_max_record: Option<usize> = Optional(values::record_size);

        /// use TLS with the broker
        "--upstream-tls" => upstream_tls: bool = Switch;

        /// the CAs for the broker's certificate (PEM); by default those of the system
        "--upstream-tls-ca FILE" => upstream_tls_ca: Option<PathBuf> = Optional(values::file);

        /// the name that the broker's certificate must contain; by default the host of --upstream
        "--upstream-tls-name NAME" =>
            upstream_tls_name: Option<ServerName<'static>> = Optional(values::upstream_tls_name);

        /// a CA that the broker trusts (PEM); it issues a short-lived certificate in the name of each client
        /// that has a verified one
        "--upstream-tls-issuer FILE" => upstream_tls_issuer: Option<PathBuf> = Optional(values::file);

        /// the private key of --upstream-tls-issuer (PEM)
        "--upstream-tls-issuer-key FILE" => upstream_tls_issuer_key: Option<PathBuf> = Optional(values::file);

        /// the client certificate for the broker, if it requests one (PEM)
        "--upstream-tls-cert FILE" => upstream_tls_cert: Option<PathBuf> = Optional(values::file);

        /// the private key of --upstream-tls-cert (PEM)
        "--upstream-tls-key FILE" => upstream_tls_key: Option<PathBuf> = Optional(values::file);
    }

    "operation" in CommandLine {
        /// more flags of the sections "limits" and "refusals", one a line; a change applies to all connected
        /// clients
        "--limits-file FILE" => limits_file: Option<PathBuf> = Optional(values::file);

        /// how often to check the limits file and all TLS files, and reload them after a change; 0s reloads
        /// only after SIGHUP
        "--reload-interval DURATION" => reload_interval: Duration = Once(values::duration, "1m");

        /// the address for /livez, /readyz, /brokerz and /metrics
        "--admin ADDR:PORT|off" => admin: AdminAddress = Once(values::admin, "127.0.0.1:9090");

        /// the address of a page for browsers with the clients that send the most, the largest messages and
        /// recent refusals. It has no login
        "--live ADDR:PORT|off" => live: AdminAddress = Once(values::admin, "off");

        /// the least important messages to log
        "--log-level error|warn|info|debug|trace" => log_level: tracing::Level = Once(values::log_level, "info");

        /// the format of log lines: text for people, json for machines
        "--log-format text|json" => log_format: LogFormat = Once(values::log_format, "text");

        /// the number of threads that serve clients; more than one helps only if the first is busy
        "--threads N" => threads: usize = Once(values::count, "1");

        /// the memory that fast connections may borrow for larger buffers; auto is a quarter of the container's
        /// memory limit and at most 512Mi, or 128Mi without a limit
        "--buffer-memory SIZE|auto" => buffer_memory: Option<ByteSize> = Once(values::size_or_auto, "auto");

        /// print the configuration or every problem with it, and exit
        "--check" => check: bool = Switch;

        /// print the shell completions and exit
        "--completions bash|zsh|fish" => completions: Option<Shell> = Optional(values::shell);

        /// print the man page and exit
        "--man" => man: bool = Switch;

        /// print the version, with the commit if it is known, and exit
        "--version" => version: bool = Switch;
    }

    "deprecated" in Hidden {
        /// the earlier name of --reload-interval
        "--tls-reload-interval DURATION" => tls_reload_interval: Duration = Once(values::duration, "1m");

        /// has no effect
        "--hold-memory SIZE" => hold_memory: ByteSize = Once(values::size, "0");
    }
}
