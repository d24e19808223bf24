// Sends page views to the REST proxy, as the backend of a website would. Usage: node visitors.mjs morning|later

/** @type {Record<string, [time: string, visitor: string, page: string][]>} */
const VIEWS = {
  morning: [
    ["09:00", "v1", "/"], ["09:02", "v1", "/tea"], ["09:05", "v2", "/"], ["09:10", "v1", "/cart"],
    ["11:50", "v3", "/coffee"], ["11:58", "v3", "/tea"],
  ],
  later: [
    ["12:04", "v3", "/checkout"], ["14:00", "v1", "/cart"], ["14:03", "v1", "/checkout"],
    // Time advances with the events: this one ends the sessions before it, and its own stays open.
    ["23:00", "v4", "/"],
  ],
};

const midnight = new Date().setUTCHours(0, 0, 0, 0) - 24 * 3_600_000;
for (const [time, visitor, page] of VIEWS[process.argv[2]]) {
  const [hours, minutes] = time.split(":").map(Number);
  const value = { page, viewed_at: midnight + (hours * 60 + minutes) * 60_000 };
  const response = await fetch(`${process.env.REST_URL}/topics/page-views`, {
    method: "POST",
    headers: { "Content-Type": "application/vnd.kafka.json.v2+json" },
    body: JSON.stringify({ records: [{ key: visitor, value }] }),
  });
  const body = await response.json();
  if (!response.ok || body.offsets[0].error) throw new Error(JSON.stringify(body));
  console.log(`${time} ${visitor} ${page}: offset ${body.offsets[0].offset}`);
}
