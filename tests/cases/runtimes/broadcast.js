// A broadcast node that writes its values to a file in the thread pool, and gossips on a timer.
const seen = new Set();
let [me, neighbors] = ["", []];
const send = (dest, body) => console.log(JSON.stringify({ src: me, dest, body }));

require("readline").createInterface({ input: process.stdin }).on("line", async (line) => {
  const { src, body } = JSON.parse(line);
  if (body.type == "gossip") return body.messages.forEach((value) => seen.add(value));
  if (body.type == "init") me = body.node_id;
  if (body.type == "topology") neighbors = body.topology[me];
  if (body.type == "broadcast") {
    await require("fs/promises").appendFile("values", `${body.message}\n`);
    seen.add(body.message);
  }
  send(src, { type: body.type + "_ok", in_reply_to: body.msg_id, ...(body.type == "read" && { messages: [...seen] }) });
});

const gossip = () => neighbors.forEach((name) => send(name, { type: "gossip", messages: [...seen] }));
setInterval(gossip, 100 + 200 * Math.random());
