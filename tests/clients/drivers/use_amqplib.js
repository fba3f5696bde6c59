// amqplib: see driver.py.

const fs = require('fs');
const amqp = require('amqplib');

module.exports = (seen) => ({
    async connect(host, port, ca, acknowledged) {
        const url = `${ca ? 'amqps' : 'amqp'}://${host}:${port}`;
        // The older version would send the address as the server name, which Node.js forbids.
        this.connection = await amqp.connect(url, ca ? { ca: [fs.readFileSync(ca)], servername: 'localhost' } : {});
        this.channel = await (acknowledged ? this.connection.createConfirmChannel() : this.connection.createChannel());
        for (const it of [this.connection, this.channel]) {
            it.on('error', seen.error).on('error', seen.close);
        }
        this.acknowledged = acknowledged;
    },
    async publish(address, body) {
        this.channel.sendToQueue(address, body);
        if (this.acknowledged) {
            await this.channel.waitForConfirms();
        }
    },
    async pipeline(address, messages) {
        const send = ([text, size]) => new Promise((resolve) => {
            this.channel.sendToQueue(address, Buffer.from(text.padEnd(size, 'x')), { persistent: true }, (error) => {
                resolve(error ? void seen.error(error) : text);
            });
            // Only a channel with confirms calls back.
            if (!this.acknowledged) {
                resolve(text);
            }
        });
        return (await Promise.all(messages.map(send))).filter(Boolean);
    },
    async ack_during_send(address, text, size) {
        const sending = this.send(address, text, size);
        this.ack();
        await sending;
    },
    async sync() {
        await this.channel.checkExchange('amq.direct');
    },
    async subscribe(address, prefetch) {
        await this.channel.prefetch(prefetch);
        await this.channel.consume(address, (message) => {
            seen.unacknowledged.push(message);
            seen.bodies.push(message.content);
        }, { noAck: !prefetch });
    },
    ack() {
        this.channel.ack(seen.unacknowledged.shift());
    },
    async poll(address) {
        await this.channel.get(address);
    },
    async close() {
        await this.connection.close();
    },
});
