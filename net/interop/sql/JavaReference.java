import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.cfg.JsonNodeFeature;
import java.io.PrintStream;
import java.math.BigDecimal;
import java.math.RoundingMode;
import java.net.URI;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.time.*;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeFormatterBuilder;
import java.time.temporal.TemporalQueries;
import java.util.*;
import java.util.concurrent.Callable;
import java.util.regex.Pattern;

/** Prints a line `[expression, result]` for each case. The result is text, or null for NULL and for an exception. */
public class JavaReference {
    static final ObjectMapper JSON = new ObjectMapper()
        .enable(DeserializationFeature.USE_BIG_DECIMAL_FOR_FLOATS).configure(JsonNodeFeature.STRIP_TRAILING_BIGDECIMAL_ZEROES, false);
    static final PrintStream OUT = new PrintStream(System.out, false, UTF_8);
    static final Random RANDOM = new Random(Long.getLong("seed", 1));
    static final String[] ZONES = {"UTC", "GMT", "America/Los_Angeles", "Europe/Berlin", "Asia/Kolkata", "Australia/Sydney", "+05:30", "GMT-8", "Z"};

    public static void main(String[] arguments) throws Exception {
        formatting();
        parsing();
        dates();
        numbers();
        strings();
        zones();
        urls();
        rounding();
        regularExpressions();
        encodings();
        json();
        OUT.flush();
    }

    /** PARSE_DATE has the lenient parser of Commons Lang. Four-digit years keep the result independent of today's date. */
    static void dates() throws Exception {
        for (String pattern : List.of("yyyy-MM-dd", "dd.MM.yyyy", "yyyyMMdd", "d MMM yyyy", "MMMM d, yyyy", "yyyy-DDD", "yyyy-MM", "yyyy-MM-dd HH:mm")) {
            var format = org.apache.commons.lang3.time.FastDateFormat.getInstance(pattern, java.util.TimeZone.getTimeZone("GMT"));
            for (int round = 0; round < 150; round++) {
                String exact = format.format(RANDOM.nextLong(-20_000, 40_000) * 86_400_000L);
                String text = round < 20 ? exact : round < 30 ? exact.toUpperCase() + "T1" : changed(exact, "0123469-. ");
                emit(() -> format.parse(text).getTime() % 86_400_000L == 0 ? format.parse(text).getTime() / 86_400_000L : null,
                    "UNIX_DATE(PARSE_DATE(%s, %s))", text, pattern);
            }
        }
    }

    static void numbers() throws Exception {
        for (int round = 0; round < 500; round++) {
            String exact = java.math.BigDecimal.valueOf(RANDOM.nextInt(), RANDOM.nextInt(-4, 16)).toString();
            String text = round < 250 ? exact : changed(exact, "05.-+ d");
            // Before JDK 19, Double.toString can have a digit too many above 2^53.
            if (!text.contains("E") || text.equals(exact)) emit(() -> Double.toString(Double.parseDouble(text)), "CAST(CAST(%s AS DOUBLE) AS STRING)", text);
            emit(() -> Long.parseLong(text.trim()), "CAST(%s AS BIGINT)", text);
            emit(() -> new java.math.BigDecimal(exact).setScale(4, java.math.RoundingMode.HALF_UP).toPlainString(),
                "CAST(CAST(%s AS DECIMAL(30, 4)) AS STRING)", exact);
        }
    }

    static void strings() throws Exception {
        String[] parts = {"a", "b", "ab", "A", " ", "\u00df", "\u0130", "\ud83d\ude00", ".", "$"};
        for (int round = 0; round < 500; round++) {
            String text = pick(parts) + pick(parts) + pick(parts) + pick(parts), part = pick(parts), other = pick(parts);
            emit(text::toLowerCase, "LCASE(%s)", text);
            emit(() -> text.replace(part, other), "REPLACE(%s, %s, %s)", text, part, other);
            emit(() -> text.indexOf(part) + 1, "INSTR(%s, %s)", text, part);
            emit(() -> String.join("|", text.split(java.util.regex.Pattern.quote(part), -1)), "ARRAY_JOIN(SPLIT(%s, %s), '|')", text, part);
            emit(() -> text.compareTo(part) < 0, "%s < %s", text, part);
        }
    }

