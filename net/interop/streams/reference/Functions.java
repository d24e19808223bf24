/** The functions of the operators of one step. sim/streams/src/cases/functions.rs has the same. */
record Functions(int id) {
    private static final String[] KEYS = {"a", "ab", "b", "c"};
    private static final int LENGTH_MAX = 32;

    int hash(String key, String value) {
        return ((id + "|" + key + "|" + value).hashCode() * 0x9E3779B1) >>> 16;
    }

    boolean test(String key, String value) {
        return hash(key, value) % 4 != 0;
    }

    String key(String key, String value) {
        return KEYS[hash(key, value) % KEYS.length];
    }

    String keyOrNull(String key, String value) {
        return hash(key, value) % 9 == 0 ? null : key(key, value);
    }

    String valueOrNull(String key, String value) {
        return hash(key, value) % 7 == 0 ? null : clip("m" + id + "(" + key + "," + value + ")");
    }

    String combine(String left, char sign, String right) {
        return clip(left + sign + right);
    }

    String combineOrNull(String left, char sign, String right) {
        return hash(left, right) % 11 == 0 ? null : combine(left, sign, right);
    }

    String join(String left, String right) {
        return clip("(" + left + "," + right + ")");
    }

    /** Keeps values short, however often they are combined. */
    String clip(String text) {
        return text.length() > LENGTH_MAX ? "#" + hash(null, text) : text;
    }
}
