import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.BiConsumer;
import javax.security.auth.x500.X500Principal;

/** Generates certificate chains and host names. */
final class Chains {
    private static final List<String> KEYS = List.of(
        "RSA 2048", "RSA 2560", "RSA 1024", "RSASSA-PSS 2048", "EC 256", "EC 384", "EC 521", "Ed25519", "Ed448");
    private static final String POLICY = "1.3.6.1.4.1.32473.1", OTHER_POLICY = "1.3.6.1.4.1.32473.2", PURPOSE = "1.3.6.1.5.5.7.3.";
    /** Changes of one certificate of a chain. */
    private static final Map<String, BiConsumer<Chain, Draft>> CHANGES = new LinkedHashMap<>();

    private final List<Chain> chains = new ArrayList<>();
    private final Random random;

    Chains(long seed) {
        random = new Random(seed);
    }

    private static void extension(String name, String oid, boolean critical, byte[] value) {
        CHANGES.put(name, (chain, draft) -> draft.with(oid, critical, value));
    }

    private static void constraint(String name, byte[] base) {
        extension("permits " + name, "2.5.29.30", true, Der.sequence(Der.element(0xA0, Der.sequence(base))));
        extension("excludes " + name, "2.5.29.30", true, Der.sequence(Der.element(0xA1, Der.sequence(base))));
    }

    private static byte[] policies(String oid) {
        return Der.sequence(Der.sequence(Der.oid(oid)));
    }

