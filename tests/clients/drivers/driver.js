// Runs one Node.js client library for the yardstick: driver.js LIBRARY
//
// driver.py describes the commands.

const fs = require('fs');
const { setTimeout: pause } = require('timers/promises');

// What the application has seen. `closed` is fulfilled at a cut, so that no command waits for ever after it.
const seen = { errors: [], cut: false, bodies: [], unacknowledged: [] };
const closed = new Promise((resolve) => {
    seen.close = () => {
        seen.cut = true;
        resolve();
    };
});
seen.error = (error) => seen.errors.push(`${error.message} ${error.description}`);

const library = require(`./use_${process.argv[2]}.js`)(seen);

library.send = (address, text, size) => library.publish(address, Buffer.from(text.padEnd(size, 'x')));

library.receive = async (count, seconds) => {
    const starts = [];
    let deadline = Date.now() + seconds * 1000;
    while (starts.length < count && !seen.cut && Date.now() < deadline) {
        if (seen.bodies.length > 0) {
            starts.push(seen.bodies.shift().toString('utf8', 0, 20));
            deadline = Date.now() + seconds * 1000;
        } else {
            await pause(20);
        }
    }
    return starts;
};

async function main() {
    const line = Buffer.alloc(4096);
    // This read blocks the event loop, as a busy application does. The next command follows only after an answer.
    for (let length; (length = fs.readSync(0, line)) > 0;) {
        const [name, ...values] = JSON.parse(line.toString('utf8', 0, length));
        const command = library[name].bind(library);
        const result = (async () => command(...values))().catch((error) => void seen.error(error));
        const value = await Promise.race([result, closed]);
        // Libraries write, and report the reason of a cut, in later rounds of the event loop.
        await pause(5);
        const answer = JSON.stringify({ value, errors: seen.errors.splice(0), cut: seen.cut });
        await new Promise((resolve) => process.stdout.write(`${answer}\n`, resolve));
    }
    process.exit();
}

main();
