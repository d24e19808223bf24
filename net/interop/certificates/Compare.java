import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.regex.Pattern;

/**
 * Gives generated certificates and stores to Kafka and to Klamm, and compares the verdicts.
 *
 * <p>Arguments: the binary, an empty directory, a seed, the number of random combinations, a pattern for the groups. Prints each
 * undocumented difference, and for each group a line of "passed" or "failed", its name, seconds and a summary, separated by tabs.
 */
public final class Compare {
    private static final Pattern DEBUG_OUTPUT = Pattern.compile("[A-Z][a-z]+\\([A-Z\"]|\\w \\{ \\w+:|\\[\\d+, \\d+");

    /** Verdicts are null for "accepted". {@code hasReason} says whether Klamm's is its own message. */
    private record Outcome(String name, String kafka, String klamm, Set<Documented> documented, boolean hasReason, boolean isPasswordRight) {}

    private Compare() {}

    public static void main(String[] arguments) throws Exception {
        Path work = Path.of(arguments[1]);
        var klamm = new Klamm(arguments[0], work);
        long seed = Long.parseLong(arguments[2]);
        int combinations = Integer.parseInt(arguments[3]);
        Pattern wanted = Pattern.compile(arguments[4]);
        Chain own = new Chain(-1, 0);
        own.sign();
        List<Chain> chains = new Chains(seed).chains(combinations), hosts = new Chains(seed).hosts(combinations / 3);
        for (List<Chain> list : List.of(chains, hosts)) for (Chain chain : list) chain.sign();
        for (var group : List.of(Map.entry("server-certificates", chains), Map.entry("host-names", hosts))) {
            if (!wanted.matcher(group.getKey()).find()) continue;
            compare(group.getKey(), group.getValue().stream().<Callable<Outcome>>map(chain -> () -> new Outcome(
                chain.name + ", " + chain.protocol, Kafka.accepts(chain, true, own), klamm.acceptsServer(chain), chain.documented, true, true)).toList());
        }
        if (wanted.matcher("client-certificates").find()) {
            var broker = klamm.new Broker(own, chains.stream().map(chain -> chain.anchor).filter(Compare::isWellFormed).toList());
            try {
                compare("client-certificates", chains.stream().<Callable<Outcome>>map(chain -> () -> new Outcome(
                    chain.name + ", " + chain.protocol, Kafka.accepts(chain, false, own), broker.acceptsClient(chain), chain.documented, false, true)).toList());
                if (!broker.process.isAlive()) throw new IllegalStateException("the broker has crashed");
            } finally {
                broker.process.destroyForcibly().waitFor();
            }
        }
        if (wanted.matcher("stores").find()) {
            compare("stores", new Stores(seed, work).cases().stream().<Callable<Outcome>>map(it -> () -> new Outcome(
                it.name(), Kafka.starts(it.settings()), klamm.starts(it.settings(), null), it.documented(), true, it.isPasswordRight())).toList());
        }
    }

    /** A malformed certificate makes a whole truststore unusable. The server's role covers that, with a truststore per case. */
    private static boolean isWellFormed(byte[] certificate) {
        try {
            return Kafka.certificate(certificate) != null;
        } catch (GeneralSecurityException error) {
            return false;
        }
    }

    private static void compare(String group, List<Callable<Outcome>> cases) throws Exception {
        long start = System.nanoTime();
        ExecutorService pool = Executors.newFixedThreadPool(3);
        List<Future<Outcome>> outcomes = pool.invokeAll(cases);
        pool.shutdown();
        Map<String, Integer> counts = new TreeMap<>();
        List<String> failures = new ArrayList<>();
        for (Future<Outcome> future : outcomes) {
            Outcome it = future.get();
            String kind = classify(it);
            if (kind == null) {
                failures.add(group + ": " + it.name() + "\n    Kafka: " + (it.kafka() == null ? "accepted" : it.kafka())
                    + "\n    Klamm: " + (it.klamm() == null ? "accepted" : it.klamm()));
            }
            counts.merge(kind == null ? "UNDOCUMENTED" : kind, 1, Integer::sum);
        }
        failures.forEach(System.out::println);
        // A harness that rejects everything would agree, too.
        boolean passed = failures.isEmpty() && counts.containsKey("both accept") && counts.containsKey("both reject");
        List<String> parts = counts.entrySet().stream().map(count -> count.getValue() + " " + count.getKey()).toList();
        System.out.println(String.join("\t", passed ? "passed" : "failed", group, String.valueOf((System.nanoTime() - start) / 1e9),
            cases.size() + " cases: " + String.join("; ", parts)));
    }

    /** Null for an undocumented difference, and for an error that is misleading or unreadable. */
    private static String classify(Outcome it) {
        if (it.klamm() != null && it.hasReason()) {
            if (DEBUG_OUTPUT.matcher(it.klamm()).find() || it.isPasswordRight() && it.klamm().contains(".password")) return null;
        }
        if ((it.kafka() == null) == (it.klamm() == null)) return it.kafka() == null ? "both accept" : "both reject";
        for (Documented difference : it.documented()) {
            if (it.klamm() == null && difference.error == null) return "only Klamm accepts (" + difference.reason + ")";
            if (it.klamm() != null && difference.error != null && (!it.hasReason() || Pattern.compile(difference.error).matcher(it.klamm()).find())) {
                return "only Klamm rejects (" + difference.reason + ")";
            }
        }
        return null;
    }
}
