// Responds to each line of JSON on standard input with one line.

const readline = require('readline')

exports.serve = async operations => {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const request = JSON.parse(line)
    const response = await operations[request.operation](request).catch(error => ({ error: `${error.name}: ${error.message}` }))
    console.log(JSON.stringify(response))
  }
  process.exit(0)
}
