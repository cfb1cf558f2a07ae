import os
from collections.abc import Iterator
from contextlib import contextmanager
from unittest import TestCase

from botocore.exceptions import ClientError
from celery import Celery, Task, group, signature
from django.conf import settings
from django.db import connection, transaction
from psycopg.conninfo import conninfo_to_dict

url = conninfo_to_dict(os.environ["DATABASE_URL"])
database = {"ENGINE": "django.db.backends.postgresql", "NAME": url.pop("dbname"), "OPTIONS": url}
settings.configure(DATABASES={"default": database, "other": dict(database)})

broker = os.environ["AWS_ENDPOINT_URL"].replace("http://", "sqs://test:test@")
app = Celery("tasks", broker=broker, backend=f"file://{os.getcwd()}")
app.conf.broker_transport = "celery_transaction:Transport"
app.conf.broker_transport_options = {"wait_time_seconds": 1}
app.conf.task_acks_late = True

raises = TestCase().assertRaisesRegex


@contextmanager
def rolled_back() -> Iterator[None]:
    with transaction.atomic():
        yield
        transaction.set_rollback(True)


@app.task
def record(name: str) -> None:
    connection.cursor().execute("insert into runs values (%s)", [name])


@app.task(bind=True)
@transaction.atomic
def retry_twice(self: Task) -> None:
    record.delay("retried")
    if self.request.retries < 2:
        raise self.retry(countdown=0)


@app.task(bind=True)
@transaction.atomic
def replace(self: Task, replacement: dict) -> None:
    self.replace(signature(replacement))


def enqueue() -> None:
    # The first send also creates the queue.
    with rolled_back():
        record.delay("rolled back")
        group(record.si("rolled back"), record.si("rolled back")).delay()

    with transaction.atomic():
        with raises(ClientError, "InvalidParameterValue"):
            record.apply_async(["refused"], DelaySeconds=901)
        with rolled_back():
            record.delay("savepoint")
        record.delay("committed")
        retry_twice.delay()
        replace.delay(record.si("replacement"))
        (replace.s(group(record.si("member 1"), record.si("member 2"))) | record.si("after the group")).delay()
        transaction.on_commit(lambda: record.delay("on commit"))

    record.delay("outside")

    with raises(RuntimeError, "only join"), transaction.atomic(using="other"):
        record.delay("other database")

    transaction.set_autocommit(False)
    record.delay("without autocommit")
    transaction.rollback()
