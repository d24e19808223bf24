import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.stream.Collectors;
import javax.net.ssl.SSLSocket;

/** The binary under test. Each verdict is null for "accepted", or the error. */
final class Klamm {
    private static final byte[] API_VERSIONS = Der.bytes(0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 255, 255);
    private final String binary;
    private final Path work;

    Klamm(String binary, Path work) {
        this.binary = binary;
        this.work = work;
    }

    private Path file(Map<String, String> settings) throws IOException {
        var properties = new Properties();
        properties.putAll(settings);
        Path file = Files.createTempFile(work, "server", ".properties");
        try (var out = Files.newOutputStream(file)) {
            properties.store(out, null);
        }
        return file;
    }

    /** `serve --check` for a node of a cluster: it runs a handshake with itself in memory, and opens no socket. */
    String starts(Map<String, String> stores, String host) throws Exception {
        Map<String, String> settings = new HashMap<>(Map.of("node.id", "1", "process.roles", "broker,controller",
            "listeners", "SSL://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093", "inter.broker.listener.name", "SSL",
            "advertised.listeners", "SSL://" + (host == null ? "peer" : host.contains(":") ? "[" + host + "]" : host) + ":9092",
            "listener.security.protocol.map", "SSL:SSL,CONTROLLER:PLAINTEXT", "controller.listener.names", "CONTROLLER",
            "controller.quorum.voters", "1@127.0.0.1:9093,2@127.0.0.1:9094", "log.dirs", work.resolve("unused").toString(),
            "ssl.endpoint.identification.algorithm", host == null ? "" : "https"));
        settings.putAll(stores);
        Process process = new ProcessBuilder(binary, "serve", "--check", "--config", file(settings).toString())
            .redirectOutput(ProcessBuilder.Redirect.DISCARD).start();
        String error = new String(process.getErrorStream().readAllBytes(), StandardCharsets.UTF_8).strip();
        int code = process.waitFor();
        if (code != 0 && !error.contains("ssl.")) throw new IllegalStateException("exit code " + code + ": " + error);
        return code == 0 ? null : error;
    }

    private static Map<String, String> stores(Chain own, List<byte[]> trusted) throws GeneralSecurityException {
        return new HashMap<>(Map.of("ssl.keystore.key", Der.pem("PRIVATE KEY", Draft.keys(own.leaf().key).getPrivate().getEncoded()),
            "ssl.keystore.certificate.chain", pem(own.sent), "ssl.truststore.certificates", pem(trusted)));
    }

    private static String pem(List<byte[]> certificates) {
        return certificates.stream().map(der -> Der.pem("CERTIFICATE", der)).collect(Collectors.joining());
    }

    String acceptsServer(Chain chain) throws Exception {
        Map<String, String> settings = stores(chain, List.of(chain.anchor));
        settings.put("ssl.enabled.protocols", chain.protocol);
        return starts(settings, chain.host);
    }

    /** A running broker that requires client certificates. */
    final class Broker {
        final Process process;
        private final int port;

        Broker(Chain own, List<byte[]> trusted) throws Exception {
            try (var free = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
                port = free.getLocalPort();
            }
            Map<String, String> settings = stores(own, trusted);
            settings.putAll(Map.of("listeners", "SSL://127.0.0.1:" + port, "ssl.client.auth", "required",
                "log.dirs", work.resolve("data").toString()));
            Path log = work.resolve("broker.log");
            process = new ProcessBuilder(binary, "serve", "--config", file(settings).toString())
                .redirectErrorStream(true).redirectOutput(log.toFile()).start();
            for (int waited = 0; !Files.readString(log).contains("is ready"); waited++) {
                if (!process.isAlive() || waited > 1200) {
                    process.destroyForcibly();
                    throw new IllegalStateException("the broker does not start: " + Files.readString(log));
                }
                Thread.sleep(100);
            }
        }

        /** Accepted means that a request is answered. */
        String acceptsClient(Chain chain) throws IOException {
            try (Socket plain = new Socket(InetAddress.getLoopbackAddress(), port)) {
                plain.setSoTimeout(60_000);
                plain.setTcpNoDelay(true);
                try (var socket = (SSLSocket) Kafka.presenting(chain).getSocketFactory().createSocket(plain, "127.0.0.1", port, true)) {
                    socket.setEnabledProtocols(new String[] {chain.protocol});
                    socket.getOutputStream().write(API_VERSIONS);
                    new DataInputStream(socket.getInputStream()).readInt();
                    return null;
                } catch (IOException | GeneralSecurityException error) {
                    return error.toString();
                }
            }
        }
    }
}
