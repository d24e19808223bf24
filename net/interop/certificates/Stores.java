import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.function.UnaryOperator;
import javax.crypto.spec.SecretKeySpec;

/** Generates keystores and truststores, with Java's classes and with `openssl`. */
final class Stores {
    /** Settings of a listener. With {@code isPasswordRight}, Klamm's error may not name a password. */
    record Case(String name, Map<String, String> settings, Set<Documented> documented, boolean isPasswordRight) {}

    private static final String PASSWORD = "store secret", KEY_PASSWORD = "key secret";
    private static final List<String> SCHEMES = List.of("PBEWithSHA1AndDESede", "PBEWithSHA1AndRC2_40", "PBEWithSHA1AndRC2_128",
        "PBEWithSHA1AndRC4_40", "PBEWithSHA1AndRC4_128", "PBEWithMD5AndDES", "PBEWithHmacSHA1AndAES_128", "PBEWithHmacSHA224AndAES_256",
        "PBEWithHmacSHA256AndAES_256", "PBEWithHmacSHA384AndAES_128", "PBEWithHmacSHA512AndAES_256");
    private static final List<String> MACS = List.of("HmacPBESHA1", "HmacPBESHA224", "HmacPBESHA256", "HmacPBESHA384",
        "HmacPBESHA512", "HmacPBESHA512/224", "HmacPBESHA512/256", "NONE");
    private static final List<String> KEYS = List.of("RSA 2048", "EC 256", "EC 384", "EC 521", "Ed25519");

    private final List<Case> cases = new ArrayList<>();
    private final Draft root = Draft.authority("CN=root", "EC 256 root"), foreign = Draft.authority("CN=foreign", "EC 256 other");
    private final Draft intermediate = Draft.authority("CN=intermediate", "EC 256 ca0");
    private final Random random;
    private final Path work;

    Stores(long seed, Path work) {
        this.random = new Random(seed);
        this.work = work;
    }

    private <T> T any(List<T> list) {
        return list.get(random.nextInt(list.size()));
    }

    private String file(byte[] content) throws Exception {
        return Files.write(Files.createTempFile(work, "store", ""), content).toString();
    }

    private String file(String text) throws Exception {
        return file(text.getBytes(StandardCharsets.UTF_8));
    }

    private List<byte[]> chain(String key, Draft top) throws Exception {
        return List.of(new Draft("CN=node", key).signedBy(intermediate), intermediate.signedBy(top));
    }

    private String pem(String key) throws Exception {
        return Der.pem("PRIVATE KEY", Draft.keys(key).getPrivate().getEncoded()) + certificates(key);
    }

    private String certificates(String key) throws Exception {
        List<byte[]> chain = chain(key, root);
        return Der.pem("CERTIFICATE", chain.get(0)) + Der.pem("CERTIFICATE", chain.get(1));
    }

    /** The store that is not under test is plain PEM. Null values are left out. */
    private Set<Documented> add(String name, String store, String type, String file, String password, String keyPassword) throws Exception {
        Map<String, String> settings = new HashMap<>(Map.of("ssl.client.auth", "required",
            "ssl.keystore.type", "PEM", "ssl.keystore.location", file(pem("EC 256")),
            "ssl.truststore.type", "PEM", "ssl.truststore.location", file(Der.pem("CERTIFICATE", root.signedBy(root)))));
        settings.putAll(Map.of("ssl." + store + ".type", type, "ssl." + store + ".location", file));
        if (password != null) settings.put("ssl." + store + ".password", password);
        if (keyPassword != null) settings.put("ssl.key.password", keyPassword);
        var documented = EnumSet.noneOf(Documented.class);
        cases.add(new Case(type + " " + store + ": " + name, settings, documented, !name.contains("(wrong)")));
        return documented;
    }

    private static KeyStore empty(String type) throws Exception {
        KeyStore store = KeyStore.getInstance(type);
        store.load(null, null);
        return store;
    }

