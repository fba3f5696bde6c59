// The same as backlog.py, for MQTT.js, amqplib and rhea.
const [library, port, queue, count, stay] = process.argv.slice(2);
const bodies = Array(Number(count)).fill(Buffer.alloc(2000, 'm'));
const later = close => setTimeout(close, stay * 1000);

({
  mqttjs() {
    const client = require('mqtt').connect(`mqtt://127.0.0.1:${port}`, { keepalive: 5 });
    client.once('connect', () => {
      bodies.forEach(body => client.publish(queue, body));
      later(() => client.end());
    });
  },
  async amqplib() {
    const connection = await require('amqplib').connect(`amqp://127.0.0.1:${port}?heartbeat=5`);
    const channel = await connection.createChannel();
    bodies.forEach(body => channel.sendToQueue(queue, body));
    later(() => channel.close().then(() => connection.close()));
  },
  rhea() {
    const connection = require('rhea').connect({
      host: '127.0.0.1', port, username: 'guest', password: 'guest', idle_time_out: 5000,
    });
    const sender = connection.open_sender({ target: `/queues/${queue}`, snd_settle_mode: 1 });
    sender.on('sendable', () => {
      if (bodies.length === 0) return;
      for (let credit = sender.credit; credit > 0 && bodies.length > 0; credit--) sender.send({ body: bodies.pop() });
      if (bodies.length === 0) later(() => connection.close());
    });
  },
})[library]();
