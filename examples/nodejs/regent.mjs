// A client for a regent cluster. It needs only the normal NATS library. docs/nats.md describes the
// subjects, the JSON and the headers.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { connect, credsAuthenticator, nkeyAuthenticator } from "@nats-io/transport-node";

const read = (...path) => readFileSync(join(...path));

// filesOf reads the files from "regent cookie creds --dir DIR". For an external NATS the directory has
// an nkey instead of creds and certificates.
export function filesOf(dir) {
  const options = { servers: read(dir, "url").toString().trim().split(",") };
  try {
    options.authenticator = credsAuthenticator(read(dir, "creds"));
    options.tls = { caFile: join(dir, "ca"), certFile: join(dir, "cert"), keyFile: join(dir, "key") };
  } catch {
    options.authenticator = nkeyAuthenticator(new TextEncoder().encode(read(dir, "nkey").toString().trim()));
  }
  return options;
}

// token makes a name one part of a subject. Letters, digits, _ and - stay; other bytes become =XX.
export function token(name) {
  return [...new TextEncoder().encode(name)]
    .map((b) => (/[A-Za-z0-9_-]/.test(String.fromCharCode(b)) ? String.fromCharCode(b) : "=" + b.toString(16).toUpperCase().padStart(2, "0")))
    .join("");
}

// Refusal is the error that a node returns, with its code and message.
export class Refusal extends Error {
  constructor(code, message) {
    super(message);
    this.code = code;
  }
}

export class Regent {
  constructor(nc, cluster = "default") {
    this.nc = nc;
    this.cluster = cluster;
  }

  static async connect(options, cluster) {
    return new Regent(await connect(options), cluster);
  }

  // call sends a request to one node. If no answer comes in time, it throws an error of the NATS
  // library, not a Refusal. The node may still have carried out the request.
  async call(node, verb, request = {}, timeout = 10_000) {
    const subject = `regent.${this.cluster}.api.${token(node)}.${verb}`;
    const reply = await this.nc.request(subject, JSON.stringify(request), { timeout });
    const code = reply.headers?.get("Nats-Service-Error-Code");
    if (code) throw new Refusal(Number(code), reply.headers.get("Nats-Service-Error"));
    return reply.json();
  }

  status(node) {
    return this.call(node, "status");
  }

  // start returns when the app runs on some node. It may have to wait for better nodes.
  start(app, node, timeout) {
    return this.call(node, "start", { app }, timeout);
  }

  takeover(app, node, timeout) {
    return this.call(node, "takeover", { app }, timeout);
  }

  stop(app, node) {
    return this.call(node, "stop", { app });
  }

  // events returns events from now on. Earlier events are in the stream regent_CLUSTER_events.
  async *events() {
    for await (const m of this.nc.subscribe(`regent.${this.cluster}.event.>`)) yield m.json();
  }

  close() {
    return this.nc.drain();
  }
}
