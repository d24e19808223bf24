/** The differences from Kafka that docs/operate/tls.md lists. Any other difference fails the suite. */
enum Documented {
    SHA_1("signed with SHA-1", "SHA-1"),
    SHA_224("signed with SHA-224, which Java accepts with TLS 1.2 only", "SHA-224"),
    SMALL_RSA("RSA key below 2048 bits", "1024 bits"),
    DSA("DSA key", "DSA"),
    NEEDS_TLS_13("Ed448 or RSA-PSS key with TLS 1.2", "cipher suite|signature algorithm|TLS 1.3"),
    EXPIRED_IN_TRUSTSTORE("the peer's own certificate is in the truststore, outside its validity", "expired|not valid yet"),
    OLD_ANCHOR("the issuer is a version 1 certificate in the truststore that is not a root", "version 1"),
    CONSTRAINED_ANCHOR("name constraints of a CA in the truststore", "name constraints"),
    SECRET_KEYS("JCEKS store with secret keys", "secret-key"),
    NEWER_WILDCARDS("wildcard outside the first label, which only Java 17 and older accept", null),
    MORE_FORMATS("a store of the operator that Kafka cannot read", null);

    final String reason;
    /** A pattern for Klamm's error; null where Klamm accepts what Kafka rejects. */
    final String error;

    Documented(String reason, String error) {
        this.reason = reason;
        this.error = error;
    }
}
