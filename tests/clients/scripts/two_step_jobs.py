"""A worker whose jobs each send a second job: two_step_jobs.py WORKER BROKER SIZEGATE JOBS HELD

The jobs 0 to JOBS - 1 go to the broker directly, and then the worker connects through sizegate. It publishes with
confirms, and acknowledges a job after running it. A second step prints the number of its job.
From the number HELD on, a first step prints `held`, and sends its second step only when standard input has ended.
"""

import contextlib
import logging
import os
import sys
import threading
import uuid

import pika

WORKER, BROKER, SIZEGATE = sys.argv[1:4]
JOBS, HELD = map(int, sys.argv[4:])
QUEUE = f"jobs-{uuid.uuid4()}"
# Celery replaces the standard streams of its processes.
INPUT, OUTPUT = os.dup(0), os.dup(1)


def report(line: object) -> None:
    os.write(OUTPUT, f"{line}\n".encode())


def work(number: int) -> None:
    if number >= HELD:
        report("held")
        os.read(INPUT, 1)


def run_dramatiq() -> None:
    import dramatiq
    from dramatiq.brokers.rabbitmq import RabbitmqBroker

    logging.basicConfig()
    direct, proxied = (RabbitmqBroker(url=f"amqp://{address}", confirm_delivery=True) for address in (BROKER, SIZEGATE))

    @dramatiq.actor(broker=proxied, queue_name=QUEUE)
    def first(number: int) -> None:
        work(number)
        second.send(number)

    @dramatiq.actor(broker=proxied, queue_name=QUEUE)
    def second(number: int) -> None:
        report(number)

    for number in range(JOBS):
        direct.enqueue(first.message(number))
    direct.close()
    dramatiq.Worker(proxied, worker_threads=2).start()
    threading.Event().wait()


def run_celery() -> None:
    import celery

    app = celery.Celery(broker=f"amqp://{SIZEGATE}")
    app.conf.update(task_default_queue=QUEUE, task_acks_late=True, broker_transport_options={"confirm_publish": True})

    @app.task
    def first(number: int) -> int:
        work(number)
        return number

    @app.task
    def second(number: int) -> None:
        report(number)

    with app.connection_for_write(f"amqp://{BROKER}") as direct:
        for number in range(JOBS):
            first.apply_async([number], chain=[second.s()], connection=direct)
    # With these three, Celery has further connections, and stops consuming as soon as one of them ends.
    options = [f"--without-{feature}" for feature in ("gossip", "mingle", "heartbeat")]
    app.worker_main(["--quiet", "worker", "--concurrency=2", f"--hostname={QUEUE}", *options])


def open_channel(address: str, query: str = "") -> pika.adapters.blocking_connection.BlockingChannel:
    channel = pika.BlockingConnection(pika.URLParameters(f"amqp://{address}/?{query}")).channel()
    channel.confirm_delivery()
    return channel


def run_pika(*, keeps_publisher: bool) -> None:
    """It requeues a job if it cannot publish. A quorum queue drops a job that has returned 20 times."""
    results = f"{QUEUE}-results"
    direct = open_channel(BROKER)
    direct.queue_declare(QUEUE, durable=True, arguments={"x-queue-type": "quorum"})
    direct.queue_declare(results, durable=True)
    for number in range(JOBS):
        direct.basic_publish("", QUEUE, str(number))
    direct.basic_consume(results, lambda _channel, _method, _properties, body: report(int(body)), auto_ack=True)
    threading.Thread(target=direct.start_consuming, daemon=True).start()

    publisher = None
    while True:
        with contextlib.suppress(pika.exceptions.AMQPError):
            consumer = open_channel(SIZEGATE, "connection_attempts=1000&retry_delay=0.2")
            consumer.basic_qos(prefetch_count=10)
            for method, _properties, body in consumer.consume(QUEUE):
                work(int(body))
                try:
                    if not publisher or publisher.is_closed:
                        publisher = open_channel(SIZEGATE)
                    publisher.basic_publish("", results, body)
                    if not keeps_publisher:
                        publisher.connection.close()
                except pika.exceptions.AMQPError:
                    consumer.basic_reject(method.delivery_tag, requeue=True)
                else:
                    consumer.basic_ack(method.delivery_tag)


WORKERS = {
    "dramatiq": run_dramatiq,
    "celery": run_celery,
    "pika": lambda: run_pika(keeps_publisher=True),
    "pika-reconnecting": lambda: run_pika(keeps_publisher=False),
}
WORKERS[WORKER]()