    static {
        CHANGES.put("version 1", (chain, draft) -> draft.version = 1);
        CHANGES.put("no extensions", (chain, draft) -> draft.extensions.clear());
        CHANGES.put("expired", (chain, draft) -> draft.untilDays = -1);
        CHANGES.put("not valid yet", (chain, draft) -> draft.fromDays = 1);
        CHANGES.put("signed by another key", (chain, draft) -> draft.signer = "EC 256 other");
        CHANGES.put("trusted", (chain, draft) -> chain.trusted = chain.drafts.indexOf(draft));
        CHANGES.put("trusted, version 1", CHANGES.get("trusted").andThen(CHANGES.get("version 1")));
        CHANGES.put("trusted, no extensions", CHANGES.get("trusted").andThen(CHANGES.get("no extensions")));
        CHANGES.put("trusted, expired", CHANGES.get("trusted").andThen(CHANGES.get("expired")));
        CHANGES.put("issuer in upper case", (chain, draft) -> {
            int above = Math.min(chain.drafts.indexOf(draft) + 1, chain.drafts.size() - 1);
            draft.issuerName = chain.drafts.get(above).subject.toUpperCase();
        });
        extension("CA:FALSE", Draft.BASIC, true, Der.sequence());
        extension("CA:TRUE", Draft.BASIC, false, Der.sequence(Der.bytes(1, 1, 255)));
        extension("pathlen 0", Draft.BASIC, true, Der.sequence(Der.bytes(1, 1, 255), Der.number(0)));
        extension("pathlen 1", Draft.BASIC, true, Der.sequence(Der.bytes(1, 1, 255), Der.number(1)));
        extension("digitalSignature", Draft.USAGE, true, Der.flags(0x80));
        extension("keyEncipherment", Draft.USAGE, false, Der.flags(0x20));
        extension("keyCertSign", Draft.USAGE, true, Der.flags(0x04));
        extension("serverAuth", Draft.EXTENDED, true, Der.sequence(Der.oid(PURPOSE + 1)));
        extension("clientAuth", Draft.EXTENDED, false, Der.sequence(Der.oid(PURPOSE + 2)));
        extension("codeSigning", Draft.EXTENDED, false, Der.sequence(Der.oid(PURPOSE + 3)));
        extension("anyExtendedKeyUsage", Draft.EXTENDED, false, Der.sequence(Der.oid("2.5.29.37.0")));
        extension("nsCertType client", "2.16.840.1.113730.1.1", false, Der.flags(0x80));
        extension("critical nsCertType", "2.16.840.1.113730.1.1", true, Der.flags(0xC4));
        extension("unknown extension", OTHER_POLICY, false, Der.bytes(5, 0));
        extension("unknown critical extension", OTHER_POLICY, true, Der.bytes(5, 0));
        extension("critical key identifier", "2.5.29.14", true, Der.element(4, Der.bytes(1)));
        extension("malformed critical keyUsage", Draft.USAGE, true, Der.bytes(5, 0));
        CHANGES.put("duplicate extension", (chain, draft) -> draft.with(POLICY, false, Der.bytes(5, 0)).extensions
            .put("again", draft.extensions.get(POLICY)));
        CHANGES.put("other key identifier", (chain, draft) -> {
            chain.drafts.forEach(each -> each.with("2.5.29.14", false, Der.element(4, Der.bytes(1))));
            if (draft == chain.drafts.get(chain.drafts.size() - 2)) draft.with("2.5.29.35", false, Der.sequence(Der.element(0x80, Der.bytes(2))));
        });
        extension("critical policy", "2.5.29.32", true, policies(POLICY));
        extension("critical policy with qualifier", "2.5.29.32", true, Der.sequence(Der.sequence(Der.oid(POLICY),
            Der.sequence(Der.sequence(Der.oid("1.3.6.1.5.5.7.2.1"), Der.text(0x16, "http://policy.test"))))));
        extension("requires a policy", "2.5.29.36", true, Der.sequence(Der.element(0x80, Der.bytes(0))));
        for (String policy : List.of(POLICY, OTHER_POLICY, "2.5.29.32.0")) {
            CHANGES.put("requires a policy, has " + policy, CHANGES.get("requires a policy").andThen((chain, draft) -> {
                chain.drafts.forEach(each -> each.with("2.5.29.32", false, policies(POLICY)));
                draft.with("2.5.29.32", false, policies(policy));
            }));
        }
        CHANGES.put("maps a required policy", CHANGES.get("requires a policy, has " + OTHER_POLICY).andThen((chain, draft) ->
            draft.with("2.5.29.33", true, Der.sequence(Der.sequence(Der.oid(OTHER_POLICY), Der.oid(POLICY))))));
        constraint("good.test", Der.text(0x82, "good.test"));
        constraint("od.test", Der.text(0x82, "od.test"));
        constraint("O=Test", Der.element(0xA4, new X500Principal("O=Test").getEncoded()));
        constraint("10.0.0.0/8", Der.element(0x87, Der.bytes(10, 0, 0, 0, 255, 0, 0, 0)));
        constraint("mail.test", Der.text(0x81, "mail.test"));
        CHANGES.put("more names", (chain, draft) -> chain.leaf().with(Draft.NAMES, true, Der.sequence(
            Der.text(0x82, "b.good.test"), Der.element(0x87, Der.bytes(10, 1, 2, 3)), Der.text(0x81, "a@mail.test"))));
        for (String name : List.copyOf(CHANGES.keySet())) {
            if (name.matches("(permits|excludes) (10|mail).*")) CHANGES.put(name, CHANGES.get(name).andThen(CHANGES.get("more names")));
        }
    }

    private Chain add(String name, int intermediates) {
        Chain chain = new Chain(chains.size(), intermediates);
        chain.name = name;
        chain.protocol = random.nextInt(3) == 0 ? "TLSv1.2" : "TLSv1.3";
        chains.add(chain);
        return chain;
    }

    private <T> T any(List<T> list) {
        return list.get(random.nextInt(list.size()));
    }

