// A client command for etcd's JSON gateway, with read, write, cas and delete. It serves requests concurrently.
// With --serializable, reads skip the quorum, so they may be stale.
const http = require("node:http");
const readline = require("node:readline");
const { json } = require("node:stream/consumers");

const serializable = process.argv.includes("--serializable");
const encode = (value) => btoa(JSON.stringify(value));
let setup;

async function post(method, body) {
  const options = { method: "POST", signal: AbortSignal.timeout(1000) };
  const response = await new Promise((resolve, reject) =>
    http.request(`http://${setup.node}:2379/v3/kv/${method}`, options, resolve).on("error", reject).end(JSON.stringify(body)),
  );
  const result = await json(response);
  if (response.statusCode !== 200) throw new Error(result.message);
  return result;
}

const operations = {
  async read(key) {
    const { kvs } = await post("range", { key: encode(key), serializable });
    return kvs ? JSON.parse(atob(kvs[0].value)) : null;
  },
  async write(key, value) {
    await post("put", { key: encode(key), value: encode(value) });
  },
  async delete(key) {
    return (await post("deleterange", { key: encode(key) })).deleted === "1";
  },
  async cas(key, expected, value) {
    const compare = [{ key: encode(key), target: "VALUE", value: encode(expected) }];
    const success = [{ requestPut: { key: encode(key), value: encode(value) } }];
    return (await post("txn", { compare, success })).succeeded === true;
  },
};

readline.createInterface({ input: process.stdin }).on("line", async (line) => {
  if (!setup) {
    setup = JSON.parse(line);
    return;
  }
  const { id, f, args } = JSON.parse(line);
  const response = await operations[f](...args).then(
    (value) => ({ type: "ok", value }),
    (error) => ({ type: error.code === "ECONNREFUSED" ? "fail" : "info", error: error.message }),
  );
  console.log(JSON.stringify({ id, ...response }));
});