    static void formatting() throws Exception {
        List<String> patterns = new ArrayList<>(List.of(
            "yyyy-MM-dd'T'HH:mm:ss[.SSS][XXX]", "''h 'o''clock'''", "ppd pppH", "pd", "[yyyy[-HH]]x", "'open", "]", "#", "p-"));
        // F is left out because its meaning depends on the version of the JDK.
        for (char letter : "GuyYQqMLwWDdEecgaHkKhmsSnANVzOXxZbT".toCharArray()) {
            for (int count = 1; count <= 6; count++) patterns.add(String.valueOf(letter).repeat(count));
        }
        for (String pattern : patterns) {
            for (int round = 0; round < 6; round++) {
                boolean isExtreme = round == 0 && !pattern.startsWith("z");
                long millis = isExtreme ? RANDOM.nextLong() >> 13 : RANDOM.nextLong(4_000_000_000_000L);
                String zone = pick(ZONES);
                emit(() -> DateTimeFormatter.ofPattern(pattern).format(Instant.ofEpochMilli(millis).atZone(ZoneId.of(zone))),
                    "TIMESTAMPTOSTRING(%s, %s, %s)", millis, pattern, zone);
            }
            int number = RANDOM.nextInt(40_000);
            emit(() -> DateTimeFormatter.ofPattern(pattern).format(LocalDate.ofEpochDay(number)), "DATETOSTRING(%s, %s)", number, pattern);
            emit(() -> DateTimeFormatter.ofPattern(pattern).format(LocalTime.ofNanoOfDay(number * 2_001_000_000L)),
                "FORMAT_TIME(CAST(FROM_UNIXTIME(%s) AS TIME), %s)", number * 2_001L, pattern);
        }
    }

    /** Formatted timestamps, most with one character changed. */
    static void parsing() throws Exception {
        String[] patterns = {
            "yyyy-MM-dd HH:mm:ss.SSS", "yyyyMMddHHmmssSSS", "yyMMddHHmm", "d/M/y H:m:s", "yyyy-MM-dd'T'HH:mm:ssX", "yyyy-MM-dd'T'HH:mm:ssXXX",
            "EEE, dd MMM yyyy HH:mm:ss Z", "EEEE MMMM d uuuu h:mm a", "yyyy-DDD kk:mm", "yyyy-MM-dd HH:mm[:ss[.SSSSSS]]", "yyyy-MM-dd HH:mm VV",
            "yyyy-MM-dd HH:mm O", "yyyy-MM-dd HH:mm xx", "G yyyy-MM-dd K a", "YYYY-ww-e HH", "yyyy-MM-dd A", "yyyy-MM-ppd HH QQQ"};
        for (String pattern : patterns) {
            for (int round = 0; round < 120; round++) {
                String zone = pick(ZONES);
                Instant instant = Instant.ofEpochMilli(RANDOM.nextLong(4_000_000_000_000L));
                String text = DateTimeFormatter.ofPattern(pattern).format(instant.atZone(ZoneId.of(pick(ZONES))));
                parse(round < 10 ? text : round < 15 ? text.toLowerCase() : changed(text, "0123469-+: "), pattern, zone);
            }
        }
        for (String name : "UTC GMT PST PDT EST CET CEST JST Z +01:00 UTC+01:00 Europe/Paris XYZ".split(" ")) {
            parse("2021-07-01 10:00 " + name, "yyyy-MM-dd HH:mm z", "Asia/Tokyo");
        }
        for (String text : List.of("2021-03-28 02:30", "2021-10-31 02:30", "2021-02-30 24:00", "2021-02-32 00:00", "+12021-07-01 00:00", "0000-01-01 00:00")) {
            parse(text, "yyyy-MM-dd HH:mm", "Europe/Berlin");
        }
    }

    static void parse(String text, String pattern, String zone) throws Exception {
        emit(() -> {
            var parsed = new DateTimeFormatterBuilder().parseCaseInsensitive().appendPattern(pattern).toFormatter().parse(text);
            ZoneId given = parsed.query(TemporalQueries.zone());
            return LocalDateTime.from(parsed).atZone(given == null ? ZoneId.of(zone) : given).toInstant().toEpochMilli();
        }, "STRINGTOTIMESTAMP(%s, %s, %s)", text, pattern, zone);
    }

