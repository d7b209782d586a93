"""Runs BSON commands from standard input through pymongo, and writes the replies."""
import os
import sys

import bson
import pymongo

OPTIONS = bson.CodecOptions(datetime_conversion=bson.DatetimeConversion.DATETIME_MS)
client = None
for command in bson.decode_file_iter(sys.stdin.buffer, OPTIONS):
    try:
        if client is None:
            client = pymongo.MongoClient(os.environ["MONGODB_URL"], socketTimeoutMS=300_000)
        database = client[command.pop("$db")]
        reply = database.command(command, check=False, codec_options=OPTIONS)
    except Exception as error:
        # The message can quote parts of the URL, including its password.
        name = (getattr(error, "details", None) or {}).get("codeName", type(error).__name__)
        reply = {"relayError": f"pymongo failed with {name}"}
    sys.stdout.buffer.write(bson.encode(reply))
    sys.stdout.buffer.flush()
