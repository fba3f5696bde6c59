# shellcheck shell=bash
# Scenes for the systemd unit; see `play`.

# start_fails_with REGEX: a restart of the running service fails, as does a start, and the guide's command shows the cause.
start_fails_with() {
    fails systemctl restart sizegate
    fails systemctl start sizegate
    eventually prints "$1" log --priority err
    prints "sizegate\[[0-9]+\]: .*$1" follow guide/protect-a-broker journalctl
}

# systemd's default would give up after five starts.
outlast_the_start_limit() { eventually prints '^([7-9]|[0-9]{2,})$' property NRestarts; }

scene_a_wrong_flag_fails_the_start() {
    start_service
    set_flags --listen=127.0.0.1:1884 --upstreem=127.0.0.1:1883
    start_fails_with --upstreem
    state_is failed
}

scene_a_faulty_file_fails_the_start() {
    start_service
    echo '--max-message-size 5' >/etc/sizegate/limits
    start_fails_with 'at least 16 bytes'
    state_is failed
}

scene_an_unreadable_key_fails_the_start() {
    start_service
    openssl req -x509 -newkey ed25519 -nodes -subj /CN=localhost -keyout /etc/sizegate/key -out /etc/sizegate/crt
    set_flags --listen=127.0.0.1:1884 --upstream=127.0.0.1:1883 --tls-cert=/etc/sizegate/crt --tls-key=/etc/sizegate/key
    start_fails_with 'permission denied'
    state_is failed
}

scene_a_busy_port_fails_the_start_until_it_is_free() {
    start_service
    set_flags --listen=127.0.0.1:1883 --upstream=127.0.0.1:1884
    start_fails_with 'in use'
    outlast_the_start_limit
    # No broker runs from here on, and readiness must not depend on one.
    systemctl stop mosquitto
    eventually state_is active
}

scene_a_missing_address_delays_sizegate_but_not_the_broker() {
    start_service
    set_flags --listen=192.0.2.1:1884 --upstream=127.0.0.1:1883
    systemctl enable sizegate
}
rebooted_a_missing_address_delays_sizegate_but_not_the_broker() {
    systemctl is-active mosquitto
    outlast_the_start_limit
    ip address add 192.0.2.1/32 dev lo
    eventually state_is active
    only_the_small_message_arrives -h 192.0.2.1 -p 1884
}

scene_the_journal_knows_the_level_of_each_line() {
    start_service
    only_the_small_message_arrives -p 1884
    eventually prints '^[0-9T:.-]+Z +WARN message refused' log --priority warning..warning
    prints 'INFO listening' log --priority info..info
}

scene_a_reload_logs_a_few_true_lines_and_fails_for_a_faulty_file() {
    start_service
    forget_log
    set_flags --listen=127.0.0.1:1885 --upstream=127.0.0.1:1883
    echo '--max-message-size 1Ki' >/etc/sizegate/limits
    systemctl reload sizegate
    eventually prints 'limits reloaded' log
    [ "$(log | wc -l)" -le 5 ]
    fails prints ':1885|in effect' log

    echo '--max-message-size 5' >/etc/sizegate/limits
    fails systemctl reload sizegate
    eventually prints 'at least 16 bytes' log --priority err
    only_the_small_message_arrives -p 1884
}

# Connects with MQTT 3.1.1, and sends only the first bytes of a message of 16 KiB.
begin_upload() {
    exec 3<>/dev/tcp/127.0.0.1/1884
    printf '\x10\x0d\x00\x04MQTT\x04\x02\x00\x00\x00\x01u' >&3
    timeout 60 head -c 4 <&3 >/dev/null
    printf '\x30\x80\x80\x01\x00\x01t%4000s' '' >&3
    eventually prints 'bytes_received:4[0-9]{3}' ss -Hti 'sport = 1883'
}

scene_a_stop_during_an_upload_is_no_failure() {
    start_service
    begin_upload
    systemctl stop sizegate
    eventually prints 'outcome="cut"' log
    state_is inactive
}

scene_a_restart_does_not_wait_for_a_client_that_does_not_read() {
    start_service
    exec 3<>/dev/tcp/127.0.0.1/1884
    printf '\x10\x0d\x00\x04MQTT\x04\x02\x00\x00\x00\x01i' >&3
    timeout 60 head -c 4 <&3 >/dev/null
    systemctl restart sizegate
    eventually prints 'outcome="clean"' log
    fails prints 'waited_for="client"' log
    log --output short-precise
}

