// An echo and broadcast node that handles each message in the thread pool, and gossips on a timer.
using System.Text.Json.Nodes;

var seen = new HashSet<int>();
var (me, neighbors) = ("", Array.Empty<string>());

void Send(string dest, JsonObject body) =>
    Console.WriteLine(new JsonObject { ["src"] = me, ["dest"] = dest, ["body"] = body }.ToJsonString());

JsonArray Messages() {
    lock (seen) return new JsonArray(seen.Select(value => (JsonNode)value).ToArray());
}

void Handle(JsonNode request) {
    var given = request["body"];
    var body = new JsonObject { ["type"] = (string)given["type"] + "_ok", ["in_reply_to"] = (int?)given["msg_id"] };
    switch ((string)given["type"]) {
        case "init": me = (string)given["node_id"]; break;
        case "echo": body["echo"] = (string)given["echo"]; break;
        case "topology": neighbors = given["topology"][me].AsArray().Select(name => (string)name).ToArray(); break;
        case "broadcast": lock (seen) seen.Add((int)given["message"]); break;
        case "read": GC.Collect(); body["messages"] = Messages(); break;
        case "gossip": lock (seen) seen.UnionWith(given["messages"].AsArray().Select(value => (int)value)); return;
    }
    Send((string)request["src"], body);
}

_ = Task.Run(async () => {
    while (true) {
        await Task.Delay(Random.Shared.Next(100, 300));
        foreach (var name in neighbors) Send(name, new JsonObject { ["type"] = "gossip", ["messages"] = Messages() });
    }
});
while (Console.ReadLine() is string line) _ = Task.Run(() => Handle(JsonNode.Parse(line)));
