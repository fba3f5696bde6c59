// MQTT.js with MQTT 3.1.1, its default: see driver.py. The options are those of `mqtt.connect`.

const fs = require('fs');
const mqtt = require('mqtt');

module.exports = (seen, options) => ({
    async connect(host, port, ca, acknowledged) {
        this.url = `${ca ? 'mqtts' : 'mqtt'}://${host}:${port}`;
        this.options = { protocolVersion: 4, keepalive: 15, ...(ca && { ca: fs.readFileSync(ca) }), ...options };
        this.qos = Number(acknowledged);
        this.client = await this.open();
        this.client.on('message', (_, payload) => seen.bodies.push(payload));
    },
    async open() {
        const client = await mqtt.connectAsync(this.url, this.options, false);
        return client.on('error', seen.error).on('close', () => client.disconnecting || seen.close());
    },
    // Connects many more clients at once, and sends one message on each.
    async fleet(count, address) {
        await Promise.all(Array.from({ length: count }, async (_, number) => {
            await (await this.open()).publishAsync(address, `<device-${number}>`, { qos: 1 });
        }));
    },
    async publish(address, body) {
        await this.client.publishAsync(address, body, { qos: this.qos });
    },
    async sync() {
        await this.client.unsubscribeAsync('sync');
    },
    async subscribe(address) {
        await this.client.subscribeAsync(address, { qos: this.qos });
    },
    async close() {
        await this.client.endAsync();
    },
});
