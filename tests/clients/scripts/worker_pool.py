"""Workers that share an existing quorum queue: worker_pool.py LIBRARY BROKER SIZEGATE QUEUE WORKERS

Each worker has its own connection through sizegate, and acknowledges a job after running it.
The first line of standard input names the jobs, separated by commas. They are sent to the broker directly.
A job prints its name when it starts, and runs until standard input has ended.
"""

import logging
import os
import sys
import threading
from collections.abc import Callable

LIBRARY, BROKER, SIZEGATE, QUEUE = sys.argv[1:5]
WORKERS = int(sys.argv[5])
# Celery replaces the standard streams of its processes.
INPUT, OUTPUT = os.dup(0), os.dup(1)


def work(name: str) -> None:
    os.write(OUTPUT, f"{name}\n".encode())
    os.read(INPUT, 1)


def start_dramatiq() -> Callable[[str], object]:
    """Starts the workers, and returns the function that sends a job."""
    import dramatiq
    from dramatiq.brokers.rabbitmq import RabbitmqBroker

    class Broker(RabbitmqBroker):
        def _declare_queue(self, queue_name: str) -> object:
            """Dramatiq would declare a classic queue."""
            return self.channel.queue_declare(queue_name, passive=True)

    logging.basicConfig()
    for _ in range(WORKERS):
        broker = Broker(url=f"amqp://{SIZEGATE}")
        dramatiq.actor(work, broker=broker, queue_name=QUEUE)
        dramatiq.Worker(broker, worker_threads=2).start()
    return dramatiq.actor(work, broker=Broker(url=f"amqp://{BROKER}", confirm_delivery=True), queue_name=QUEUE).send


def start_celery() -> Callable[[str], object]:
    """Starts the workers, and returns the function that sends a job."""
    import celery
    import celery.apps.worker  # Imported once for all processes.
    import kombu

    app = celery.Celery(broker=f"amqp://{SIZEGATE}")
    app.conf.update(
        task_queues=[kombu.Queue(QUEUE, no_declare=True, queue_arguments={"x-queue-type": "quorum"})],
        task_default_queue=QUEUE,
        task_acks_late=True,
        broker_transport_options={"confirm_publish": True},
        # Celery declares 28 queues for delays, and classic queues start faster.
        broker_native_delayed_delivery_queue_type="classic",
    )
    task = app.task(work)

    def run_worker() -> None:
        # With these three, every worker would talk to every other.
        options = {f"without_{feature}": True for feature in ("gossip", "mingle", "heartbeat")}
        app.Worker(hostname=f"{QUEUE}@{os.getpid()}", pool="threads", concurrency=2, quiet=True, **options).start()

    fork_workers(run_worker)
    direct = app.connection_for_write(f"amqp://{BROKER}")
    return lambda name: task.apply_async([name], connection=direct)


def fork_workers(run_worker: Callable[[], None]) -> None:
    """Runs each worker in a process that ends with this one, even after a kill."""
    reader, writer = os.pipe()

    def exit_with_parent() -> None:
        os.read(reader, 1)
        os._exit(0)

    for _ in range(WORKERS):
        if os.fork() == 0:
            os.close(writer)
            threading.Thread(target=exit_with_parent, daemon=True).start()
            run_worker()
            os._exit(1)


send = {"dramatiq": start_dramatiq, "celery": start_celery}[LIBRARY]()
for job in input().split(","):
    send(job)
threading.Event().wait()
