// The same as flood.py, for MQTT.js, amqplib and rhea.
const { once } = require('node:events');
const { setTimeout } = require('node:timers/promises');

const [library, port, queue] = process.argv.slice(2);

async function flood(send) {
  await Promise.allSettled(Array.from({ length: 150 }, () => send(Buffer.from('junk'))));
  await setTimeout(1000);
  await send(Buffer.from('a real reading'));
}

async function mqtt(qos) {
  const client = await require('mqtt').connectAsync(`mqtt://127.0.0.1:${port}`, { protocolVersion: 5 });
  await flood(body => client.publishAsync(queue, body, { qos }));
  await client.endAsync();
}

({
  mqttjs: () => mqtt(1),
  mqttjs_qos_2: () => mqtt(2),
  async amqplib() {
    const connection = await require('amqplib').connect(`amqp://127.0.0.1:${port}`);
    const channel = await connection.createConfirmChannel();
    await flood(body => new Promise((resolve, reject) => {
      channel.sendToQueue(queue, body, {}, error => (error ? reject(error) : resolve()));
    }));
    await connection.close();
  },
  async connection_manager() {
    const connection = require('amqp-connection-manager').connect([`amqp://127.0.0.1:${port}`]);
    const channel = connection.createChannel();
    await flood(body => channel.sendToQueue(queue, body));
    await connection.close();
  },
  async rhea() {
    const connection = require('rhea').connect({ host: '127.0.0.1', port, username: 'guest', password: 'guest' });
    const sender = connection.open_sender(`/queues/${queue}`);
    const waiting = new Map();
    sender.on('settled', ({ delivery }) => waiting.get(delivery)());
    await once(sender, 'sendable');
    await flood(body => new Promise(resolve => waiting.set(sender.send({ body }), resolve)));
    connection.close();
  },
})[library]();
