"""Nodes with the timing of Maelstrom's tutorial solutions. The first argument selects one.

gossip   a counter that sends its state to the other nodes every 5 s, by a real timer
slow     an echo node that responds after 4 s and to init after 9 s, by the simulated clock
late     a counter that sends its state only after 12 s, by the simulated clock
polling  a key-value store whose main loop never sleeps. n1 becomes the leader after 2 s, and the
         other nodes forward requests to it with the client's address as the source
"""

import json
import os
import select
import sys
import threading
import time

kind = sys.argv[1]
node, nodes = "", []
counts: dict = {}
registers: dict = {}
delayed: list = []
lock = threading.Lock()
started = time.monotonic()


def send(dest, body, src=None):
    os.write(1, (json.dumps({"src": src or node, "dest": dest, "body": body}) + "\n").encode())


def gossip():
    for other in nodes:
        if other != node:
            send(other, {"type": "counts", "counts": counts})


def gossip_forever():
    while True:
        time.sleep(5)
        with lock:
            gossip()


def key_value(body):
    key = body["key"]
    if body["type"] == "write":
        registers[key] = body["value"]
    elif key not in registers:
        return {"type": "error", "code": 20}
    elif body["type"] == "read":
        return {"value": registers[key]}
    elif registers[key] != body["from"]:
        return {"type": "error", "code": 22}
    else:
        registers[key] = body["to"]
    return {}


def handle(message):
    global node, nodes
    src, body = message["src"], message["body"]
    response = {"type": body["type"] + "_ok", "in_reply_to": body.get("msg_id")}
    if body["type"] == "init":
        node, nodes = body["node_id"], body["node_ids"]
        if kind == "gossip":
            threading.Thread(target=gossip_forever, daemon=True).start()
        elif kind == "late":
            send("clock", {"type": "sleep", "ms": 12_000})
    elif body["type"] == "sleep_ok":
        return gossip() if kind == "late" else send(*delayed[body["in_reply_to"]])
    elif body["type"] == "counts":
        return counts.update({name: max(count, counts.get(name, 0)) for name, count in body["counts"].items()})
    elif kind == "polling":
        if time.monotonic() - started < 2 and not registers and body["key"] == 1000:
            response |= {"type": "error", "code": 11}
        elif node != nodes[0]:
            return send(nodes[0], body, src)
        else:
            response |= key_value(body)
    elif body["type"] == "add":
        counts[node] = counts.get(node, 0) + body["delta"]
    elif body["type"] == "read":
        response["value"] = sum(counts.values())
    else:
        response["echo"] = body["echo"]
    if kind == "slow":
        send("clock", {"type": "sleep", "ms": 9000 if body["type"] == "init" else 4000, "msg_id": len(delayed)})
        return delayed.append((src, response))
    return send(src, response)


# The loop ends with its input, and after a minute at the latest.
while time.monotonic() - started < 60:
    if kind == "polling" and not select.select([sys.stdin], [], [], 0)[0]:
        continue
    line = sys.stdin.readline()
    if not line:
        break
    with lock:
        handle(json.loads(line))
