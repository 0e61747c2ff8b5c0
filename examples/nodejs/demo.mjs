// Usage: node demo.mjs DIR APP NODE OTHER
// It starts APP on NODE and OTHER, moves it to OTHER, and prints all events. DIR comes from
// "regent cookie creds --dir DIR". For a server without logins use its URL instead.
import { filesOf, Refusal, Regent } from "./regent.mjs";

const [dir, app, node, other] = process.argv.slice(2);
if (!other) {
  console.error("usage: node demo.mjs DIR|URL APP NODE OTHER");
  process.exit(2);
}
const regent = await Regent.connect(dir.includes("://") ? { servers: dir } : filesOf(dir));
let sawStart;
const started = new Promise((resolve) => (sawStart = resolve));
const followed = (async () => {
  for await (const e of regent.events()) {
    console.log(`event ${e.type} ${e.app || "-"} ${e.node || "-"} ${e.epoch}`);
    if (e.type === "app_started" && e.node === node) sawStart();
    if (e.type === "app_started" && e.node === other) return;
  }
})();

try {
  await Promise.all([node, other].map((n) => regent.start(app, n)));
  const first = (await where(node)).node;
  if (first === node) await Promise.race([started, followed]); // the event can come later than the reply
  console.log(`started: ${first}`);
  await regent.takeover(app, other);
  await followed;
  const { node: runs, epoch } = await where(other); // OTHER knows this at once, other nodes a moment later
  console.log(`taken over: ${runs}, epoch ${epoch}`);
  await regent.start(app, node).catch((e) => {
    if (!(e instanceof Refusal)) throw e;
    console.log(`refused: ${e.code} ${e.message}`);
  });
} finally {
  await regent.close();
}

async function where(at) {
  return (await regent.status(at)).apps.find((a) => a.name === app);
}
