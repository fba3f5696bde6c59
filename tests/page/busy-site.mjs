// A made-up report of a site that has run for days, which no test could wait for.
// real.mjs checks that the program's report has all of its fields.

/** @import { Busy, Group, GroupWay, Oversized, Report, Rule, Slot, Totals } from "../../proxy/tools/top/page/report.js" */

const KI = 1024;
const MI = KI * KI;
/** The report is from 30 seconds after this time. */
const MINUTE = Date.parse("2030-01-01T14:10:00Z") / 1000;
const DEFAULT = "--max-message-size";
const USERS = [
  { user: "camera", vhost: "iot", clients: 30, rate: 610 * KI, pace: 1, largest: 1.5 * MI, limit: 4 * MI, rule: "--limit user:camera=4Mi" },
  { user: "uploader", vhost: "media", clients: 1, rate: 240 * KI, pace: 0.2, largest: 17.8e6, limit: 20e6, rule: "--limit vhost:media=20MB" },
  { user: "orders", vhost: "shop", clients: 2, rate: 96 * KI, pace: 12, largest: 1.5 * MI, limit: MI, rule: DEFAULT },
  { user: "search", vhost: "shop", clients: 1, rate: 31 * KI, pace: 8, largest: 4 * KI, limit: MI, rule: DEFAULT },
  { user: "sensor", vhost: "iot", clients: 60, rate: 14 * KI, pace: 230, largest: 2 * MI, limit: MI, rule: DEFAULT },
];
const IDLE = { rate: 0, pace: 0, largest: 0, limit: 0, rule: "--max-receive-size" };

/** @type {<T>(length: number, item: (index: number) => T) => T[]} */
const times = (length, item) => Array.from({ length }, (_, index) => item(index));

