// Prints the sessions in the Parquet files below a directory, as an offline analysis would read them.
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { asyncBufferFromFile, parquetReadObjects } from "hyparquet";

const directory = process.argv[2];
const lines = [];
for (const name of await readdir(directory, { recursive: true })) {
  if (!name.endsWith(".parquet")) continue;
  for (const row of await parquetReadObjects({ file: await asyncBufferFromFile(join(directory, name)) })) {
    lines.push(`${row.STARTED} ${row.VISITOR_ID}: ${row.PAGE_COUNT} in ${row.DURATION_MINUTES} min, left at ${row.EXIT_PAGE}`);
  }
}
console.log(lines.sort().join("\n"));
