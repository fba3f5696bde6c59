// Opens senders on one connection, as an application does for each of its users: HOST PORT SESSIONS LINKS
//
// Each session gets LINKS senders. The last one then sends a small message, a large one, and another small one.
// Prints the outcome of each, or the error that ends the connection.

const { once } = require('events');
const rhea = require('rhea');

async function main(host, port, sessions, links) {
    const connection = rhea.connect({ host, port, reconnect: false });
    connection.on('connection_error', () => {
        console.log(connection.error.description);
        process.exit(1);
    });
    await once(connection, 'connection_open');

    let last;
    for (let opened = 0; opened < sessions; opened++) {
        const session = connection.create_session();
        session.begin();
        for (let attached = 0; attached < links; attached++) {
            last = session.open_sender('users');
        }
    }
    await once(last, 'sendable');

    for (const size of [100, 2_000_000, 100]) {
        last.send({ body: rhea.message.data_section(Buffer.alloc(size)) });
        const outcomes = ['accepted', 'rejected'].map((outcome) => once(last, outcome).then(() => outcome));
        console.log(await Promise.race(outcomes));
    }
    connection.close();
}

const [host, ...numbers] = process.argv.slice(2);
main(host, ...numbers.map(Number));
