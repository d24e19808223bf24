import java.io.ByteArrayInputStream;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.Principal;
import java.security.PrivateKey;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult.HandshakeStatus;
import javax.net.ssl.SSLException;
import javax.net.ssl.TrustManager;
import javax.net.ssl.X509ExtendedKeyManager;
import javax.net.ssl.X509TrustManager;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.network.ConnectionMode;
import org.apache.kafka.common.security.ssl.SslFactory;

/** The reference: Kafka's {@code SslFactory}, with handshakes in memory. Each verdict is null for "accepted", or the error. */
final class Kafka {
    private Kafka() {}

    private static SslFactory factory(ConnectionMode mode, Map<String, String> settings, boolean validates) {
        Map<String, Object> parsed = new HashMap<>(new ConfigDef().withClientSslSupport().parse(settings));
        parsed.put("ssl.client.auth", "required");
        var factory = new SslFactory(mode, null, validates);
        factory.configure(parsed);
        return factory;
    }

    /** Whether a broker starts with these stores on its inter-broker listener. */
    static String starts(Map<String, String> settings) {
        try {
            factory(ConnectionMode.SERVER, settings, true).close();
            return null;
        } catch (KafkaException error) {
            return error + (error.getCause() == null ? "" : ": " + error.getCause());
        }
    }

    /** Whether Kafka accepts the chain from a server, or from a client. */
    static String accepts(Chain chain, boolean isServer, Chain own) throws Exception {
        Map<String, String> settings = new HashMap<>(Map.of("ssl.enabled.protocols", chain.protocol,
            "ssl.endpoint.identification.algorithm", chain.host == null ? "" : "https",
            "ssl.truststore.type", "PEM", "ssl.truststore.certificates", Der.pem("CERTIFICATE", chain.anchor)));
        if (!isServer) {
            settings.putAll(Map.of("ssl.keystore.type", "PEM", "ssl.keystore.certificate.chain", Der.pem("CERTIFICATE", own.sent.get(0)),
                "ssl.keystore.key", Der.pem("PRIVATE KEY", Draft.keys(own.leaf().key).getPrivate().getEncoded())));
        }
        try (SslFactory factory = factory(isServer ? ConnectionMode.CLIENT : ConnectionMode.SERVER, settings, false)) {
            SSLEngine peer = presenting(chain).createSSLEngine();
            peer.setUseClientMode(!isServer);
            handshake(factory.createSslEngine(chain.host == null ? "peer" : chain.host, 9093), peer);
            return null;
        } catch (SSLException | KafkaException | GeneralSecurityException error) {
            return error.toString();
        }
    }

    private static void handshake(SSLEngine one, SSLEngine other) throws SSLException {
        List<SSLEngine> engines = List.of(one, other);
        List<ByteBuffer> sent = List.of(ByteBuffer.allocate(1 << 16), ByteBuffer.allocate(1 << 16));
        ByteBuffer plain = ByteBuffer.allocate(1 << 15);
        for (SSLEngine engine : engines) engine.beginHandshake();
        for (int step = 0; step < 200; step++) {
            if (engines.stream().allMatch(engine -> engine.getHandshakeStatus() == HandshakeStatus.NOT_HANDSHAKING)) return;
            SSLEngine engine = engines.get(step % 2);
            engine.wrap(ByteBuffer.allocate(0), sent.get(step % 2));
            ByteBuffer received = sent.get(1 - step % 2).flip();
            engine.unwrap(received, plain);
            received.compact();
            for (Runnable task; (task = engine.getDelegatedTask()) != null; ) task.run();
        }
        throw new IllegalStateException("the handshake does not finish");
    }

    static X509Certificate certificate(byte[] der) throws GeneralSecurityException {
        return (X509Certificate) CertificateFactory.getInstance("X.509").generateCertificate(new ByteArrayInputStream(der));
    }

    /** A peer that sends the chain whatever is wrong with it, and trusts everyone. */
    static SSLContext presenting(Chain chain) throws GeneralSecurityException {
        PrivateKey key = Draft.keys(chain.leaf().key).getPrivate();
        X509Certificate[] sent = new X509Certificate[chain.sent.size()];
        for (int i = 0; i < sent.length; i++) sent[i] = certificate(chain.sent.get(i));
        KeyManager keys = new X509ExtendedKeyManager() {
            private String alias(String... types) {
                return List.of(types).contains(key.getAlgorithm()) ? "own" : null;
            }
            @Override public String chooseClientAlias(String[] types, Principal[] issuers, Socket socket) { return alias(types); }
            @Override public String chooseServerAlias(String type, Principal[] issuers, Socket socket) { return alias(type); }
            @Override public String chooseEngineClientAlias(String[] types, Principal[] issuers, SSLEngine engine) { return alias(types); }
            @Override public String chooseEngineServerAlias(String type, Principal[] issuers, SSLEngine engine) { return alias(type); }
            @Override public String[] getClientAliases(String type, Principal[] issuers) { return new String[] {"own"}; }
            @Override public String[] getServerAliases(String type, Principal[] issuers) { return new String[] {"own"}; }
            @Override public X509Certificate[] getCertificateChain(String alias) { return sent.clone(); }
            @Override public PrivateKey getPrivateKey(String alias) { return key; }
        };
        TrustManager trust = new X509TrustManager() {
            @Override public void checkClientTrusted(X509Certificate[] certificates, String type) {}
            @Override public void checkServerTrusted(X509Certificate[] certificates, String type) {}
            @Override public X509Certificate[] getAcceptedIssuers() { return new X509Certificate[0]; }
        };
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(new KeyManager[] {keys}, new TrustManager[] {trust}, null);
        return context;
    }
}