    static void zones() throws Exception {
        for (String id : "UT UTC+1 GMT+0 +1 +0130 -01:30:15 +18 +19 +01:60 +1:00 utc PST EST5EDT Etc/GMT+5 europe/berlin US/Pacific z +".split(" ")) {
            emit(() -> DateTimeFormatter.ofPattern("VV XXXXX").format(Instant.EPOCH.atZone(ZoneId.of(id))), "TIMESTAMPTOSTRING(0, 'VV XXXXX', %s)", id);
        }
    }

    static void urls() throws Exception {
        String[] urls = {
            "https://user:pw@www.example.com:8080/a/b%20c;d?x=1&y=%C3%A4#f%20g", "http://127.0.0.1:80", "http://[::1]:80/p", "mailto:a@example.com",
            "//example.com/p", "/p?q", "file:///p", "a", "http://a_b.example/", "http://example.com?q#", "http://"};
        for (String original : urls) {
            for (int round = 0; round < 60; round++) {
                String url = round == 0 ? original : changed(original, ":/?#@[]%.-_ ä1|");
                emit(() -> new URI(url).getScheme(), "URL_EXTRACT_PROTOCOL(%s)", url);
                emit(() -> new URI(url).getHost(), "URL_EXTRACT_HOST(%s)", url);
                emit(() -> new URI(url).getPort() < 0 ? null : new URI(url).getPort(), "URL_EXTRACT_PORT(%s)", url);
                emit(() -> new URI(url).getPath(), "URL_EXTRACT_PATH(%s)", url);
                emit(() -> new URI(url).getQuery(), "URL_EXTRACT_QUERY(%s)", url);
                emit(() -> new URI(url).getFragment(), "URL_EXTRACT_FRAGMENT(%s)", url);
            }
        }
        for (int round = 0; round < 100; round++) {
            String text = text("a ~*+%2C3ä/._", 6);
            emit(() -> URLEncoder.encode(text, UTF_8), "URL_ENCODE_PARAM(%s)", text);
            String encoded = text("a+%2C3ä", 6).replace("%+", "+");
            emit(() -> URLDecoder.decode(encoded, UTF_8), "URL_DECODE_PARAM(%s)", encoded);
        }
    }

    static void rounding() throws Exception {
        for (int round = 0; round < 300; round++) {
            BigDecimal decimal = BigDecimal.valueOf((RANDOM.nextInt(4_000) - 2_000) * 5L, 1 + RANDOM.nextInt(4));
            double number = decimal.doubleValue();
            int places = RANDOM.nextInt(12) - 6;
            RoundingMode halves = decimal.signum() > 0 ? RoundingMode.HALF_UP : RoundingMode.HALF_DOWN;
            emit(() -> decimal.setScale(places, halves).setScale(decimal.scale()).toPlainString(), "ROUND(%s, %s)", decimal, places);
            emit(() -> decimal.setScale(places, RoundingMode.DOWN).setScale(decimal.scale()).toPlainString(), "TRUNC(%s, %s)", decimal, places);
            emit(() -> decimal.setScale(0, RoundingMode.CEILING).setScale(decimal.scale()).toPlainString(), "CEIL(%s)", decimal);
            emit(() -> BigDecimal.valueOf(number).setScale(places, halves).doubleValue(), "ROUND(CAST(%s AS DOUBLE), %s)", decimal, places);
            emit(() -> Math.round(number), "ROUND(CAST(%s AS DOUBLE))", decimal);
        }
        for (String text : "0.49999999999999994 -0.5 4503599627370497 1e300 -1e300".split(" ")) {
            emit(() -> Math.round(Double.parseDouble(text)), "ROUND(CAST(%s AS DOUBLE))", text);
        }
        emit(() -> Math.round(Double.NaN), "ROUND(SQRT(-1))");
    }

