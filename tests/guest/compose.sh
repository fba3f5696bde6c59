# shellcheck shell=bash
# The scene for the Compose file; see `play`.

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

follow_compose() { subfolder=proxy/deploy follow integrations/compose "$1"; }
inspect() { docker inspect --format "{{$1}}" sizegate-sizegate-1; }

scene_compose_reports_a_faulty_file_protects_mosquitto_and_upgrades() {
    local deploy=/home/op/checkout/proxy/deploy
    local limits=$deploy/compose/sizegate/limits configuration=$deploy/compose/mosquitto/mosquitto.conf
    systemctl stop mosquitto
    systemctl start docker
    usermod --append --groups docker op
    provide_images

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
    follow_compose 'sizegate suggest'
    grep -e --max-message-size $deploy/suggested.conf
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
    follow_compose '--wait --build'
    prints '^next$' inspect .Config.Labels.release
    only_the_small_message_arrives -h 127.0.0.1 -u camera -P secret
    follow_compose 'compose down'
}