/** @returns {Report} */
export function busySite() {
  const users = USERS.map(usage => group(usage, usage.user, `${usage.clients} clients`));
  const clients = USERS.flatMap((usage, network) => times(usage.clients, at => {
    const client = `${usage.user}-0${777 + at}`;
    const part = { ...usage, rate: usage.rate / usage.clients, pace: usage.pace / usage.clients, largest: at ? 900 + at : usage.largest };
    return { ...group(part, `${usage.user} ${client}`, `10.0.${network}.${at + 1}`), client, selector: `user:${usage.user},client:${client}` };
  }));
  const [orders, sensor] = ["orders", "sensor"].map(user => clients.filter(row => row.user === user)[0]);
  const oversized = [...times(31, at => refusal(orders, `events/order.${at}`, 180 + at)), refusal(sensor, "roof/dump", 2280)];
  for (const row of [users[2], orders]) {
    row.refusals = times(31, at => at);
    row.sent.hour.refused = 45;
    row.sent.denied.hour.messages = 45;
  }
  for (const row of [users[4], sensor]) {
    Object.assign(row, { refusals: [31], problems: [0], may_withhold: true });
    row.sent.hour.refused = 1;
    row.sent.denied.hour.messages = 1;
  }
  const overDefault = /** @type {const} */ ({ kind: "refused", severity: "alarm", recency: "recent", detail: "", limit: MI, rule: DEFAULT });
  return withTerms({
    search: { terms: [], largest: [], problems: [] },
    denied: { sent: denied(46), received: denied(0) },
    version: "1.2.3", listen: ["10.0.9.1:5672"], uptime_seconds: 3 * 86_400 + 30, reload_age_seconds: null,
    started_at: MINUTE - 3 * 86_400, has_earlier_sizes: false,
    covered_seconds: { hour: 3600, day: 86_400 }, connections: 345, waiting_logins: 0,
    broker_reachable: true, broker_checked: true, shutting_down: false, limits_revision: "1",
    dry_run: false, enforcement: "enforced", advertises_limits: true, has_users: true, has_vhosts: true,
    now: { sent: { bytes_per_second: MI, messages_per_second: 251 }, received: { bytes_per_second: 2 * KI, messages_per_second: 3 } },
    busiest_now: { sent: { messages: { index: 31, percent: 2, rivals: 0 }, bytes: { index: 30, percent: 23, rivals: 0 } }, received: {} },
    sent: totals(MI, DEFAULT, 46),
    received: totals(0, IDLE.rule, 0),
    timeline: { hour: times(60, at => slot(59 - at, 60)), day: times(72, at => slot(71 - at, 1200)) },
    by_user: users,
    by_client: clients,
    unlisted_users: 0,
    unlisted_clients: 0,
    by_address: users.map(({ name, vhosts, sent: { largest, limit, limit_percent, rule, hour } }) => ({
      address: `${name}/data`, users: [name], senders: [], vhosts, largest, largest_age_seconds: 7200, limit, limit_percent, rule, over_limit: hour.refused,
      messages: hour.messages, bytes: hour.bytes,
    })),
    largest: [message(sensor, "roof/dump", 2280), message(orders, "events/order.0", 180)],
    oversized,
    unlisted_oversized: 14,
    records: { filter: "", matches: oversized.length, records: oversized.map(recordOf), complete_since: "2029-12-29T14:10:00.000000Z", shortened: [], gaps: [] },
    rules: [
      { ...ruleOf(USERS[3]), refused: { messages: 46, bytes: 70 * MI } },
      ruleOf(USERS[0]),
      { ...ruleOf(USERS[1]), mark: "near" },
      { ...ruleOf(IDLE), rule: "--rate user:sensor=20msg/s", kind: "rate", limit: 20, amount: "20msg/s", throttled: { delayed: 7 } },
      { ...ruleOf(IDLE), direction: "receive", applied: "never", has_applied: false },
    ],
    unlisted_rules: 0,
    problems: [
      { kind: "client unresponsive", client: "sensor", peer: sensor.from, text: "no answer to a probe", count: 2, age_seconds: 300, recency: "recent" },
      { kind: "TLS failed", client: null, peer: "10.7.7.7", text: "unknown certificate authority", count: 9, age_seconds: 20, recency: "recent" },
      { kind: "client delayed", client: "meter", peer: "10.7.7.8", text: "--rate 20msg/s", waiting_bytes: 2048, count: 1, age_seconds: 20,
        recency: "now" },
    ],
    attention: [
      { ...overDefault, name: "orders", summary: "45 refused", count: 45, age_seconds: 180, size: 1.5 * MI,
        row: { table: "by_user", index: 2 }, refusals: orders.refusals },
      { ...overDefault, name: "sensor", summary: "1 refused", count: 1, age_seconds: 2280, size: 2 * MI,
        row: { table: "by_user", index: 4 }, refusals: [31] },
      { kind: "problem", severity: "warning", recency: "recent", name: "10.7.7.7", summary: "TLS failed", detail: "unknown certificate authority",
        count: 9, age_seconds: 20, problems: [1] },
      { kind: "near", severity: "warning", recency: "recent", name: "uploader", summary: "near its limit", detail: "", count: 0,
        size: 17.8e6, limit: 20e6, rule: USERS[1].rule, row: { table: "by_user", index: 1 } },
    ],
    full_tables: ["clients", "refusals"],
    no_match_notes: ["The table of clients is full. Follow one client with --debug-for."],
    exact_from: [0, 0],
    suggestion: "--max-message-size 4Mi\n",
    suggestion_warnings: [],
    suggestion_summary: [],
  });
}

/**
 * Lets the filter find each row by its own names. filter.mjs tests the program's terms.
 * @type {(report: Report) => Report}
 */
function withTerms(report) {
  const { search, timeline } = report;
  /** @param {{name: string}} row */
  const index = ({ name }) => {
    const terms = [`text:${name}`, ...USERS.filter(({ user }) => name.startsWith(user)).map(({ vhost }) => `vhost:${vhost}`)];
    const known = search.terms.findIndex(([first]) => first === terms[0]);
    return [known < 0 ? search.terms.push(terms) - 1 : known];
  };
  const busy = [...timeline.hour, ...timeline.day].flatMap(({ senders }) => [...senders.users, ...senders.clients]);
  for (const row of [...report.by_user, ...report.by_client, ...report.oversized, ...report.attention, ...busy]) row.found_by = index(row);
  search.largest = report.largest.map(index);
  return report;
}

/** @param {number} messages */
const denied = messages => ({ hour: { messages, bytes: 0 }, day: { messages, bytes: 0 } });

/** @type {(usage: typeof USERS[number], name: string, from: string) => Group} */
const group = (usage, name, from) => ({
  name, from, user: usage.user, vhosts: [usage.vhost], protocol: "amqp091", connections: 1, logins: 2, is_lower_bound: { hour: false, day: false },
  is_anonymous: false,
  sent: { ...traffic(usage), largest_address: `${usage.user}/data` },
  received: traffic(IDLE),
});

