import java.security.AlgorithmParameters;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.Signature;
import java.security.spec.MGF1ParameterSpec;
import java.security.spec.PSSParameterSpec;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import javax.security.auth.x500.X500Principal;

/** A certificate before it is signed. */
final class Draft {
    static final String BASIC = "2.5.29.19", USAGE = "2.5.29.15", EXTENDED = "2.5.29.37", NAMES = "2.5.29.17";
    private static final Map<String, KeyPair> KEYS = new HashMap<>();
    private static final List<String> HASHES =
        List.of("MD5", "SHA1", "SHA224", "SHA256", "SHA384", "SHA512", "SHA512/256", "SHA3-256");
    private static final String RSA = "1.2.840.113549.1.1.", EC = "1.2.840.10045.4.", NIST = "2.16.840.1.101.3.4.3.";
    /** Signature algorithms by the type of key, in the order of the hashes. */
    private static final Map<String, List<String>> ALGORITHMS = Map.of(
        "RSA", List.of(RSA + 4, RSA + 5, RSA + 14, RSA + 11, RSA + 12, RSA + 13, RSA + 16, NIST + 14),
        "ECDSA", List.of("", EC + 1, EC + "3.1", EC + "3.2", EC + "3.3", EC + "3.4", "", NIST + 10),
        "DSA", List.of("", "", "", NIST + 2, "", "", "", ""));

    String subject;
    /** Replaces the subject of the issuer. */
    String issuerName;
    /** An algorithm, a size, and a label that tells keys of one type apart. */
    String key;
    /** Signs instead of the issuer's key. */
    String signer;
    /** Falls back to SHA-256 where the issuer's key cannot use it. */
    String hash = "SHA256";
    /** For RSA-PSS; negative for PKCS #1. */
    int salt = -1;
    int version = 3;
    int fromDays = -2, untilDays = 30;
    final Map<String, byte[]> extensions = new LinkedHashMap<>();

    Draft(String subject, String key) {
        this.subject = subject;
        this.key = key;
    }

    static Draft authority(String subject, String key) {
        return new Draft(subject, key).with(BASIC, true, Der.sequence(Der.bytes(1, 1, 255)));
    }

    Draft with(String oid, boolean critical, byte[] value) {
        extensions.put(oid, Der.sequence(Der.oid(oid), critical ? Der.bytes(1, 1, 255) : Der.bytes(), Der.element(4, value)));
        return this;
    }

    /** Keys are generated once per run. */
    static synchronized KeyPair keys(String name) throws GeneralSecurityException {
        if (!KEYS.containsKey(name)) {
            String[] parts = name.split(" ");
            var generator = KeyPairGenerator.getInstance(parts[0]);
            if (!parts[0].startsWith("Ed")) generator.initialize(Integer.parseInt(parts[1]));
            KEYS.put(name, generator.generateKeyPair());
        }
        return KEYS.get(name);
    }

    byte[] signedBy(Draft issuer) throws Exception {
        String signing = signer == null ? issuer.key : signer, type = signing.split(" ")[0];
        Signature signature;
        byte[] algorithm;
        if (type.startsWith("Ed")) {
            signature = Signature.getInstance(type);
            algorithm = Der.sequence(Der.oid(type.equals("Ed448") ? "1.3.101.113" : "1.3.101.112"));
        } else if (type.equals("RSASSA-PSS") || type.equals("RSA") && salt >= 0) {
            String digest = hash.matches("SHA\\d+") ? hash.replace("SHA", "SHA-") : "SHA-256";
            var spec = new PSSParameterSpec(digest, "MGF1", new MGF1ParameterSpec(digest), salt < 0 ? 32 : salt, 1);
            var parameters = AlgorithmParameters.getInstance("RSASSA-PSS");
            parameters.init(spec);
            signature = Signature.getInstance("RSASSA-PSS");
            signature.setParameter(spec);
            algorithm = Der.sequence(Der.oid(RSA + 10), parameters.getEncoded());
        } else {
            String family = type.equals("EC") ? "ECDSA" : type;
            String used = ALGORITHMS.get(family).get(HASHES.indexOf(hash)).isEmpty() ? "SHA256" : hash;
            signature = Signature.getInstance(used + "with" + family);
            byte[] oid = Der.oid(ALGORITHMS.get(family).get(HASHES.indexOf(used)));
            algorithm = Der.sequence(oid, type.equals("RSA") ? Der.bytes(5, 0) : Der.bytes());
        }
        Instant now = Instant.now();
        List<byte[]> fields = new ArrayList<>();
        if (version > 1) fields.add(Der.element(0xA0, Der.number(version - 1)));
        fields.addAll(List.of(Der.number(7), algorithm,
            new X500Principal(issuerName == null ? issuer.subject : issuerName).getEncoded(),
            Der.sequence(Der.time(now.plus(Duration.ofDays(fromDays))), Der.time(now.plus(Duration.ofDays(untilDays)))),
            new X500Principal(subject).getEncoded(), keys(key).getPublic().getEncoded()));
        if (version == 3 && !extensions.isEmpty()) {
            fields.add(Der.element(0xA3, Der.sequence(extensions.values().toArray(byte[][]::new))));
        }
        byte[] signed = Der.sequence(fields.toArray(byte[][]::new));
        signature.initSign(keys(signing).getPrivate());
        signature.update(signed);
        return Der.sequence(signed, algorithm, Der.element(0x03, Der.bytes(0), signature.sign()));
    }
}