    /** Every change at every level, every key with every hash, every order, and random combinations. */
    List<Chain> chains(int combinations) {
        CHANGES.forEach((name, change) -> {
            for (int level = 0; level < 3; level++) {
                Chain chain = add(name + " at level " + level, 1);
                change.accept(chain, chain.drafts.get(level));
            }
        });
        for (String key : KEYS) {
            for (String protocol : List.of("TLSv1.2", "TLSv1.3")) {
                Chain chain = add("peer with " + key, 0);
                chain.leaf().key = key;
                chain.protocol = protocol;
            }
            for (String hash : List.of("MD5", "SHA1", "SHA224", "SHA256", "SHA384", "SHA512", "SHA512/256", "SHA3-256")) {
                if (key.startsWith("Ed") && !hash.equals("SHA512")) continue;
                Chain chain = add("CA with " + key + " and " + hash, 0);
                chain.root().key = key;
                chain.leaf().hash = hash;
            }
        }
        add("CA with DSA", 0).root().key = "DSA 2048";
        add("root signed with SHA-1", 0).root().hash = "SHA1";
        for (int salt : new int[] {0, 20, 32, 222}) {
            Chain chain = add("RSA-PSS with a salt of " + salt, 0);
            chain.root().key = "RSA 2048";
            chain.leaf().salt = salt;
        }
        for (int intermediates : new int[] {2, 5, 6}) {
            add(intermediates + " intermediates with the root", intermediates).sendsRoot = true;
            add(intermediates + " intermediates reversed", intermediates).sendsReversed = true;
            add(intermediates + " intermediates and a stranger", intermediates).sendsStranger = true;
            add(intermediates + " intermediates omitted", intermediates).omitsIntermediates = true;
        }
        for (int i = 0; i < combinations; i++) {
            Chain chain = add("", random.nextInt(4));
            for (int count = 1 + random.nextInt(2); count > 0; count--) {
                String name = any(List.copyOf(CHANGES.keySet()));
                int level = random.nextInt(chain.drafts.size());
                CHANGES.get(name).accept(chain, chain.drafts.get(level));
                chain.name += name + " at level " + level + "; ";
            }
            Draft other = any(chain.drafts);
            other.key = any(KEYS);
            chain.sendsRoot = random.nextBoolean();
            chain.sendsReversed = random.nextInt(4) == 0;
            chain.name += other.key + " at level " + chain.drafts.indexOf(other) + " of " + chain.drafts.size()
                + (chain.sendsRoot ? "; with the root" : "") + (chain.sendsReversed ? "; reversed" : "");
        }
        return chains;
    }

    /** Names in the certificate against hosts. No name is ever resolved. */
    List<Chain> hosts(int combinations) {
        String[][] pairs = {
            {"*.kafka", "b0.kafka"}, {"*.kafka", "kafka"}, {"*.kafka", "a.b0.kafka"}, {"broker*.x.test", "broker1.x.test"},
            {"*r1.x.test", "broker1.x.test"}, {"b*k*.x.test", "broker1.x.test"}, {"*", "localhost"}, {"kafka.*", "kafka.test"},
            {"*.*.test", "a.b.test"}, {"a.*.test", "a.b.test"}, {"KAFKA.test", "kafka.TEST"}, {"kafka_1", "kafka_1"},
            {"kafka.test", "kafka.test."}, {"kafka.test.", "kafka.test"}, {"127.0.0.1", "127.0.0.1"}, {"*.0.0.1", "127.0.0.1"},
            {"xn--bcher-kva.test", "xn--bcher-kva.test"}, {"*.test", "xn--bcher-kva.test"}, {"1kafka", "1kafka"}};
        for (String[] pair : pairs) {
            host(pair[0], pair[1], "peer");
            host(null, pair[1], pair[0]);
        }
        host("other.test", "kafka.test", "kafka.test");
        for (String host : List.of("127.0.0.1", "127.0.0.2", "::1", "kafka.test")) {
            Chain chain = host(null, host, "kafka.test");
            chain.name += ", with addresses";
            chain.leaf().with(Draft.NAMES, false, Der.sequence(Der.element(0x87, Der.bytes(127, 0, 0, 1)), Der.element(0x87, new byte[15], Der.bytes(1))));
        }
        for (int i = 0; i < combinations; i++) {
            String host = any(List.of("ab", "aba", "a-b")) + any(List.of(".ab.test", ".test", ""));
            String name = any(List.of("*", "a*", "*b", "a*a", "*b*", "ab")) + any(List.of(".ab.test", ".test", ".a*.test", ""));
            host(name, host, "peer");
        }
        return chains;
    }

    private Chain host(String name, String host, String commonName) {
        Chain chain = add("DNS name " + name + " and CN=" + commonName + " for " + host, 0);
        chain.host = host;
        chain.leaf().subject = "CN=" + commonName;
        chain.leaf().extensions.clear();
        if (name != null) chain.leaf().with(Draft.NAMES, false, Der.sequence(Der.text(0x82, name)));
        boolean isInner = (name == null ? commonName : name).matches(".*\\..*\\*.*");
        if (isInner && Runtime.version().feature() > 17) chain.documented.add(Documented.NEWER_WILDCARDS);
        return chain;
    }
}
