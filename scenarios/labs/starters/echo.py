"""A starter for `echo`: the response must contain the value of the request. It has one bug.

klamm lab test echo -- python3 echo.py
"""

import json
import sys

for line in sys.stdin:
    request = json.loads(line)
    body = request["body"]
    response = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "echo":
        response["echo"] = str(body["echo"])
    # Write only messages to stdout, and flush each one. Use stderr for logging.
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": response}), flush=True)
