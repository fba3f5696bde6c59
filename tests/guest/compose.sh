# shellcheck shell=bash
# The scenes for the Compose file; see `play`.

# The guest can pull no image. So the broker's image is made of Debian's mosquitto, and the Dockerfile only names the image under test.
provide_images() {
    local root=/root/broker programs=(/usr/sbin/mosquitto /usr/bin/mosquitto_{pub,passwd})
    install -D -t $root/usr/bin "${programs[@]}"
    ldd "${programs[@]}" | grep -oP '/\S+(?= \()' | sort -u | xargs cp --dereference --parents -t $root
    cp --parents /etc/{passwd,group} $root
    install -d -o mosquitto $root/mosquitto/data
    tar -C $root -c . | docker import --change 'CMD ["/usr/bin/mosquitto", "-c", "/mosquitto/config/mosquitto.conf"]' - eclipse-mosquitto:2
    docker load --input /share/image.tar
    echo 'FROM localhost/sizegate:test' >/home/op/checkout/Dockerfile
}

start_docker() {
    systemctl stop mosquitto
    systemctl start docker
    usermod --append --groups docker op
    provide_images
}

follow_compose() { subfolder=proxy/deploy follow integrations/compose "$1"; }
compose() { subfolder=proxy/deploy as_operator "docker compose $*"; }
inspect() { docker inspect --format "{{$1}}" sizegate-sizegate-1; }

scene_compose_reports_a_faulty_file_protects_mosquitto_and_upgrades() {
    local deploy=/home/op/checkout/proxy/deploy
    local limits=$deploy/compose/sizegate/limits configuration=$deploy/compose/mosquitto/mosquitto.conf
    start_docker

    sed -i s/1Mi/5/ $limits
    fails follow integrations/compose 'cd proxy/deploy'
    eventually prints 'at least 16 bytes' docker logs sizegate-sizegate-1
    prints 'at least 16 bytes' follow_compose '--check --limits-file'
    cp proxy/deploy/compose/sizegate/limits $limits
    follow_compose '--check --limits-file'
    follow_compose 'compose down'

    follow integrations/compose 'cd proxy/deploy'
    prints '^healthy$' inspect .State.Health.Status
    prints max-size:10m inspect .HostConfig.LogConfig
    prints 'message refused' follow_compose 'head -c'
    only_the_small_message_arrives -h 127.0.0.1
    follow_compose 'sizegate verify'
    # The broker's ports are in the network of another container.
    prints '^unknown +the ports of mosquitto' follow_compose 'sizegate verify'
    follow_compose 'sizegate suggest'
    grep -e --max-message-size $deploy/suggested.conf
    send_rare_message -h 127.0.0.1
    sed -i s/1Mi/1Ki/ $limits
    follow_compose 'HUP sizegate'
    eventually prints 'limits reloaded' docker logs sizegate-sizegate-1

    echo 'LABEL release=next' >>/home/op/checkout/Dockerfile
    printf 'secret\nsecret\n' | follow_compose mosquitto_passwd
    sed -i /^allow_anonymous/d $configuration
    quote integrations/compose password_file >>$configuration
    follow_compose --force-recreate
    fails mosquitto_pub -h 127.0.0.1 -t demo -m anonymous
    fails prints '^next$' inspect .Config.Labels.release
    subfolder=proxy/deploy follow upgrade '--wait --build'
    prints '^next$' inspect .Config.Labels.release
    prints monthly/report compose exec -T sizegate /sizegate top --once
    only_the_small_message_arrives -h 127.0.0.1 -u camera -P secret
    follow_compose 'compose down'
}

# Like a program behind wait-for-it, the worker waits for the port, and then tries only once.
scene_compose_lets_a_worker_wait_for_a_broker_whose_name_does_not_exist_yet() {
    local worker='until /busybox nc sizegate 1883 </dev/null; do /busybox sleep 0.2; done
        echo the port is open
        mosquitto_pub -h sizegate -q 1 -t worker --retain -m result'
    start_docker
    compose create
    docker run --detach --name worker --network sizegate_default --volume /usr/bin/busybox:/busybox:ro \
        eclipse-mosquitto:2 /busybox sh -c "$worker"
    compose up --wait --no-deps sizegate
    eventually prints 'port closed' docker logs sizegate-sizegate-1
    eventually prints 'refused|the port is open' docker logs worker
    fails prints 'the port is open' docker logs worker
    exits_with 2 follow_compose 'sizegate verify'
    # Docker's userland proxy accepts a client on the host anyway, as the manual warns.
    : </dev/tcp/127.0.0.1/1883

    follow integrations/compose 'cd proxy/deploy'
    prints '^0$' timeout 90 docker wait worker
    prints '^result$' mosquitto_sub -h 127.0.0.1 -t worker -C 1 -W 60
    docker rm worker
    follow_compose 'compose down'
}
