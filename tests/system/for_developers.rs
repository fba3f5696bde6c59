//! The snippets of the page for developers notice a refusal, and print what that page shows.
//!
//! Each snippet defines `send`. A test adds a caller that sends a small, an oversized and another small message.

use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::symlink;
use std::path::Path;

use tempfile::TempDir;

use crate::support::{
    JAVA, Mosquitto, OtherBroker, RabbitMq, Release, Running, Sidecar, SpringBoot, free_port,
    installed, interpreted,
};

const PAGE: &str = include_str!("../../docs/guide/for-developers.md");
const SPRING_PAGE: &str = include_str!("../../docs/integrations/spring.md");
const SPRING: &str = "Spring's `RabbitTemplate`";

/// The user and the password at each broker.
const GUEST: &str = "guest";

type Start = fn(&Snippet) -> Running;

#[test]
fn the_snippet_for_pika_notices_a_refusal() {
    let broker = RabbitMq::shared(Release::V4).address;
    check("pika", broker, python);
    check_wrong_password("pika", broker, python, "ACCESS_REFUSED");
}

#[test]
fn the_snippet_for_amqplib_notices_a_refusal() {
    let broker = RabbitMq::shared(Release::V4).address;
    check("amqplib", broker, javascript);
    check_wrong_password("amqplib", broker, javascript, "ACCESS_REFUSED");
}

#[test]
fn the_snippet_for_spring_notices_a_refusal() {
    let broker = RabbitMq::shared(Release::V4).address;
    let boot_3: Start = |snippet| spring(snippet, SpringBoot::V3);
    let boot_4: Start = |snippet| spring(snippet, SpringBoot::V4);
    check(SPRING, broker, boot_3);
    check(SPRING, broker, boot_4);
    check_wrong_password(SPRING, broker, boot_4, "ACCESS_REFUSED");
}

#[test]
fn the_snippet_for_paho_notices_a_refusal() {
    let broker = mosquitto();
    check("paho for Python", broker.address, python);
    check_wrong_password("paho for Python", broker.address, python, "Not authorized");
}

#[test]
fn the_snippet_for_mqtt_js_notices_a_refusal() {
    let broker = mosquitto();
    check("MQTT.js", broker.address, javascript);
    check_wrong_password("MQTT.js", broker.address, javascript, "Not authorized");
}

#[test]
fn the_snippet_for_qpid_jms_notices_a_refusal() {
    let broker = OtherBroker::artemis("");
    check("Qpid JMS", broker.address, jms);

    // The Artemis of the tests checks no password.
    let broker = RabbitMq::shared(Release::V4).address;
    check_wrong_password("Qpid JMS", broker, jms, "JMSSecurity");
}

#[test]
fn the_listener_on_the_page_about_spring_compiles_with_both_versions() {
    let blocks = SPRING_PAGE.split("```java\n").skip(1);
    let blocks = Vec::from_iter(blocks.map(|rest| rest.split_once("```").unwrap().0));
    let [listener, queue] = blocks[..] else {
        panic!("{blocks:?}");
    };
    let code = format!(
        "import java.util.concurrent.TimeUnit;
        import org.springframework.amqp.AmqpRejectAndDontRequeueException;
        import org.springframework.amqp.core.QueueBuilder;
        import org.springframework.amqp.rabbit.annotation.RabbitListener;
        import org.springframework.amqp.rabbit.connection.CorrelationData;
        import org.springframework.amqp.rabbit.core.RabbitTemplate;
        class Worker {{
            RabbitTemplate template;
            String resultOf(String job) {{ return job; }}
            {listener}
            public static void main(String[] arguments) {{ {queue} }}
        }}"
    );
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("Worker.java");
    fs::write(&file, code).unwrap();

    for version in SpringBoot::ALL {
        let output = version.run(&file).finish();
        assert_eq!(output.code, Some(0), "{version:?}: {output:?}");
    }
}

#[test]
fn the_pages_name_the_tested_versions() {
    let tools = include_str!("../steps/tools");
    let boot_3 = include_str!("../clients/java/spring-boot-3.xml");
    let java = include_str!("../clients/java/pom.xml");
    // The library's name on the page, the file that installs it, and the text before its version there.
    let libraries = [
        ("pika", tools, " pika=="),
        ("amqplib", tools, " amqplib@"),
        ("paho", tools, " paho-mqtt=="),
        ("MQTT.js", tools, "(mqtt@"),
        ("Qpid JMS", java, "qpid-jms-client"),
        ("Spring Boot", boot_3, "spring-boot-starter-parent"),
        ("Spring Boot", java, "spring-boot-starter-rabbitmq"),
    ];

    for (name, file, package) in libraries {
        let (_, rest) = file.split_once(package).unwrap();
        let mut numbers = rest.split(|c: char| !c.is_ascii_digit() && c != '.');
        let version = numbers.find(|it| !it.is_empty()).unwrap();
        let tested = format!("{name} {version}");
        assert!(PAGE.contains(&tested), "{tested}");
        if name == "Spring Boot" {
            assert!(SPRING_PAGE.contains(&tested), "{tested}");
        }
    }
}

