// Consumes with amqplib under amqp-connection-manager and publishes to itself, once on each
// connection.
//
// usage: node amqplib_restarts.js HOST PORT
//
// Prints a line before it connects, and one for each message that it receives.

const manager = require('amqp-connection-manager');

const [host, port] = process.argv.slice(2);
console.log('starts');
const connection = manager.connect([`amqp://${host}:${port}`]);
connection.on('connectFailed', ({ err }) => console.error(String(err)));
connection.createChannel({
    setup: async (channel) => {
        const { queue } = await channel.assertQueue('', { exclusive: true });
        await channel.consume(queue, () => console.log('works'), { noAck: true });
        channel.sendToQueue(queue, Buffer.from('hello'));
    },
});
