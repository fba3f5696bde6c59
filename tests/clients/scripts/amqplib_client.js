// amqplib: see README.md.

const amqp = require('amqplib');

const [send, receive, queue, text] = process.argv.slice(2);
const sizes = JSON.parse(text);

// Publishes a message and resolves with the error of its confirm, its channel or its connection.
function publish(connection, channel, size) {
    return new Promise((resolve) => {
        channel.once('error', (error) => resolve(error.message));
        connection.once('error', (error) => resolve(error.message));
        channel.publish('', queue, Buffer.alloc(size), {}, (error) => {
            // The reason of a channel that was closed follows.
            if (!error || error.message === 'message nacked') {
                resolve(error ? error.message : null);
            }
        });
    });
}

async function main() {
    const sent = [];
    for (const size of sizes) {
        const connection = await amqp.connect(`amqp://${send}`);
        const channel = await connection.createConfirmChannel();
        await channel.assertQueue(queue, { durable: true });
        sent.push(await publish(connection, channel, size));
        await connection.close().catch(() => {});
    }

    const received = [];
    const connection = await amqp.connect(`amqp://${receive}`);
    const channel = await connection.createChannel();
    await new Promise((resolve) => {
        channel.consume(queue, (message) => {
            received.push(message.content.length);
            channel.ack(message);
            if (message.content.length === sizes.at(-1)) {
                resolve();
            }
        });
    });
    await connection.close();
    console.log(JSON.stringify({ sent, received }));
}

main();
