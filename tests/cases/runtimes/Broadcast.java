// A broadcast node that handles each message in a thread pool, and gossips on a timer.
import java.io.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.regex.*;

public class Broadcast {
    static final Set<String> seen = new ConcurrentSkipListSet<>();
    static volatile List<String> nodes = List.of();
    static volatile String me;

    /** Returns the words in the value of a field, which is a string, a number or a flat list. */
    static List<String> field(String line, String name) {
        Matcher value = Pattern.compile("\"" + name + "\": ?(\\[[^\\]]*|[^,}]*)").matcher(line);
        value.find();
        return Pattern.compile("\\w+").matcher(value.group(1)).results().map(MatchResult::group).toList();
    }

    static void send(String dest, String type, String rest) {
        System.out.println("{\"src\":\"%s\",\"dest\":\"%s\",\"body\":{\"type\":\"%s\"%s}}".formatted(me, dest, type, rest));
    }

    static void handle(String line) {
        String type = field(line, "type").get(0), rest = "";
        switch (type) {
            case "init" -> me = field(line, "node_id").get(0);
            case "topology" -> nodes = field(line, me);
            case "broadcast" -> seen.addAll(field(line, "message"));
            case "read" -> rest = ",\"messages\":" + seen;
            default -> {
                seen.addAll(field(line, "messages"));
                return;
            }
        }
        send(field(line, "src").get(0), type + "_ok", rest + ",\"in_reply_to\":" + field(line, "msg_id").get(0));
    }

    public static void main(String[] arguments) {
        ScheduledExecutorService pool = Executors.newScheduledThreadPool(4);
        Runnable gossip = () -> nodes.forEach(node -> send(node, "gossip", ",\"messages\":" + seen));
        pool.scheduleAtFixedRate(gossip, new Random().nextInt(200), 200, TimeUnit.MILLISECONDS);
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> pool.execute(() -> handle(line)));
    }
}
