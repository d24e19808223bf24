import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;

/**
 * Runs Java tools one after another in one JVM, so that their code is compiled only once. Each line of the standard input has the name
 * of a class and the arguments of its main method, separated by tabs. The line "== done" follows the tool's output; a failure ends the JVM.
 */
public final class JavaTools {
    public static void main(String[] ignored) throws Exception {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split("\t");
            try {
                Class.forName(words[0]).getMethod("main", String[].class).invoke(null, (Object) Arrays.copyOfRange(words, 1, words.length));
            } catch (ReflectiveOperationException error) {
                System.out.println(error.getCause() == null ? error : error.getCause());
                System.exit(1);
            }
            System.out.println("\n== done");
        }
    }
}
