import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Deque;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.apache.avro.AvroRuntimeException;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;
import org.apache.avro.SchemaCompatibility.SchemaCompatibilityType;
import org.apache.avro.generic.GenericData;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.Encoder;
import org.apache.avro.io.EncoderFactory;

/** Compares Klamm's results for generated Avro schemas, one case per line of a file, with those of Avro's Java library. */
public final class AvroPairs {
    private static final Map<String, Integer> COUNTS = new TreeMap<>();
    private static int differences;

    private AvroPairs() {}

    public static void main(String[] arguments) throws IOException {
        // The fast reader confuses the branches of a union that differ only in their namespace.
        GenericData.get().setFastReaderEnabled(false);
        ObjectMapper mapper = new ObjectMapper();
        for (String line : Files.readAllLines(Path.of(arguments[0]))) {
            try {
                compare(mapper.readTree(line));
            } catch (IOException | RuntimeException error) {
                same("exceptions", null, error + " at " + Arrays.toString(error.getStackTrace()), line);
            }
        }
        COUNTS.forEach((what, count) -> System.out.println(count + " " + what));
        System.out.println(differences + " differences");
        System.exit(differences == 0 && !COUNTS.isEmpty() ? 0 : 1);
    }

    private static void compare(JsonNode ours) throws IOException {
        Schema reader = parse(ours, 0);
        Schema writer = parse(ours, 1);
        if (reader == null || writer == null || !ours.has("compatible")) {
            return;
        }
        if (Stream.of(reader, writer).anyMatch(schema -> missesItself(schema, new ArrayDeque<>(), new HashSet<>()))) {
            COUNTS.merge("pairs left out because Java resolves a record's own name to a type without a namespace", 1, Integer::sum);
            return;
        }
        boolean compatible = isCompatible(reader, writer);
        same(compatible ? "compatible pairs" : "incompatible pairs", ours.get("compatible").asBoolean(), compatible, ours);
        if (ours.hasNonNull("record")) {
            try {
                compareRecord(writer, ours);
            } catch (StackOverflowError error) {
                COUNTS.merge("records of recursive schemas for which Java cannot build a grammar", 1, Integer::sum);
            }
        }
    }

    private static Schema parse(JsonNode ours, int index) {
        String text = ours.get("schemas").get(index).asText();
        String printed = ours.get("printed").get(index).textValue();
        try {
            Schema schema = new Schema.Parser().parse(text);
            same("printed schemas", printed, schema.toString(), text);
            return schema;
        } catch (RuntimeException rejection) {
            if (printed != null && String.valueOf(rejection.getMessage()).matches("(?s)Invalid default.*UnresolvedSchema_.*")) {
                COUNTS.merge("schemas in which Java checks a default against a placeholder for a type that is defined later", 1, Integer::sum);
                return null;
            }
            same("rejected schemas", printed, null, rejection + " for " + text);
            return null;
        }
    }

    /** Inside the record a.B, the specification takes the name B for a.B. Java prefers an earlier type B without a namespace. */
    private static boolean missesItself(Schema schema, Deque<Schema> open, Set<String> defined) {
        return switch (schema.getType()) {
            case ARRAY -> missesItself(schema.getElementType(), open, defined);
            case MAP -> missesItself(schema.getValueType(), open, defined);
            case UNION -> schema.getTypes().stream().anyMatch(branch -> missesItself(branch, open, defined));
            case RECORD, ENUM, FIXED -> {
                if (!defined.add(schema.getFullName())) {
                    String meant = open.isEmpty() ? "" : open.peek().getNamespace() + "." + schema.getFullName();
                    yield open.stream().anyMatch(record -> record.getFullName().equals(meant));
                }
                open.push(schema);
                boolean found = schema.getType() == Schema.Type.RECORD
                    && schema.getFields().stream().anyMatch(field -> missesItself(field.schema(), open, defined));
                open.pop();
                yield found;
            }
            default -> false;
        };
    }

    /** Java has no verdict for a field that matches two fields of the writer, so a registry cannot accept it. */
    private static boolean isCompatible(Schema reader, Schema writer) {
        try {
            return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType() == SchemaCompatibilityType.COMPATIBLE;
        } catch (AvroRuntimeException error) {
            if (!error.getMessage().contains("matches multiple fields")) {
                throw error;
            }
            COUNTS.merge("of the incompatible pairs with an exception for an ambiguous alias", 1, Integer::sum);
            return false;
        }
    }

    /** Both encodings give the same value, and Java writes as many bytes. It writes the entries of a map in another order. */
    private static void compareRecord(Schema schema, JsonNode ours) throws IOException {
        byte[] bytes = HexFormat.of().parseHex(ours.at("/record/hex").asText());
        GenericDatumReader<Object> reader = new GenericDatumReader<>(schema);
        Object fromBinary = reader.read(null, DecoderFactory.get().binaryDecoder(bytes, null));
        byte[] written = encode(schema, fromBinary);
        String theirs = HexFormat.of().formatHex(written);
        if (readsItsOwnJson(schema, fromBinary)) {
            Object fromJson = reader.read(null, DecoderFactory.get().jsonDecoder(schema, ours.at("/record/json").asText()));
            same("records read from both encodings", HexFormat.of().formatHex(encode(schema, fromJson)), theirs, ours);
        } else {
            COUNTS.merge("records for which Java cannot read its own JSON", 1, Integer::sum);
        }
        if (schema.toString().contains("\"map\"")) {
            same("records with maps, of equal size", bytes.length, written.length, ours);
        } else {
            same("records with equal bytes", ours.at("/record/hex").asText(), theirs, ours);
        }
    }

    /** Java's JSON grammar fails for some recursive schemas, and for some unions. */
    private static boolean readsItsOwnJson(Schema schema, Object value) {
        try {
            ByteArrayOutputStream out = new ByteArrayOutputStream();
            Encoder encoder = EncoderFactory.get().jsonEncoder(schema, out);
            new GenericDatumWriter<>(schema).write(value, encoder);
            encoder.flush();
            new GenericDatumReader<>(schema).read(null, DecoderFactory.get().jsonDecoder(schema, out.toString(StandardCharsets.UTF_8)));
            return true;
        } catch (IOException | RuntimeException | StackOverflowError error) {
            return false;
        }
    }

    private static byte[] encode(Schema schema, Object value) throws IOException {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        Encoder encoder = EncoderFactory.get().directBinaryEncoder(out, null);
        new GenericDatumWriter<>(schema).write(value, encoder);
        return out.toByteArray();
    }

    private static void same(String what, Object ours, Object theirs, Object context) {
        COUNTS.merge(what, 1, Integer::sum);
        if (!Objects.equals(ours, theirs) && ++differences <= 20) {
            System.out.printf("DIFFERENT: %s%n  Klamm: %s%n  Java:  %s%n  case:  %s%n", what, ours, theirs, context);
        }
    }
}
