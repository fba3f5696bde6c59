// Sends a message on a new sender, and at once closes that sender or its session: HOST PORT ADDRESS link|session
//
// rhea still sends the message when its credit arrives. Another sender then sends more small messages than a session
// has room for, and a large one. Prints how often each outcome has arrived there, or the error that ends the connection.

const { once } = require('events');
const rhea = require('rhea');

const body = (size) => ({ body: rhea.message.data_section(Buffer.alloc(size)) });

async function main(host, port, address, closed) {
    const connection = rhea.connect({ host, port, reconnect: false, username: 'anonymous' });
    connection.on('connection_error', () => {
        console.log(JSON.stringify(connection.error.description));
        process.exit(1);
    });
    const other = connection.open_sender(address);
    await once(other, 'sendable');

    const session = closed === 'session' ? connection.create_session() : other.session;
    if (closed === 'session') {
        session.begin();
        await once(session, 'session_open');
    }
    const sender = session.open_sender(address);
    sender.send(body(100));
    (closed === 'session' ? session : sender).close();
    await (closed === 'session' ? once(session, 'session_close') : once(sender, 'sender_close'));

    const outcomes = { accepted: 0, rejected: 0 };
    for (const outcome of Object.keys(outcomes)) {
        other.on(outcome, () => outcomes[outcome]++);
    }
    const sizes = [...Array(2100).fill(100), 20_000];
    for (const size of sizes) {
        while (!other.sendable()) {
            await once(other, 'settled');
            await new Promise(setImmediate);
        }
        other.send(body(size));
    }
    while (outcomes.accepted + outcomes.rejected < sizes.length) {
        await once(other, 'settled');
    }
    console.log(JSON.stringify(outcomes));
    connection.close();
}

const [host, port, address, closed] = process.argv.slice(2);
main(host, Number(port), address, closed);