scene_the_service_returns_after_a_crash_and_after_an_exit_with_1() {
    start_service
    kill -KILL "$(property MainPID)"
    eventually prints '^1$' property NRestarts
    eventually prints :1884 ports
    begin_upload
    kill -TERM "$(property MainPID)"
    eventually prints '^2$' property NRestarts
    eventually prints :1884 ports
    prints 'outcome="cut"' log
    only_the_small_message_arrives -p 1884
}

scene_a_rare_message_outlasts_a_restart_and_a_reboot() {
    start_service
    systemctl enable sizegate
    send_rare_message -p 1884
    systemctl restart sizegate
    knows_rare_message sizegate suggest
    prints '^600 sizegate$' stat --format '%a %U' /var/lib/sizegate/state.json
}
rebooted_a_rare_message_outlasts_a_restart_and_a_reboot() {
    eventually knows_rare_message sizegate suggest
    exits_with 2 sizegate plan - <<<'--max-message-size 256Ki'
    follow reference/commands 'sudo rm'
    prints '"classes":\[\]' sizegate snapshot
}

scene_the_sizes_can_be_forgotten_before_the_first_save() {
    start_service
    send_rare_message -p 1884
    follow reference/commands 'sudo rm'
    prints '"classes":\[\]' sizegate snapshot
}

scene_a_drop_in_turns_the_state_off() {
    install_package
    rm -rf /var/lib/sizegate
    mkdir -p /etc/systemd/system/sizegate.service.d
    quote reference/service StateDirectory= >/etc/systemd/system/sizegate.service.d/override.conf
    systemctl daemon-reload
    start_service
    systemctl reload sizegate
    only_the_small_message_arrives -p 1884
    [ ! -e /var/lib/sizegate ]
}

# send_at_shutdown BROKER: starts an application that knows only the broker's unit, and runs the Python on standard input when it stops.
send_at_shutdown() {
    cat >/root/last.py
    systemd-run --unit scene-application --remain-after-exit --property "After=$1.service" \
        --property 'ExecStop=/usr/bin/python3 /root/last.py' true
}

scene_the_last_message_before_a_reboot_reaches_mosquitto() {
    start_service
    systemctl enable sizegate
    send_at_shutdown mosquitto <<'END'
from paho.mqtt import publish
publish.single("last", "result", qos=1, retain=True, hostname="127.0.0.1", port=1884)
END
}
rebooted_the_last_message_before_a_reboot_reaches_mosquitto() {
    prints '^result$' mosquitto_sub -p 1884 -t last -C 1 -W 30
}

scene_the_last_message_before_a_reboot_reaches_rabbitmq() {
    local page=guide/protect-a-broker
    install_package
    cp /usr/share/sizegate/default /etc/default/sizegate
    uncomment_flags :5672
    echo '--max-message-size 1Mi' >>/etc/sizegate/limits
    follow $page --check
    quote $page listeners.tcp >/etc/rabbitmq/rabbitmq.conf
    as_operator "$(quote $page 'enable --now' | sed s/mosquitto/rabbitmq-server/)"
    eventually follow $page 'sizegate verify'

    # The guide's flags must refuse a remote guest. The local guest below must get in.
    ip address add 192.0.2.1/32 dev lo
    prints ACCESS_REFUSED python3 -c \
        'import pika; pika.BlockingConnection(pika.ConnectionParameters("192.0.2.1", 5672, stack_timeout=60))'
    eventually prints 'login refused .*--all-clients-local' log

    send_at_shutdown rabbitmq-server <<'END'
import pathlib, pika
with pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", 5672, stack_timeout=60)) as connection:
    channel = connection.channel()
    channel.confirm_delivery()
    channel.queue_declare("last", durable=True)
    channel.basic_publish("", "last", b"result")
    # Reading the message now saves a second start of the emulated RabbitMQ.
    pathlib.Path("/root/queued").write_bytes(channel.basic_get("last")[2])
END
}
rebooted_the_last_message_before_a_reboot_reaches_rabbitmq() {
    prints '^result$' cat /root/queued
}