    private KeyStore with(KeyStore store, String alias, String key, Draft top, String password, String scheme) throws Exception {
        List<byte[]> chain = chain(key, top);
        Certificate[] certificates = {Kafka.certificate(chain.get(0)), Kafka.certificate(chain.get(1))};
        var protection = scheme == null ? new KeyStore.PasswordProtection(password.toCharArray())
            : new KeyStore.PasswordProtection(password.toCharArray(), scheme, null);
        store.setEntry(alias, new KeyStore.PrivateKeyEntry(Draft.keys(key).getPrivate(), certificates), protection);
        return store;
    }

    private static byte[] bytes(KeyStore store, String password) throws Exception {
        var out = new ByteArrayOutputStream();
        store.store(out, password.toCharArray());
        return out.toByteArray();
    }

    private String openssl(String input, String arguments) throws Exception {
        String output = file("");
        List<String> command = new ArrayList<>(List.of(("openssl " + arguments).split(" ")));
        command.addAll(List.of("-in", file(input), "-out", output, "-passout", "pass:" + PASSWORD, "-provider", "default", "-provider", "legacy"));
        Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
        String said = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        if (process.waitFor() != 0) throw new IllegalStateException(command + ": " + said);
        return output;
    }

    List<Case> cases() throws Exception {
        for (String count : List.of("keystore.pkcs12.keyPbeIterationCount", "keystore.pkcs12.certPbeIterationCount", "keystore.pkcs12.macIterationCount")) {
            System.setProperty(count, "50");
        }
        ofJava();
        pkcs12Schemes();
        ofOpenssl();
        pemTexts();
        return cases;
    }

    private void ofJava() throws Exception {
        for (String type : List.of("JKS", "JCEKS", "PKCS12")) {
            for (String key : KEYS) {
                add(key, "keystore", type, file(bytes(with(empty(type), "a", key, root, PASSWORD, null), PASSWORD)), PASSWORD, null);
            }
            byte[] bytes = bytes(with(empty(type), "a", any(KEYS), root, KEY_PASSWORD, null), PASSWORD);
            add("separate key password", "keystore", type, file(bytes), PASSWORD, KEY_PASSWORD);
            add("no key password (wrong)", "keystore", type, file(bytes), PASSWORD, null);
            add("key password (wrong)", "keystore", type, file(bytes), PASSWORD, "other");
            add("store password (wrong)", "keystore", type, file(bytes), "other", KEY_PASSWORD);
            for (int i = 0; i < 3; i++) {
                add("truncated", "keystore", type, file(Arrays.copyOf(bytes, random.nextInt(bytes.length))), PASSWORD, KEY_PASSWORD);
                byte[] changed = bytes.clone();
                changed[100 + random.nextInt(bytes.length - 200)] ^= 0x10;
                add("one bit changed (wrong)", "keystore", type, file(changed), PASSWORD, KEY_PASSWORD);
            }
            KeyStore two = with(with(empty(type), "a", "EC 256", root, PASSWORD, null), "b", "RSA 2048", root, PASSWORD, null);
            add("two types of keys", "keystore", type, file(bytes(two, PASSWORD)), PASSWORD, null);
            with(two, "c", "EC 384", root, KEY_PASSWORD, null);
            add("keys with different passwords (wrong)", "keystore", type, file(bytes(two, PASSWORD)), PASSWORD, null);
            KeyStore dsa = with(with(empty(type), "a", "DSA 2048", foreign, PASSWORD, null), "b", "EC 256", root, PASSWORD, null);
            add("a DSA key beside another", "keystore", type, file(bytes(dsa, PASSWORD)), PASSWORD, null);
            KeyStore trust = empty(type);
            trust.setCertificateEntry("foreign", Kafka.certificate(foreign.signedBy(foreign)));
            add("another CA", "truststore", type, file(bytes(trust, PASSWORD)), PASSWORD, null);
            trust.setCertificateEntry("root", Kafka.certificate(root.signedBy(root)));
            add("two CAs", "truststore", type, file(bytes(trust, PASSWORD)), PASSWORD, null);
            add("no password (wrong)", "truststore", type, file(bytes(trust, PASSWORD)), null, null);
            add("password (wrong)", "truststore", type, file(bytes(trust, PASSWORD)), "other", null);
            with(trust, "key", "EC 384", foreign, KEY_PASSWORD, null);
            add("with a key of another password", "truststore", type, file(bytes(trust, PASSWORD)), PASSWORD, null);
            add("only the chain of a key", "truststore", type, file(bytes), PASSWORD, null);
            if (!type.equals("JKS")) {
                trust.setEntry("aes", new KeyStore.SecretKeyEntry(new SecretKeySpec(new byte[16], "AES")), new KeyStore.PasswordProtection(PASSWORD.toCharArray()));
                add("with a secret key", "truststore", type, file(bytes(trust, PASSWORD)), PASSWORD, null).add(Documented.SECRET_KEYS);
            }
        }
        String unusual = "p\u00e4ss \u4e2d";
        add("password beyond ASCII", "keystore", "JKS", file(bytes(with(empty("JKS"), "a", "EC 256", root, unusual, null), unusual)), unusual, null);
    }

