import java.util.HashMap;
import java.util.Map;
import java.util.Scanner;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A starter for `g-counter`: every node must eventually read the sum of all additions. It has one bug.
 *
 * <pre>
 * javac GCounter.java
 * klamm lab test g-counter --seeds 50 -- java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC GCounter
 * </pre>
 */
public class GCounter {
    private static String node = "";
    private static String[] nodes = {};
    /** The latest known count of each node. */
    private static final Map<String, Long> counts = new HashMap<>();
    /** The count that was last sent to the other nodes. */
    private static long lastSent = 0;

    public static void main(String[] arguments) {
        Scanner input = new Scanner(System.in);
        while (input.hasNextLine()) {
            String line = input.nextLine();
            String client = field(line, "src");
            String response = "\"in_reply_to\":" + field(line, "msg_id") + ",\"type\":\"" + field(line, "type") + "_ok\"";
            switch (field(line, "type")) {
                case "init" -> {
                    node = field(line, "node_id");
                    nodes = line.replaceAll(".*\"node_ids\":\\[([^]]*)].*", "$1").replace("\"", "").split(",");
                    send(client, response);
                    startTimer();
                }
                case "add" -> {
                    counts.merge(node, Long.parseLong(field(line, "delta")), Long::sum);
                    send(client, response);
                }
                case "read" -> {
                    long sum = counts.values().stream().mapToLong(Long::longValue).sum();
                    send(client, response + ",\"value\":" + sum);
                }
                // From another node; it needs no response.
                case "count" -> counts.merge(client, Long.parseLong(field(line, "value")), Long::max);
                case "sleep_ok" -> {
                    long count = counts.getOrDefault(node, 0L);
                    for (String other : nodes) {
                        // Send the count only if it has changed.
                        if (!other.equals(node) && count != lastSent) {
                            send(other, "\"type\":\"count\",\"value\":" + count);
                        }
                    }
                    lastSent = count;
                    startTimer();
                }
                default -> throw new IllegalStateException(line);
            }
        }
    }

    /** Asks the clock for a sleep_ok in 100 ms. */
    private static void startTimer() {
        send("clock", "\"type\":\"sleep\",\"ms\":100,\"msg_id\":1");
    }

    private static void send(String destination, String body) {
        System.out.println("{\"src\":\"" + node + "\",\"dest\":\"" + destination + "\",\"body\":{" + body + "}}");
    }

    /** A string or number field of a message. Java has no built-in JSON parser, and these messages are simple. */
    private static String field(String line, String name) {
        Matcher matcher = Pattern.compile("\"" + name + "\":\"?([^\",}]*)").matcher(line);
        return matcher.find() ? matcher.group(1) : "null";
    }
}
