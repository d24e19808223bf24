import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;

/** One case: a chain from a peer's certificate to a root, what the peer sends of it, and what is in the truststore. */
final class Chain {
    /** The peer's certificate first. */
    final List<Draft> drafts = new ArrayList<>();
    final Set<Documented> documented = EnumSet.noneOf(Documented.class);
    String name = "";
    String protocol = "TLSv1.3";
    /** The host name to verify, if any. */
    String host;
    /** Index of the certificate in the truststore. */
    int trusted;
    boolean sendsRoot, sendsReversed, sendsStranger, omitsIntermediates;
    /** Set by {@link #sign}. */
    List<byte[]> sent;
    byte[] anchor;

    /** The id makes the names unique, so that one truststore can hold the anchors of all cases. */
    Chain(int id, int intermediates) {
        drafts.add(new Draft("CN=peer" + id + ",O=Test", "EC 256 peer").with(Draft.NAMES, false, Der.sequence(Der.text(0x82, "a.good.test"))));
        for (int i = 0; i < intermediates; i++) drafts.add(Draft.authority("CN=ca" + id + "-" + i + ",O=Test", "EC 256 ca" + i));
        drafts.add(Draft.authority("CN=root" + id, "EC 256 root"));
        trusted = drafts.size() - 1;
    }

    Draft leaf() {
        return drafts.get(0);
    }

    Draft root() {
        return drafts.get(drafts.size() - 1);
    }

    void sign() throws Exception {
        List<byte[]> all = new ArrayList<>();
        for (int i = 0; i < drafts.size(); i++) all.add(drafts.get(i).signedBy(drafts.get(Math.min(i + 1, drafts.size() - 1))));
        anchor = all.get(trusted);
        sent = new ArrayList<>(all.subList(0, omitsIntermediates ? 1 : sendsRoot ? all.size() : all.size() - 1));
        if (sendsReversed) Collections.reverse(sent.subList(1, sent.size()));
        if (sendsStranger) {
            Draft stranger = Draft.authority("CN=stranger", "EC 256 other");
            sent.add(1, stranger.signedBy(stranger));
        }
        for (int i = 0; i < drafts.size(); i++) {
            Draft draft = drafts.get(i);
            if (draft.hash.equals("SHA1")) documented.add(Documented.SHA_1);
            if (draft.hash.equals("SHA224") && protocol.equals("TLSv1.2")) documented.add(Documented.SHA_224);
            if (draft.key.startsWith("RSA 1024")) documented.add(Documented.SMALL_RSA);
            if (draft.key.startsWith("DSA")) documented.add(Documented.DSA);
        }
        Draft top = drafts.get(trusted);
        if (trusted == 0 && (top.untilDays < 0 || top.fromDays > 0)) documented.add(Documented.EXPIRED_IN_TRUSTSTORE);
        if (top.version < 3 && top != root()) documented.add(Documented.OLD_ANCHOR);
        if (top.extensions.containsKey("2.5.29.30")) documented.add(Documented.CONSTRAINED_ANCHOR);
        if (protocol.equals("TLSv1.2") && leaf().key.matches("(Ed448|RSASSA-PSS).*")) documented.add(Documented.NEEDS_TLS_13);
    }
}
