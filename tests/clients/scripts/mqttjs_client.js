// MQTT.js, VERSION 3, 4 or 5: see README.md.

const mqtt = require('mqtt');

const [send, receive, topic, text, version] = process.argv.slice(2);
const sizes = JSON.parse(text);
const [sent, received] = [[], []];
const options = { protocolVersion: Number(version), protocolId: version === '3' ? 'MQIsdp' : 'MQTT' };

const url = (address) => (address.includes('://') ? address : `mqtt://${address}`);
const subscriber = mqtt.connect(url(receive), options);
subscriber.subscribe(topic, { qos: 1 }, () => {
    const publisher = mqtt.connect(url(send), options);
    const publish = () => publisher.publish(topic, Buffer.alloc(sizes[sent.length]), { qos: 1 }, (error) => {
        sent.push(error ? error.message : null);
        if (sent.length < sizes.length) {
            publish();
        } else {
            publisher.end();
        }
    });
    publish();
});
subscriber.on('message', (_, payload) => {
    received.push(payload.length);
    if (payload.length === sizes.at(-1)) {
        subscriber.end();
    }
});
process.on('exit', () => console.log(JSON.stringify({ sent, received })));