    private void pkcs12Schemes() throws Exception {
        for (int i = 0; i < 2 * SCHEMES.size(); i++) {
            String scheme = SCHEMES.get(i % SCHEMES.size()), mac = MACS.get(i % MACS.size()), key = any(KEYS);
            String certificates = i < SCHEMES.size() ? SCHEMES.get((i + 3) % SCHEMES.size()) : any(List.of("NONE", any(SCHEMES)));
            System.setProperty("keystore.pkcs12.certProtectionAlgorithm", certificates);
            System.setProperty("keystore.pkcs12.macAlgorithm", mac);
            String file = file(bytes(with(empty("PKCS12"), "a", key, root, KEY_PASSWORD, scheme), PASSWORD));
            String name = key + " in " + scheme + ", certificates in " + certificates + ", " + mac;
            add(name, "keystore", any(List.of("PKCS12", "JKS")), file, PASSWORD, KEY_PASSWORD);
            if (i < SCHEMES.size()) add(name + " (wrong)", "keystore", "PKCS12", file, PASSWORD, "other");
        }
        System.clearProperty("keystore.pkcs12.certProtectionAlgorithm");
        System.clearProperty("keystore.pkcs12.macAlgorithm");
    }

    private void ofOpenssl() throws Exception {
        for (String scheme : List.of("-v1 PBE-SHA1-3DES", "-v1 PBE-SHA1-2DES", "-v1 PBE-SHA1-RC4-128", "-v1 PBE-SHA1-RC4-40",
                "-v1 PBE-SHA1-RC2-128", "-v1 PBE-SHA1-RC2-40", "-v1 PBE-MD5-DES", "-v1 PBE-SHA1-DES", "-v2 aes-128-cbc -v2prf hmacWithSHA1",
                "-v2 aes-256-cbc", "-v2 aes-192-cbc -v2prf hmacWithSHA512", "-v2 des3", "-v2 camellia-128-cbc")) {
            String key = any(KEYS.subList(0, 4));
            String file = file(Files.readString(Path.of(openssl(pem(key), "pkcs8 -topk8 " + scheme))) + certificates(key));
            add(key + " " + scheme, "keystore", "PEM", file, null, PASSWORD).add(Documented.MORE_FORMATS);
            add(scheme + " (wrong)", "keystore", "PEM", file, null, "other");
        }
        for (String options : List.of("", " -legacy", " -nomac", " -macalg sha512 -iter 1", " -certpbe NONE", " -name node",
                " -keypbe PBE-SHA1-RC4-128 -certpbe PBE-SHA1-RC2-128", " -keypbe AES-128-CBC -certpbe PBE-SHA1-3DES")) {
            add("openssl" + options, "keystore", "PKCS12", openssl(pem(any(KEYS)), "pkcs12 -export" + options), PASSWORD, null);
        }
        add("unencrypted key", "keystore", "PKCS12", openssl(pem("EC 256"), "pkcs12 -export -keypbe NONE"), PASSWORD, null).add(Documented.MORE_FORMATS);
        add("no trust marks", "truststore", "PKCS12", openssl(Der.pem("CERTIFICATE", root.signedBy(root)), "pkcs12 -export -nokeys"), PASSWORD, null)
            .add(Documented.MORE_FORMATS);
        for (String key : List.of("RSA 2048", "EC 521")) {
            for (String cipher : List.of("", " -aes128")) {
                String file = file(Files.readString(Path.of(openssl(pem(key), "pkey -traditional" + cipher))) + certificates(key));
                add("traditional " + key + cipher, "keystore", "PEM", file, null, cipher.isEmpty() ? null : PASSWORD).add(Documented.MORE_FORMATS);
            }
        }
    }

