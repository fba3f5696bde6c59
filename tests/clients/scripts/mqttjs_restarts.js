// Subscribes with MQTT.js and publishes to itself, once on each connection.
//
// usage: node mqttjs_restarts.js HOST PORT TOPIC
//
// Prints a line before it connects, and one for each message that it receives.

const mqtt = require('mqtt');

const [host, port, topic] = process.argv.slice(2);
console.log('starts');
const client = mqtt.connect({ host, port: Number(port), protocolVersion: 5 });
client.on('connect', () => {
    client.subscribe(topic, () => client.publish(topic, 'hello', { qos: 1 }));
});
client.on('message', () => console.log('works'));
client.on('error', (error) => console.error(String(error)));
// A program that has other work as well.
setInterval(() => {}, 1000);
