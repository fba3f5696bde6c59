// rhea: see driver.py. The options are `websocket` and those of `rhea.connect`.

const fs = require('fs');
const { once } = require('events');
const rhea = require('rhea');

module.exports = (seen, { websocket, ...options }) => ({
    senders: {},
    async connect(host, port, ca, acknowledged) {
        const tls = ca ? { transport: 'tls', ca: [fs.readFileSync(ca)], servername: 'localhost' } : {};
        if (websocket) {
            const protocols = ['binary', 'AMQPWSB10', 'amqp'];
            options.connection_details = rhea.websocket_connect(require('ws'))(`ws://${host}:${port}`, protocols, {});
        }
        this.connection = rhea.connect({ host, port, username: 'guest', password: 'guest', ...tls, ...options });
        for (const part of ['connection', 'session', 'sender']) {
            this.connection.on(`${part}_error`, (context) => {
                seen.error(context[part].error);
                seen.close();
            });
        }
        this.connection.on('disconnected', () => this.isClosing || seen.close());
        await once(this.connection, 'connection_open');
        this.acknowledged = acknowledged;
    },
    async publish(address, body) {
        const options = { target: `/amq/queue/${address}`, snd_settle_mode: this.acknowledged ? 0 : 1 };
        const sender = (this.senders[address] ??= this.connection.open_sender(options));
        if (!sender.sendable()) {
            await once(sender, 'sendable');
        }
        const delivery = sender.send({ body: rhea.message.data_section(body) });
        if (this.acknowledged) {
            await once(sender, 'settled');
            if (delivery.remote_state?.error) {
                throw delivery.remote_state.error;
            }
        }
    },
    async sync() {
        await once(this.connection.open_sender('/exchange/amq.direct/sync'), 'sender_open');
    },
    async subscribe(address, prefetch) {
        const options = prefetch ? { credit_window: prefetch, autoaccept: false } : { snd_settle_mode: 1 };
        const receiver = this.connection.open_receiver({ source: `/amq/queue/${address}`, ...options });
        receiver.on('message', ({ delivery, message }) => {
            seen.unacknowledged.push(delivery);
            seen.bodies.push(message.body.content);
        });
        await once(receiver, 'receiver_open');
    },
    ack() {
        seen.unacknowledged.shift().accept();
    },
    async poll(address) {
        const receiver = this.connection.open_receiver({ source: `/amq/queue/${address}`, autoaccept: false });
        await once(receiver, 'message', { signal: AbortSignal.timeout(1000) }).catch(() => {});
        receiver.close();
        await once(receiver, 'receiver_close');
    },
    // Grants a credit of 1 with `drain`, and returns the number of messages that arrive before the end of the drain.
    async drain(address) {
        const receiver = this.connection.open_receiver({ source: address, credit_window: 0 });
        await once(receiver, 'receiver_open');
        receiver.drain = true;
        receiver.add_credit(1);
        const got = await Promise.race([
            once(receiver, 'message').then(() => 1),
            once(receiver, 'receiver_drained').then(() => 0),
        ]);
        // Artemis may have set a message aside for this link, which no other link would get while it is open.
        receiver.close();
        await once(receiver, 'receiver_close');
        return got;
    },
    async close() {
        this.isClosing = true;
        this.connection.close();
        await once(this.connection, 'connection_close');
    },
});