    private void pemTexts() throws Exception {
        List<Map.Entry<String, UnaryOperator<String>>> forms = List.of(
            Map.entry("CRLF", text -> text.replace("\n", "\r\n")),
            Map.entry("one line", text -> text.replace("\n", " ")),
            Map.entry("BOM", text -> "\ufeff" + text),
            Map.entry("indented", text -> text.replace("\n", " \n\t")),
            Map.entry("no last line end", String::strip),
            Map.entry("no padding", text -> text.replace("=", "")),
            Map.entry("three dashes", text -> text.replace("-----", "---")),
            Map.entry("other text", text -> text.replace("-----BEGIN", "Bag Attributes\n  friendlyName: a-b\n-----BEGIN")),
            Map.entry("headers", text -> text.replaceAll("(BEGIN.*\n)", "$1Comment: text\n\n")),
            Map.entry("X509 CERTIFICATE", text -> text.replace(" CERTIFICATE", " X509 CERTIFICATE")),
            Map.entry("X.509 CERTIFICATE", text -> text.replace(" CERTIFICATE", " X.509 CERTIFICATE")),
            Map.entry("TRUSTED CERTIFICATE", text -> text.replace(" CERTIFICATE", " TRUSTED CERTIFICATE")),
            Map.entry("PKCS #8 labelled RSA PRIVATE KEY", text -> text.replace(" PRIVATE", " RSA PRIVATE")),
            Map.entry("EC PARAMETERS", text -> Der.pem("EC PARAMETERS", Der.oid("1.2.840.10045.3.1.7")) + text),
            Map.entry("twice", text -> text + text),
            Map.entry("a damaged certificate", text -> text + Der.pem("CERTIFICATE", Der.sequence(Der.number(1)))),
            Map.entry("cut off", text -> text.substring(0, 100)));
        for (var form : forms) {
            add(form.getKey(), "keystore", "PEM", file(form.getValue().apply(pem(any(KEYS.subList(0, 4))))), null, null)
                .addAll(form.getKey().equals("one line") ? Set.of(Documented.MORE_FORMATS) : Set.of());
            add(form.getKey(), "truststore", "PEM", file(form.getValue().apply(Der.pem("CERTIFICATE", root.signedBy(root)))), null, null);
        }
        add("Ed25519", "keystore", "PEM", file(pem("Ed25519")), null, null).add(Documented.MORE_FORMATS);
        add("needless key password", "keystore", "PEM", file(pem("EC 256")), null, PASSWORD).add(Documented.MORE_FORMATS);
        String other = Der.pem("PRIVATE KEY", Draft.keys("EC 256 other").getPrivate().getEncoded());
        add("key of another certificate", "keystore", "PEM", file(other + certificates("EC 256")), null, null);
    }
}
