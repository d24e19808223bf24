"""A starter for `broadcast`: every message must reach every node. It has one bug.

klamm lab test broadcast -- python3 broadcast.py
"""

import json
import sys

node = ""
neighbours: list[str] = []
known: list[int] = []  # All messages that this node has received.
mine: list[int] = []  # The messages that clients sent to this node.


def send(dest: str, body: dict) -> None:
    """Write one message; `flush` sends it immediately."""
    print(json.dumps({"src": node, "dest": dest, "body": body}), flush=True)


def learn(messages: list[int]) -> None:
    """Store the messages that are new."""
    known.extend(message for message in messages if message not in known)


def start_timer() -> None:
    """Ask the clock for a `sleep_ok` in 100 ms: the signal to resend messages that may have been lost."""
    send("clock", {"type": "sleep", "ms": 100, "msg_id": 1})


for line in sys.stdin:
    request = json.loads(line)
    body = request["body"]
    response = {"type": body["type"] + "_ok", "in_reply_to": body.get("msg_id")}
    match body["type"]:
        case "init":
            node = body["node_id"]
            send(request["src"], response)
            start_timer()
        case "topology":
            neighbours = body["topology"][node]
            send(request["src"], response)
        case "broadcast":
            mine.append(body["message"])
            learn([body["message"]])
            send(request["src"], response)
        case "read":
            send(request["src"], response | {"messages": known})
        case "gossip":  # From a neighbour; it needs no response.
            learn(body["messages"])
        case "sleep_ok":
            for neighbour in neighbours:
                send(neighbour, {"type": "gossip", "messages": mine})
            start_timer()