    static void regularExpressions() throws Exception {
        for (String pattern : List.of("", "a", "a*", "b*?", "(a)|(b)", "\\s+", "^", "$", "(?m)^", "(?m)$", "(?<=a)b", "(?i)B(.)?", "\\w+$", "(.)\\1", "[", "ä|")) {
            for (int round = 0; round < 16; round++) {
                String text = text("aab ä\n", 7).replace(" \n", "\r\n");
                String replacement = pick("-", "<$0>", "$1", "\\$");
                emit(() -> text.replaceAll(pattern, replacement), "REGEXP_REPLACE(%s, %s, %s)", text, pattern, replacement);
                emit(() -> Pattern.compile(pattern).matcher(text).results().map(it -> it.group()).toList(), "REGEXP_EXTRACT_ALL(%s, %s)", pattern, text);
                emit(() -> List.of(text.split(pattern, "".matches(pattern) ? 0 : -1)), "REGEXP_SPLIT_TO_ARRAY(%s, %s)", text, pattern);
            }
        }
    }

    static void encodings() throws Exception {
        for (int round = 0; round < 100; round++) {
            String text = text("aZ ßİΣ€😀\t", 5);
            byte[] bytes = new byte[RANDOM.nextInt(5)];
            RANDOM.nextBytes(bytes);
            String hex = HexFormat.of().formatHex(bytes);
            String base64 = text("Qa9+/\n", 8);
            int length = RANDOM.nextInt(text.length() + 1);
            emit(() -> HexFormat.of().formatHex(text.getBytes(US_ASCII)), "ENCODE(%s, 'ascii', 'hex')", text);
            emit(() -> Base64.getEncoder().encodeToString(text.getBytes(UTF_8)), "ENCODE(%s, 'utf8', 'base64')", text);
            emit(() -> new String(bytes, UTF_8), "ENCODE(%s, 'hex', 'utf8')", hex);
            emit(() -> new String(bytes, US_ASCII), "ENCODE(%s, 'hex', 'ascii')", hex);
            emit(() -> HexFormat.of().withUpperCase().formatHex(Base64.getMimeDecoder().decode(base64)), "FROM_BYTES(TO_BYTES(%s, 'base64'), 'hex')", base64);
            emit(() -> new String(text.substring(0, length).getBytes(UTF_8), UTF_8), "SUBSTRING(%s, 1, %s)", text, length);
            emit(text::length, "LEN(%s)", text);
            emit(text::toUpperCase, "UCASE(%s)", text);
            emit(text::trim, "TRIM(%s)", text);
        }
    }

    static void json() throws Exception {
        String[] documents = {
            "[1.50, 1e3, -0, 0.00000001, 12345678901234567890]", "{\"b\": 1, \"a\": [true, null], \"b\": {}}", "[\"\\u00e4\\/\\u001f\\n\"] 1"};
        for (String original : documents) {
            for (int round = 0; round < 100; round++) {
                String text = round == 0 ? original : original.charAt(0) + changed(original.substring(1), "0.e-\",:[]} ");
                emit(() -> JSON.readTree(text).toString(), "EXTRACTJSONFIELD(%s, '$')", text);
            }
        }
    }

    static void emit(Callable<Object> result, String template, Object... arguments) throws Exception {
        Object[] literals = Arrays.stream(arguments).map(it -> it instanceof String text ? "'" + text.replace("'", "''") + "'" : it).toArray();
        String expected;
        try {
            expected = Objects.toString(result.call(), null);
        } catch (Exception invalid) {
            expected = null;
        }
        OUT.println(JSON.writeValueAsString(Arrays.asList(String.format(template, literals), expected)));
    }

    static String pick(String... choices) {
        return choices[RANDOM.nextInt(choices.length)];
    }

    static String text(String alphabet, int longest) {
        int[] characters = alphabet.codePoints().toArray();
        int[] chosen = RANDOM.ints(RANDOM.nextInt(longest + 1), 0, characters.length).map(index -> characters[index]).toArray();
        return new String(chosen, 0, chosen.length);
    }

    /** Inserts, replaces or removes a character. */
    static String changed(String text, String alphabet) {
        int index = RANDOM.nextInt(text.length());
        return text.substring(0, index) + text(alphabet, 1) + text.substring(index + RANDOM.nextInt(2));
    }
}
