// npm's ksqldb-client, unchanged. It prints what it has seen as JSON.
const KsqldbClient = require("ksqldb-client");

async function main() {
  const url = new URL(process.argv[2]);
  const client = new KsqldbClient({ host: `http://${url.hostname}`, port: Number(url.port) });
  await client.connect();
  await client.executeStatement("CREATE STREAM js (k STRING KEY, v INT) WITH (KAFKA_TOPIC='js', VALUE_FORMAT='JSON', PARTITIONS=1);");
  const seen = { acks: [], pushed: [] };
  for (const row of [{ k: "a", v: 1 }, { k: "b", v: 2 }]) {
    seen.acks.push(...(await client.insertInto("js", row)).data.rows);
  }
  seen.pulled = (await client.query("SELECT * FROM js;")).data.rows;
  const onRows = ({ rows = [], metadata }) => {
    if (seen.pushed.push(...rows) === 2) client.terminatePushQuery(metadata.queryId);
  };
  await client.streamQuery("SELECT v FROM js EMIT CHANGES;", onRows, { properties: { "auto.offset.reset": "earliest" } });
  seen.listed = [(await client.listStreams()).some((it) => it.name === "JS"), (await client.listTopics()).some((it) => it.name === "js")];
  seen.fields = (await client.describeSource("js")).fields.map((it) => it.name);
  seen.error = (await client.query("SELECT * FROM nothing;")).error.error_code;
  await client.disconnect();
  console.log(JSON.stringify(seen));
}

main();
