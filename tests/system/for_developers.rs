//! The snippets of the page for developers notice a refusal, and print what that page shows.
//!
//! Each snippet defines `send`. A test adds a caller that sends a small, an oversized and another small message.

use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::symlink;
use std::path::Path;

use crate::support::{
    JAVA, Mosquitto, OtherBroker, RabbitMq, Release, Running, Sidecar, installed, interpreted,
};

const PAGE: &str = include_str!("../../docs/guide/for-developers.md");

#[test]
fn the_snippet_for_pika_notices_a_refusal() {
    let broker = RabbitMq::shared(Release::V4).address;
    check("pika", broker, python);
}

#[test]
fn the_snippet_for_amqplib_notices_a_refusal() {
    let broker = RabbitMq::shared(Release::V4).address;
    check("amqplib", broker, javascript);
}

#[test]
fn the_snippet_for_spring_notices_a_refusal() {
    let broker = RabbitMq::shared(Release::V4).address;
    check("Spring's `RabbitTemplate`", broker, spring);
}

#[test]
fn the_snippet_for_paho_notices_a_refusal() {
    let broker = Mosquitto::start("");
    check("paho for Python", broker.address, python);
}

#[test]
fn the_snippet_for_mqtt_js_notices_a_refusal() {
    let broker = Mosquitto::start("");
    check("MQTT.js", broker.address, javascript);
}

#[test]
fn the_snippet_for_qpid_jms_notices_a_refusal() {
    let broker = OtherBroker::artemis("");
    check("Qpid JMS", broker.address, jms);
}

/// Runs the snippet under this heading. Only the oversized message may print the refusal, and the others must arrive.
fn check(heading: &str, broker: SocketAddr, start: fn(&Snippet<'_>) -> Running) {
    let (_, section) = PAGE.split_once(&format!("\n### {heading}\n")).unwrap();
    let sidecar = Sidecar::start(broker, &["--max-message-size", "1Mi"]);
    let folder = tempfile::tempdir().unwrap();
    let snippet = Snippet {
        section: section.split("\n##").next().unwrap(),
        port: sidecar.listen().port(),
        folder: folder.path(),
    };

    // The caller prints each size when `send` has returned.
    let output = start(&snippet).finish();
    assert_eq!(output.code, Some(0), "{output:?}");
    let refusal = snippet.block("text");
    let expected = ["100", refusal.trim_end(), "2000000", "200"];
    assert_eq!(output.lines, expected, "{}", output.errors);
    sidecar.metric_becomes("sizegate_messages_total", &[("verdict", "allowed")], 2.0);
}

/// A section of the page, and where its code runs.
struct Snippet<'a> {
    section: &'a str,
    port: u16,
    folder: &'a Path,
}

impl Snippet<'_> {
    /// The block in this language, with the address of sizegate, the broker's login, and a queue that no other test uses.
    fn block(&self, language: &str) -> String {
        let (_, rest) = self
            .section
            .split_once(&format!("```{language}\n"))
            .unwrap();
        let (block, _) = rest.split_once("```").unwrap();
        block
            .replace("example:5672", &format!("example:{}", self.port))
            .replace("example:1883", &format!("example:{}", self.port))
            .replace(", 1883", &format!(", {}", self.port))
            .replace("broker.example", "127.0.0.1")
            .replace("shop:secret", "guest:guest")
            .replace("orders", "for-developers")
    }

    /// Writes a program, and returns its path.
    fn save(&self, name: &str, code: &str) -> String {
        let file = self.folder.join(name);
        fs::write(&file, code).unwrap();
        file.display().to_string()
    }

    /// Runs the Java block as part of a class. `setup` must define the variable `sender`.
    fn start_java(&self, annotation: &str, setup: &str) -> Running {
        let block = self.block("java");
        let (imports, method) = block.split_once("\n\n").unwrap();
        let code = format!(
            "{imports}
            {annotation}
            public class Caller {{
                {method}
                public static void main(String[] arguments) throws Exception {{
                    // The library's threads would keep a failed program alive.
                    Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> {{
                        error.printStackTrace();
                        System.exit(1);
                    }});
                    {setup}
                    for (int size : new int[] {{100, 2_000_000, 200}}) {{
                        new Caller().send(sender, new byte[size]);
                        System.out.println(size);
                    }}
                    System.exit(0);
                }}
            }}"
        );
        Running::start(JAVA, &[&self.save("Caller.java", &code)])
    }
}

fn python(snippet: &Snippet<'_>) -> Running {
    let caller = "\nfor size in 100, 2_000_000, 200:\n    send(bytes(size))\n    print(size)\n";
    let file = snippet.save("caller.py", &(snippet.block("python") + caller));
    Running::start_by(interpreted(&file))
}

fn javascript(snippet: &Snippet<'_>) -> Running {
    // A module finds its libraries only in a folder `node_modules`, and ignores NODE_PATH.
    let libraries = installed("SIZEGATE_TEST_NODE", "target/test-node/node_modules");
    symlink(libraries, snippet.folder.join("node_modules")).unwrap();

    let caller = "for (const size of [100, 2_000_000, 200]) {
            await send(Buffer.alloc(size));
            console.log(String(size));
        }
        process.exit();";
    let file = snippet.save("caller.mjs", &(snippet.block("js") + caller));
    Running::start("node", &[&file])
}

fn spring(snippet: &Snippet<'_>) -> Running {
    let setup = format!(
        r#"var sender = org.springframework.boot.SpringApplication
            .run(Caller.class, "--{}", "--spring.rabbitmq.port={}", "--spring.main.banner-mode=off")
            .getBean(RabbitTemplate.class);"#,
        snippet.block("properties").trim_end(),
        snippet.port
    );
    let annotation = "@org.springframework.boot.autoconfigure.EnableAutoConfiguration";
    snippet.start_java(annotation, &setup)
}

fn jms(snippet: &Snippet<'_>) -> Running {
    let setup = format!(
        r#"var sender = new org.apache.qpid.jms.JmsConnectionFactory("amqp://127.0.0.1:{}").createContext();"#,
        snippet.port
    );
    snippet.start_java("", &setup)
}
