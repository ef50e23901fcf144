// A client that finds its server by Sentinel's commands. Arguments: the client's name, the password, the CA's
// file and the ports. For each line of input, it increments a key until that succeeds, and prints the result.
const fs = require("fs");
const readline = require("readline");

const [name, password, ca, ...ports] = process.argv.slice(2);
const nodes = ports.map((port) => ({ host: "127.0.0.1", port: Number(port) }));
const tls = ca ? { ca: fs.readFileSync(ca), servername: "localhost" } : undefined;
const secret = password || undefined;

async function connect() {
  if (name === "ioredis") {
    const Redis = require("ioredis");
    return new Redis({ sentinels: nodes, name: "cache", password: secret, sentinelPassword: secret, tls,
      sentinelTLS: tls, enableTLSForSentinelMode: Boolean(tls) }).on("error", () => {});
  }
  const options = () => ({ password: secret, socket: tls ? { tls: true, ...tls } : {} });
  const client = require("redis").createSentinel({ name: "cache", sentinelRootNodes: nodes,
    nodeClientOptions: options(), sentinelClientOptions: options() });
  client.on("error", () => {});
  await client.connect();
  return client;
}

async function main() {
  const client = await connect();
  for await (const key of readline.createInterface({ input: process.stdin })) {
    for (let sum; !sum; ) {
      sum = await client.incr(key).catch(() => new Promise((go) => setTimeout(go, 50)));
      if (sum) console.log(sum);
    }
  }
  process.exit(0);
}

try {
  require.resolve(name === "ioredis" ? "ioredis" : "redis");
} catch {
  process.exit(77);
}
main();
