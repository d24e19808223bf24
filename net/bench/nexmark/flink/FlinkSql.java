import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.core.execution.JobClient;
import org.apache.flink.table.api.TableEnvironment;

/** Runs one Flink SQL statement for each line of its input, and answers each with a line. `CANCEL` ends the running job. */
public final class FlinkSql {
    private FlinkSql() {
    }

    /**
     * Runs until the input ends.
     *
     * @param arguments Flink's settings, each as KEY=VALUE
     * @throws Exception if a statement fails
     */
    public static void main(String[] arguments) throws Exception {
        Configuration configuration = new Configuration();
        for (String argument : arguments) {
            String[] setting = argument.split("=", 2);
            configuration.setString(setting[0], setting[1]);
        }
        TableEnvironment tables = TableEnvironment.create(configuration);
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        JobClient job = null;
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            if (line.equals("CANCEL")) {
                job.cancel().get();
            } else {
                job = tables.executeSql(line).getJobClient().orElse(job);
            }
            System.out.println("done");
        }
    }
}
