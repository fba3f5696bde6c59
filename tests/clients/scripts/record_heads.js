// Records how the messages of rhea begin, in the same form as record_heads.py.
//
// usage: record_heads.js > FILE

const { message, types } = require('rhea');

const LONG = 300_000;
const items = Array(LONG / 6).fill('item');
const numbers = Object.fromEntries(items.map((_, number) => [`key ${number}`, number]));
const sections = {
    durable: true,
    message_id: 'message 1',
    subject: 'head',
    content_type: 'text/plain',
    delivery_annotations: { 'x-opt-d': 'value' },
    message_annotations: { 'x-opt-a': 'value' },
    application_properties: {
        traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01',
    },
};

const messages = [
    { ...sections, body: message.data_section(Buffer.alloc(LONG, 'x')) },
    { ...sections, body: 'x'.repeat(LONG) },
    { ...sections, body: items },
    { ...sections, body: message.sequence_section(items) },
    { ...sections, body: numbers },
    { ...sections, body: message.data_section(Buffer.from('x'.repeat(9))) },
    { body: message.data_section(Buffer.alloc(0)) },
    { body: true },
    { body: types.wrap_ulong(2 ** 40) },
    // rhea writes the footer before the body.
    { ...sections, footer: { hash: 'value' }, body: Buffer.alloc(LONG, 'x') },
    {},
    { body: message.data_sections([Buffer.from('one'), Buffer.from('two')]) },
];
for (const it of messages) {
    const octets = message.encode(it);
    const len = Buffer.alloc(4);
    len.writeUInt32BE(octets.length);
    process.stdout.write(Buffer.concat([len, octets.subarray(0, 512)]));
}
