import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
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
                same("exceptions", null, error, line);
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
        boolean compatible = isCompatible(reader, writer);
        same(compatible ? "compatible pairs" : "incompatible pairs", ours.get("compatible").asBoolean(), compatible, ours);
        if (ours.hasNonNull("record")) {
            compareRecord(writer, ours);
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
            same("rejected schemas", printed, null, rejection + " for " + text);
            return null;
        }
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
        Object fromJson = reader.read(null, DecoderFactory.get().jsonDecoder(schema, ours.at("/record/json").asText()));
        byte[] written = encode(schema, fromJson);
        String theirs = HexFormat.of().formatHex(written);
        same("records read from both encodings", HexFormat.of().formatHex(encode(schema, fromBinary)), theirs, ours);
        if (schema.toString().contains("\"map\"")) {
            same("records with maps, of equal size", bytes.length, written.length, ours);
        } else {
            same("records with equal bytes", ours.at("/record/hex").asText(), theirs, ours);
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