/// Runs the snippet under this heading. Only the oversized message may print the refusal, and the others must arrive.
fn check(heading: &str, broker: SocketAddr, start: Start) {
    let sidecar = Sidecar::start(broker, &["--max-message-size", "1Mi"]);
    let snippet = Snippet::new(heading, &sidecar, GUEST);

    // The caller prints each size when `send` has returned.
    let output = start(&snippet).finish();
    assert_eq!(output.code, Some(0), "{output:?}");
    let refusal = snippet.block("text");
    let expected = ["100", refusal.trim_end(), "2000000", "200"];
    assert_eq!(output.lines, expected, "{}", output.errors);
    sidecar.metric_becomes("sizegate_messages_total", &[("verdict", "allowed")], 2.0);
}

/// With a wrong password, the snippet must end with this error, and neither hang nor report a sent message.
fn check_wrong_password(heading: &str, broker: SocketAddr, start: Start, error: &str) {
    let sidecar = Sidecar::start(broker, &["--max-message-size", "1Mi"]);
    let snippet = Snippet::new(heading, &sidecar, "wrong");

    let output = start(&snippet).finish();
    assert_eq!(output.code, Some(1), "{output:?}");
    assert!(output.lines.is_empty(), "{output:?}");
    assert!(output.errors.contains(error), "{output:?}");
}

/// A mosquitto that requires a password.
fn mosquitto() -> Mosquitto {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("passwords").display().to_string();
    let output = Running::start("mosquitto_passwd", &["-c", "-b", &file, GUEST, GUEST]).finish();
    assert_eq!(output.code, Some(0), "{output:?}");

    // The broker has read the file by the time that it listens.
    let port = free_port();
    let lines = format!("user root\nlistener {port} 127.0.0.1\npassword_file {file}\n");
    Mosquitto::start_exactly(port, &lines)
}

/// A section of the page, and where its code runs.
struct Snippet {
    section: &'static str,
    port: u16,
    password: &'static str,
    folder: TempDir,
}

impl Snippet {
    fn new(heading: &str, sidecar: &Sidecar, password: &'static str) -> Self {
        let (_, section) = PAGE.split_once(&format!("\n### {heading}\n")).unwrap();
        Self {
            section: section.split("\n##").next().unwrap(),
            port: sidecar.listen().port(),
            password,
            folder: tempfile::tempdir().unwrap(),
        }
    }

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
            .replace("shop", GUEST)
            .replace("secret", self.password)
            .replace("orders", "for-developers")
    }

    /// Writes a program, and returns its path.
    fn save(&self, name: &str, code: &str) -> String {
        let file = self.folder.path().join(name);
        fs::write(&file, code).unwrap();
        file.display().to_string()
    }

    /// Writes the Java block as part of a class, and returns its path. `setup` must define the variable `sender`.
    fn save_java(&self, annotation: &str, setup: &str) -> String {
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
        self.save("Caller.java", &code)
    }
}

fn python(snippet: &Snippet) -> Running {
    let caller = "\nfor size in 100, 2_000_000, 200:\n    send(bytes(size))\n    print(size)\n";
    let file = snippet.save("caller.py", &(snippet.block("python") + caller));
    Running::start_by(interpreted(&file))
}

fn javascript(snippet: &Snippet) -> Running {
    // A module finds its libraries only in a folder `node_modules`, and ignores NODE_PATH.
    let libraries = installed("SIZEGATE_TEST_NODE", "target/test-node/node_modules");
    symlink(libraries, snippet.folder.path().join("node_modules")).unwrap();

    let caller = "for (const size of [100, 2_000_000, 200]) {
            await send(Buffer.alloc(size));
            console.log(String(size));
        }
        process.exit();";
    let file = snippet.save("caller.mjs", &(snippet.block("js") + caller));
    Running::start("node", &[&file])
}

fn spring(snippet: &Snippet, version: SpringBoot) -> Running {
    let properties = snippet.block("properties");
    let quiet = ["spring.main.banner-mode=off", "logging.level.root=off"];
    let arguments = properties.lines().chain(quiet);
    let arguments = String::from_iter(arguments.map(|line| format!(r#", "--{line}""#)));

    let setup = format!(
        "var sender = org.springframework.boot.SpringApplication
            .run(Caller.class{arguments})
            .getBean(RabbitTemplate.class);"
    );
    let annotation = "@org.springframework.boot.autoconfigure.EnableAutoConfiguration";
    version.run(Path::new(&snippet.save_java(annotation, &setup)))
}

fn jms(snippet: &Snippet) -> Running {
    let file = snippet.save_java("", "var sender = new Caller().connect();");
    Running::start(JAVA, &[&file])
}
