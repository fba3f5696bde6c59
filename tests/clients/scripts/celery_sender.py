"""Sends a small task, a large one and a small one with Celery's defaults.

usage: celery_sender.py HOST:PORT QUEUE SIZE

Prints which call raised, its error, and the tasks in the queue. Without confirms, a later call learns of the
refusal, so the program sends tasks to another queue until one raises.
"""

import json
import sys

import amqp
import celery

address, queue, size = sys.argv[1:]
app = celery.Celery(broker=f"amqp://guest:guest@{address}//")
app.conf.task_default_queue = queue


@app.task(name="work")
def work(text):
    pass


work.delay("first")
call = "large"
try:
    work.delay("x" * int(size))
    call = "later"
    while True:
        work.apply_async(["later"], queue=f"{queue}-later")
except amqp.PreconditionFailed as raised:
    error = raised.reply_text
work.delay("last")
tasks = []
with app.connection_for_read() as connection, connection.SimpleQueue(app.amqp.queues[queue], no_ack=True) as jobs:
    while "last" not in tasks:
        tasks.append(jobs.get().payload[0][0])
print(json.dumps({"call": call, "error": error, "tasks": tasks}))
