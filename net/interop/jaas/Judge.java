import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import javax.security.auth.login.AppConfigurationEntry;
import javax.security.auth.login.Configuration;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.JaasContext;
import org.apache.kafka.common.security.authenticator.DefaultLogin;
import org.apache.kafka.common.security.authenticator.LoginManager;
import org.apache.kafka.common.security.plain.internals.PlainSaslServer;
import org.apache.kafka.common.security.plain.internals.PlainServerCallbackHandler;

/**
 * Says which PLAIN messages a Kafka broker accepts with a JAAS configuration, using the classes that the broker uses.
 *
 * <p>A line of input has a JAAS file, the sasl.jaas.config of the listener OUTSIDE or "-", and messages to try; the last two in hex.
 * A line of output is "refused", or for each listener the accepted messages. The users of the configuration are tried as well.
 * With an argument, it prints that system property in hex instead.
 */
public final class Judge {
    private static final HexFormat HEX = HexFormat.of();

    private Judge() {}

    public static void main(String[] arguments) throws Exception {
        if (arguments.length > 0) {
            System.out.println(hex(System.getProperty(arguments[0], "")));
            return;
        }
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = input.readLine()) != null; ) {
            List<String> fields = List.of(line.split("\t"));
            System.setProperty("java.security.auth.login.config", fields.get(0));
            Configuration.setConfiguration(null);
            Map<String, Object> outside = new HashMap<>();
            if (!fields.get(1).equals("-")) {
                outside.put("plain.sasl.jaas.config", new Password(new String(HEX.parseHex(fields.get(1)), StandardCharsets.UTF_8)));
            }
            List<String> messages = fields.subList(2, fields.size());
            try {
                System.out.println(accepted("MAIN", Map.of(), messages) + ";" + accepted("OUTSIDE", outside, messages));
            } catch (Exception refused) {
                System.out.println("refused");
            }
        }
    }

    private static String accepted(String listener, Map<String, Object> configs, List<String> given) throws Exception {
        JaasContext context = JaasContext.loadServerContext(new ListenerName(listener), "PLAIN", configs);
        LoginManager.acquireLoginManager(context, "PLAIN", DefaultLogin.class, configs).release();
        PlainServerCallbackHandler handler = new PlainServerCallbackHandler();
        handler.configure(configs, "PLAIN", context.configurationEntries());
        Set<String> messages = new TreeSet<>(given);
        for (AppConfigurationEntry entry : context.configurationEntries()) {
            entry.getOptions().forEach((name, password) -> {
                if (name != null && name.startsWith("user_")) {
                    messages.add(hex("\0" + name.substring("user_".length()) + "\0" + password));
                }
            });
        }
        messages.removeIf(message -> !accepts(handler, message));
        return String.join(",", messages);
    }

    private static boolean accepts(PlainServerCallbackHandler handler, String message) {
        try {
            new PlainSaslServer(handler).evaluateResponse(HEX.parseHex(message));
            return true;
        } catch (RuntimeException rejected) {
            return false;
        }
    }

    private static String hex(String text) {
        return HEX.formatHex(text.getBytes(StandardCharsets.UTF_8));
    }
}
