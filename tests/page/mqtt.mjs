// Just enough MQTT 5.0 to give sizegate something to report.

/** @import { AddressInfo } from "node:net" */
import { once } from "node:events";
import { connect, createServer } from "node:net";

/** Starts a broker that accepts all clients and drops their messages. Returns its port. */
export async function startBroker() {
  const server = createServer(socket => {
    socket.on("error", () => socket.destroy());
    socket.once("data", () => socket.write(packet(0x20, Buffer.of(0, 0, 0))));
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return /** @type {AddressInfo} */ (server.address()).port;
}

/**
 * Logs in, and publishes a payload of each size with QoS 0. The client stays connected.
 * @param {string} listener
 * @param {{user?: string, client: string, topic: string, sizes: number[]}} sender
 */
export async function publish(listener, { user, client, topic, sizes }) {
  const [host, port] = listener.split(":");
  const socket = connect(Number(port), host).on("error", () => socket.destroy());
  const login = user ? [text(user), text("secret")] : [];
  socket.write(packet(0x10, text("MQTT"), Buffer.of(5, user ? 0xC2 : 0x02, 0, 0, 0), text(client), ...login));
  await once(socket, "data");
  for (const size of sizes) socket.write(packet(0x30, text(topic), Buffer.of(0), Buffer.alloc(size)));
}

/** @param {string} value is shorter than 256 bytes */
const text = value => Buffer.concat([Buffer.of(0, Buffer.byteLength(value)), Buffer.from(value)]);

/** @type {(first: number, ...parts: Buffer[]) => Buffer} */
function packet(first, ...parts) {
  const body = Buffer.concat(parts);
  const head = [first];
  for (let rest = body.length; rest > 0; rest >>= 7) head.push(rest > 0x7F ? rest & 0x7F | 0x80 : rest);
  return Buffer.concat([Buffer.from(head), body]);
}
