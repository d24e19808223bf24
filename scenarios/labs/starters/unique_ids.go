// A starter for `unique-ids`: all generated ids must be unique across the cluster. It has one bug.
//
//	go build unique_ids.go
//	klamm lab test unique-ids -- ./unique_ids
package main

import (
	"bufio"
	"encoding/json"
	"os"
	"strconv"
	"strings"
)

type message struct {
	Src  string         `json:"src"`
	Dest string         `json:"dest"`
	Body map[string]any `json:"body"`
}

func main() {
	var node string
	var number, generated int
	input := bufio.NewScanner(os.Stdin)
	output := json.NewEncoder(os.Stdout) // Writes each message as one line, unbuffered.
	for input.Scan() {
		var request message
		if err := json.Unmarshal(input.Bytes(), &request); err != nil {
			panic(err)
		}
		response := map[string]any{"in_reply_to": request.Body["msg_id"]}
		switch request.Body["type"] {
		case "init":
			node = request.Body["node_id"].(string)
			number, _ = strconv.Atoi(strings.TrimPrefix(node, "n")) // 3 for n3
			response["type"] = "init_ok"
		case "generate":
			generated++
			response["type"] = "generate_ok"
			response["id"] = number + generated
		}
		if err := output.Encode(message{Src: node, Dest: request.Src, Body: response}); err != nil {
			panic(err)
		}
	}
}
