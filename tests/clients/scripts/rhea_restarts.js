// Receives with rhea and sends to itself, once on each connection.
//
// usage: node rhea_restarts.js HOST PORT QUEUE
//
// Prints a line before it connects, and one for each message that it receives.

const rhea = require('rhea');

const [host, port, queue] = process.argv.slice(2);
let isDue = false;
rhea.on('connection_open', () => { isDue = true; });
rhea.on('sendable', (context) => {
    if (isDue) {
        isDue = false;
        context.sender.send({ body: 'hello' });
    }
});
rhea.on('message', () => console.log('works'));
rhea.on('disconnected', (context) => console.error(String(context.error)));
console.log('starts');
const connection = rhea.connect({ host, port: Number(port), username: 'guest', password: 'guest' });
connection.open_receiver(`/queue/${queue}`);
connection.open_sender(`/queue/${queue}`);
