import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.Signature;
import java.security.spec.ECGenParameterSpec;
import java.security.spec.MGF1ParameterSpec;
import java.security.spec.PSSParameterSpec;
import java.security.spec.RSAKeyGenParameterSpec;
import java.util.Base64;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Map;
import javax.security.auth.callback.Callback;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.security.JaasContext;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerTokenCallback;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.internals.OAuthBearerSaslServer;
import org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler;
import org.jose4j.jwk.JsonWebKey;

/** Answers one JSON line per request: creates keys, signs, and runs Kafka's own OAUTHBEARER classes. Bytes are hexadecimal. */
public class Reference {
    static final ObjectMapper JSON = new ObjectMapper();
    static final HexFormat HEX = HexFormat.of();
    static final Map<String, KeyPair> KEYS = new HashMap<>();
    static final Map<String, AuthenticateCallbackHandler> LISTENERS = new HashMap<>();

    public static void main(String[] arguments) throws Exception {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = input.readLine()) != null; ) {
            Map<String, String> answer;
            try {
                answer = Map.of("result", answer(JSON.readTree(line)));
            } catch (Exception error) {
                answer = Map.of("error", error.toString());
            }
            System.out.write(JSON.writeValueAsBytes(answer));
            System.out.println();
        }
        // Kafka's JWKS refresh threads would keep the JVM alive.
        System.exit(0);
    }

    static String answer(JsonNode request) throws Exception {
        String name = request.path("name").asText();
        switch (request.get("do").asText()) {
            case "key":
                return createKey(name, request.get("type").asText(), Path.of(request.get("file").asText()));
            case "sign":
                return sign(KEYS.get(name), request.get("alg").asText(), HEX.parseHex(request.get("message").asText()));
            case "listener":
                boolean isSigned = request.get("config").has("sasl.oauthbearer.jwks.endpoint.url");
                LISTENERS.put(name, configured(
                    isSigned ? new OAuthBearerValidatorCallbackHandler() : new OAuthBearerUnsecuredValidatorCallbackHandler(), request));
                return "";
            case "authenticate":
                OAuthBearerSaslServer server = new OAuthBearerSaslServer(LISTENERS.get(name));
                server.evaluateResponse(HEX.parseHex(request.get("message").asText()));
                return server.getAuthorizationID();
            default:
                OAuthBearerTokenCallback callback = new OAuthBearerTokenCallback();
                configured(new OAuthBearerLoginCallbackHandler(), request).handle(new Callback[] {callback});
                return callback.token().value();
        }
    }

    static AuthenticateCallbackHandler configured(AuthenticateCallbackHandler handler, JsonNode request) {
        System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", request.get("allowed").asText());
        System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.files", request.get("allowed").asText());
        Map<String, Object> config = new ConfigDef().withClientSaslSupport().parse(JSON.convertValue(request.get("config"), Map.class));
        handler.configure(config, "OAUTHBEARER", JaasContext.loadClientContext(config).configurationEntries());
        return handler;
    }

    /** Writes the private key as PEM, and returns the public one as a JWK. */
    static String createKey(String name, String type, Path file) throws Exception {
        String[] words = type.split(" ");
        KeyPairGenerator generator = KeyPairGenerator.getInstance(words[0]);
        if (words[0].equals("RSA")) {
            generator.initialize(new RSAKeyGenParameterSpec(Integer.parseInt(words[1]), new java.math.BigInteger(words[2])));
        } else if (words[0].equals("EC")) {
            generator.initialize(new ECGenParameterSpec(words[1]));
        }
        KeyPair pair = generator.generateKeyPair();
        KEYS.put(name, pair);
        String label = "PRIVATE KEY-----\n";
        String text = Base64.getMimeEncoder(64, new byte[] {'\n'}).encodeToString(pair.getPrivate().getEncoded());
        Files.writeString(file, "-----BEGIN " + label + text + "\n-----END " + label);
        return JsonWebKey.Factory.newJwk(pair.getPublic()).toJson();
    }

    static String sign(KeyPair pair, String alg, byte[] message) throws Exception {
        String bits = alg.substring(2);
        Signature signature = Signature.getInstance(switch (alg.substring(0, 2)) {
            case "RS" -> "SHA" + bits + "withRSA";
            case "PS" -> "RSASSA-PSS";
            case "ES" -> "SHA" + bits + "withECDSAinP1363Format";
            default -> "EdDSA";
        });
        if (alg.startsWith("PS")) {
            String hash = "SHA-" + bits;
            signature.setParameter(new PSSParameterSpec(hash, "MGF1", new MGF1ParameterSpec(hash), Integer.parseInt(bits) / 8, 1));
        }
        signature.initSign(pair.getPrivate());
        signature.update(message);
        return HEX.formatHex(signature.sign());
    }
}
