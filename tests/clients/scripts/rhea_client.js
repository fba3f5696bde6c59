// rhea: see README.md.

const rhea = require('rhea');

const [sendTo, receiveFrom, queue, text] = process.argv.slice(2);
const sizes = JSON.parse(text);
const [sent, received] = [[], []];

function connect(address) {
    const options = { username: 'guest', password: 'guest', max_frame_size: 4096, reconnect: false };
    if (address.startsWith('ws://')) {
        const websocket = rhea.websocket_connect(require('ws'));
        return rhea.connect({ ...options, connection_details: websocket(address, ['binary', 'AMQPWSB10', 'amqp'], {}) });
    }
    const [host, port] = address.split(':');
    return rhea.connect({ host, port, ...options });
}

// Sends the next message on a connection of its own.
function send() {
    if (sent.length === sizes.length) {
        receive();
        return;
    }
    const connection = connect(sendTo);
    const sender = connection.open_sender(`/queue/${queue}`);
    let isDone = false;
    const done = (error) => {
        if (!isDone) {
            isDone = true;
            sent.push(error ? `${error.condition}: ${error.description}` : null);
            connection.close();
            send();
        }
    };
    sender.once('sendable', () => sender.send({ body: rhea.message.data_section(Buffer.alloc(sizes[sent.length])) }));
    sender.on('accepted', () => done(null));
    sender.on('rejected', (context) => done(context.delivery.remote_state.error));
    sender.on('sender_error', () => done(sender.error));
    connection.on('connection_error', () => done(connection.error));
}

function receive() {
    const connection = connect(receiveFrom);
    const receiver = connection.open_receiver({ source: `/queue/${queue}`, credit_window: 2 });
    receiver.on('message', ({ message }) => {
        received.push(message.body.content.length);
        if (received.at(-1) === sizes.at(-1)) {
            // After the disposition of this message, which rhea writes when this returns.
            setImmediate(() => connection.close());
            console.log(JSON.stringify({ sent, received }));
        }
    });
}

send();