/** @type {(usage: typeof IDLE) => GroupWay} */
function traffic({ rate, pace, largest, limit, rule }) {
  /** @param {number} seconds */
  const sums = seconds => ({ messages: Math.round(pace * seconds), bytes: Math.round(rate * seconds), refused: 0 });
  return {
    bytes_per_second: rate, messages_per_second: pace, hour: sums(3600), day: sums(86_400), limit, rule,
    largest, largest_age_seconds: 180, largest_is_earlier: { hour: false, day: false }, largest_was_over: false, denied: denied(0),
    limit_percent: limit ? Math.ceil(100 * largest / limit) : undefined,
    standing: largest > limit ? "over" : largest > 0.8 * limit ? "near" : undefined,
    peak_messages_per_second: { hour: Math.ceil(2 * pace), day: Math.ceil(3 * pace) },
  };
}

/** @type {(client: Group, address: string, age: number) => Report["largest"][number]} */
const message = ({ name, user, client, vhosts, from, sent }, address, age) => ({
  name, user: user ?? null, client: client ?? null, vhost: vhosts[0], peer: from, direction: "send", address,
  size: sent.largest, limit: sent.limit, rule: sent.rule, messages: 1, is_repeated: false, age_seconds: age,
});

/** @type {(client: Group, address: string, age: number) => Oversized} */
const refusal = (client, address, age) => ({ ...message(client, address, age), dry_run: false });

/** @param {Oversized} row */
const recordOf = ({ user, client, vhost, peer, direction, address, size, limit, rule, age_seconds: age }) => ({
  timestamp: new Date((MINUTE + 30 - age) * 1000).toISOString(), messages: 1, connection: 7, peer: `${peer}:40000`, verdict: "denied", action: "reject",
  user, client, vhost, direction, address, size, limit, rule,
});

/** @type {(usage: typeof IDLE) => Rule} */
const ruleOf = ({ rule, limit, largest }) => ({
  rule, limit, largest, largest_age_seconds: 60, kind: "size", direction: "send", amount: null, applied: "yes", mark: null,
  has_applied: true, recent_largest: null,
  is_duplicate: false, refused: { messages: 0, bytes: 0 }, would_refuse: { messages: 0, bytes: 0 }, throttled: {},
});

/** @type {(limit: number, rule: string, refused: number) => Totals} */
function totals(limit, rule, refused) {
  const sizes = [0, 9e4, 6e5, 2e5, 3e4, 900, 4e4, 8000, 700, 90, 300, 500, 2000, 1200, 100, refused];
  /** @param {number} first */
  const from = first => sizes.slice(first).reduce((sum, messages) => sum + messages, 0);
  const all = { messages: from(0), bytes: 3500 * MI, refused };
  const others = times(24, at => {
    const over = { messages: from(at + 1), clients: from(at + 1) ? [{ name: "orders", messages: 45 }] : [] };
    return { limit: 64 * 2 ** at, sizes: { hour: sizes[at] ?? 0, day: sizes[at] ?? 0 }, hour: over, day: over };
  });
  return { limit, rule, hour: all, day: all, other_limits: others };
}

/**
 * Ten slots ago, a client that has no row any more sent the most.
 * @type {(slotsAgo: number, length: number) => Slot}
 */
function slot(slotsAgo, length) {
  const beganAt = MINUTE - MINUTE % length - slotsAgo * length;
  const seconds = Math.min(length, MINUTE + 30 - beganAt);
  const burst = Math.abs(slotsAgo - 10) < 3 ? (3 - Math.abs(slotsAgo - 10) / 2) * MI : 0;
  /** @type {Busy[]} */
  const clients = USERS.map(({ user, vhost, rate, pace }) => {
    const isBurst = user === "search" && burst > 0;
    const name = isBurst ? "search reindex" : `${user} ${user}-0777`;
    return { name, user, client: name.split(" ")[1], vhost, peer: "10.0.8.8", bytes: (isBurst ? burst : rate) * seconds, messages: pace * seconds };
  }).sort((one, other) => other.bytes - one.bytes);
  const sent = clients.reduce((sum, busy) => sum + busy.bytes, 0);
  const none = { messages: 0, bytes: 0 };
  const idle = { clients: [], users: [], forwarded: none };
  const refused = slotsAgo === 3 ? 45 : 0;
  return {
    began_at: beganAt,
    age_seconds: MINUTE + 30 - beganAt,
    seconds,
    sent: { messages: 252 * seconds + refused, bytes: sent, refused },
    received: { messages: 0, bytes: 0, refused: 0 },
    senders: {
      ...idle, forwarded: { messages: 252 * seconds, bytes: sent },
      clients, users: clients.map(({ user = "", bytes, messages }) => ({ name: user, bytes, messages })),
    },
    receivers: idle,
  };
}
