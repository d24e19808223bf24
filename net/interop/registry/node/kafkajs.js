// @kafkajs/confluent-schema-registry, driven by lines of JSON as services/registry_clients_suite.py describes.

const { SchemaRegistry } = require('@kafkajs/confluent-schema-registry')
const { serve } = require('./serve')

const connect = () => new SchemaRegistry({ host: process.argv[2] })

async function write(request) {
  const registry = connect()
  const { name, subject, schema } = request.reference
  await registry.register({ type: request.format, schema }, { subject })
  const references = [{ name, subject, version: 1 }]
  const { id } = await registry.register({ type: request.format, schema: request.schema, references }, { subject: `${request.topic}-value` })
  return { value: [...(await registry.encode(id, request.record))], header: null }
}

async function read(request) {
  return { record: await connect().decode(Buffer.from(request.value)) }
}

serve({ write, read })
