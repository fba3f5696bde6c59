// Just enough MQTT 5.0 to give sizegate something to report.

/** @import { AddressInfo } from "node:net" */
import { once } from "node:events";
import { connect, createServer } from "node:net";

/** Starts a broker that drops all messages. It accepts each client, unless it is frozen. */
export async function startBroker() {
  const server = createServer(socket => {
    socket.on("error", () => socket.destroy());
    socket.once("data", () => broker.isFrozen || socket.write(packet(0x20, Buffer.of(0, 0, 0))));
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  const { port } = /** @type {AddressInfo} */ (server.address());
  const openPort = () => once(server.listen(port, "127.0.0.1").unref(), "listening");
  const broker = { port, isFrozen: false, closePort: () => server.close(), openPort };
  return broker;
}

/**
 * Sends a login, and does not wait for the answer.
 * @param {string} listener
 * @param {{user?: string, client: string}} names
 */
export function logIn(listener, { user, client }) {
  const [host, port] = listener.split(":");
  const socket = connect(Number(port), host).on("error", () => socket.destroy());
  const login = user ? [text(user), text("secret")] : [];
  socket.write(packet(0x10, text("MQTT"), Buffer.of(5, user ? 0xC2 : 0x02, 0, 0, 0), text(client), ...login));
  return socket;
}

/**
 * Logs in, and publishes a payload of each size with QoS 0. The client stays connected.
 * @param {string} listener
 * @param {{user?: string, client: string, topic: string, sizes: number[]}} sender
 */
export async function publish(listener, { topic, sizes, ...names }) {
  const socket = logIn(listener, names);
  await once(socket, "data");
  socket.write(messages(topic, sizes));
  return socket;
}

/** @type {(topic: string, sizes: number[]) => Buffer} */
export const messages = (topic, sizes) => Buffer.concat(sizes.map(size => packet(0x30, text(topic), Buffer.of(0), Buffer.alloc(size))));

/** @param {string} value */
function text(value) {
  const length = Buffer.byteLength(value);
  return Buffer.concat([Buffer.of(length >> 8, length & 0xFF), Buffer.from(value)]);
}

/** @type {(first: number, ...parts: Buffer[]) => Buffer} */
function packet(first, ...parts) {
  const body = Buffer.concat(parts);
  const head = [first];
  for (let rest = body.length; rest > 0; rest >>= 7) head.push(rest > 0x7F ? rest & 0x7F | 0x80 : rest);
  return Buffer.concat([Buffer.from(head), body]);
}
