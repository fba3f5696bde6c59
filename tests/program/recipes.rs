//! The limits files in the manual's recipes cause no warning, and give each kind of message the intended limit.

use std::fs;

use crate::support::program;

const KI: u64 = 1 << 10;
const MI: u64 = 1 << 20;

#[test]
fn the_celery_recipe_covers_tasks_and_results() {
    let result = "user:celery,address:/0f0c5b1e-7a39-3c55-9d1b-5e2f6f1c8a47";
    let limits = [
        ("user:celery,address:/celery", 2 * MI),
        (result, 2 * MI),
        ("user:shop,address:/celery", 128 * KI),
    ];
    check("Celery", "amqp091", &limits);
}

#[test]
fn the_home_assistant_recipe_covers_discovery_the_bridge_and_cameras() {
    let firmware = "address:zigbee2mqtt/bridge/request/device/ota_update/update";
    let limits = [
        ("address:zigbee2mqtt/bridge/devices", 8 * MI),
        ("address:zigbee2mqtt/bridge/response/backup", 8 * MI),
        (firmware, 8 * MI),
        ("address:zigbee2mqtt_2/bridge/devices", 8 * MI),
        ("address:cameras/yard/image", 4 * MI),
        ("address:zigbee2mqtt/kitchen/lamp", 128 * KI),
        ("address:homeassistant/light/lamp/config", MI),
        ("address:homeassistant/device/plant/config", MI),
    ];
    check("Home Assistant with Zigbee2MQTT", "mqtt", &limits);
}

#[test]
fn the_sparkplug_recipe_covers_any_group_node_and_device() {
    let limits = [
        ("address:spBv1.0/Plant/NBIRTH/Line1", 8 * MI),
        ("address:spBv1.0/Plant.North/DBIRTH/Line1/Oven", 8 * MI),
        ("address:spBv1.0/Plant/NDATA/Line1", 8 * MI),
        ("address:spBv1.0/Plant/DDATA/Line1/Oven", 8 * MI),
        ("address:spBv1.0/Plant/NCMD/Line1", 8 * MI),
        ("address:spBv1.0/Plant/DCMD/Line1/Oven", 8 * MI),
        ("address:spBv1.0/Plant/NDEATH/Line1", 128 * KI),
        ("address:spBv1.0/STATE/scada", 128 * KI),
    ];
    check("Sparkplug B", "mqtt", &limits);
}

#[test]
fn the_flags_of_the_guide_and_of_the_package_are_only_addresses() {
    let guide = include_str!("../../docs/guide/protect-a-broker.md");
    let package = include_str!("../../proxy/deploy/debian/default");

    for text in [guide, package] {
        let recipes = Vec::from_iter(text.split("FLAGS=\"").skip(1));
        assert!(!recipes.is_empty(), "{text}");

        for recipe in recipes {
            let (flags, _) = recipe.split_once('"').unwrap();
            for flag in flags.split(' ') {
                let (name, _) = flag.split_once('=').expect(flag);
                assert!(matches!(name, "--listen" | "--upstream"), "{flags}");
            }
        }
    }
}

#[test]
fn each_further_recipe_for_the_service_keeps_a_restart_short() {
    for (page, start) in [
        (
            include_str!("../../docs/integrations/artemis.md"),
            "sizegate --listen",
        ),
        (
            include_str!("../../docs/integrations/emqx.md"),
            "sizegate --listen",
        ),
        (
            include_str!("../../docs/integrations/mosquitto.md"),
            "sizegate --listen",
        ),
        (
            include_str!("../../docs/integrations/mosquitto.md"),
            "FLAGS=",
        ),
        (include_str!("../../docs/reference/listeners.md"), "FLAGS="),
    ] {
        let page = page.replace("\\\n", "");
        let recipes = Vec::from_iter(
            page.lines()
                .filter(|line| line.trim_start().starts_with(start)),
        );
        assert!(!recipes.is_empty(), "{page}");
        for recipe in recipes {
            let flags = recipe.replace('=', " ");
            assert!(!flags.contains("--linger"), "{recipe}");
            assert!(!flags.contains("--drain-timeout"), "{recipe}");
        }
    }
}

/// Checks the file under a heading, and the limit that it sets for each message.
fn check(heading: &str, protocol: &str, limits: &[(&str, u64)]) {
    let page = include_str!("../../docs/integrations/recipes.md");
    let (_, section) = page.split_once(&format!("\n## {heading}\n")).unwrap();
    let (_, recipe) = section.split_once("```text\n").unwrap();
    let (recipe, _) = recipe.split_once("```").unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, recipe).unwrap();

    let run = |arguments: &[&str]| {
        let mut command = program();
        command
            .args(arguments)
            .arg("--limits-file")
            .arg(file.path());
        let output = command.output().unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.success(), "{printed}");
        printed
    };
    let checked = run(&["--check", "--strict"]);
    assert!(!checked.contains("warning"), "{checked}");
    for (message, limit) in limits {
        let explained = run(&["explain", "--protocol", protocol, message]);
        let expected = format!("{limit} bytes, ");
        assert!(explained.starts_with(&expected), "{message}: {explained}");
    }
}
