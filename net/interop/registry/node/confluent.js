// @confluentinc/schemaregistry, driven by lines of JSON as services/registry_clients_suite.py describes.

const { createFileRegistry, createMutableRegistry, fromBinary, fromJson } = require('@bufbuild/protobuf')
const { FileDescriptorSetSchema } = require('@bufbuild/protobuf/wkt')
const confluent = require('@confluentinc/schemaregistry')
const { serve } = require('./serve')

const HEADER = '__value_schema_id'
const { VALUE } = confluent.SerdeType
const connect = () => new confluent.SchemaRegistryClient({ baseURLs: [process.argv[2]] })

async function write(request) {
  const client = connect()
  const options = request.use_header ? { schemaIdSerializer: confluent.HeaderSchemaIdSerializer } : {}
  const headers = {}
  let serializer
  let message = request.record
  if (request.format === 'PROTOBUF') {
    const type = createFileRegistry(fromBinary(FileDescriptorSetSchema, Buffer.from(request.descriptors))).getMessage(request.name)
    const registry = createMutableRegistry(type)
    serializer = new confluent.ProtobufSerializer(client, VALUE, { ...options, autoRegisterSchemas: true, registry })
    message = fromJson(type, message)
  } else {
    const { name, subject, schema } = request.reference
    await client.register(subject, { schemaType: request.format, schema })
    const references = [{ name, subject, version: 1 }]
    await client.register(`${request.topic}-value`, { schemaType: request.format, schema: request.schema, references })
    const Serializer = request.format === 'AVRO' ? confluent.AvroSerializer : confluent.JsonSerializer
    serializer = new Serializer(client, VALUE, { ...options, useLatestVersion: true, validate: true })
  }
  const value = await serializer.serialize(request.topic, message, headers)
  return { value: [...value], header: headers[HEADER] ? [...headers[HEADER]] : null }
}

async function read(request) {
  const Deserializer = { AVRO: confluent.AvroDeserializer, JSON: confluent.JsonDeserializer, PROTOBUF: confluent.ProtobufDeserializer }
  const deserializer = new Deserializer[request.format](connect(), VALUE, { validate: true })
  const headers = request.header ? { [HEADER]: Buffer.from(request.header) } : {}
  const record = await deserializer.deserialize(request.topic, Buffer.from(request.value), headers)
  return { record: JSON.parse(JSON.stringify(record, (key, value) => (key === '$typeName' ? undefined : value))) }
}

serve({ write, read })
