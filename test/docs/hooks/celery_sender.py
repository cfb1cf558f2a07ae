"""Sends tasks with the Celery hook. The argument names the function to run, and each task is named after its case."""

import os
import sys
from functools import partial
from unittest import TestCase
from unittest.mock import patch

import django
from botocore.awsrequest import AWSPreparedRequest, AWSResponse
from botocore.httpsession import URLLib3Session
from celery import Celery
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.core.handlers.base import BaseHandler
from django.db import transaction
from kombu.transport import SQS
from psycopg.conninfo import conninfo_to_dict

# Each case names the endpoint in its own way, or not at all.
endpoint = os.environ.pop("AWS_ENDPOINT_URL")
broker = endpoint.replace("http://", "sqs://test:test@")
send_over_http = URLLib3Session.send


def send_to_test_server(session: URLLib3Session, request: AWSPreparedRequest) -> AWSResponse:
    # Even a broken hook must not reach AWS. Neither boto3 nor kombu retries after SystemExit.
    if not request.url.startswith(f"{endpoint}/"):
        sys.exit(f"Blocked a request to {request.url}")
    return send_over_http(session, request)


URLLib3Session.send = send_to_test_server

url = conninfo_to_dict(os.environ["DATABASE_URL"])
database = {"ENGINE": "django.db.backends.postgresql", "NAME": url.pop("dbname"), "OPTIONS": url}
settings.configure(DATABASES={alias: {**database, "ATOMIC_REQUESTS": True} for alias in ("default", "other")})
django.setup()

raises = TestCase().assertRaisesRegex


def new_app(broker: str, **options: object) -> Celery:
    app = Celery(broker=broker, task_cls="celery.contrib.django.task:DjangoTask")
    app.conf.update(broker_transport="celery_transaction:Transport", broker_transport_options=options)
    return app


def endpoints() -> None:
    def send(name: str, broker: str, **options: object) -> None:
        # kombu would otherwise reuse the clients of the previous case.
        SQS.Channel._predefined_queue_clients.clear()
        app = new_app(broker, **options)
        with app.connection_for_write() as connection:
            app.send_task(name, connection=connection)

    refused = partial(raises, ImproperlyConfigured, "would go to AWS")
    queues = {"celery": {"url": f"{endpoint}/000000000000/celery"}}
    with refused():
        send("memory", "memory://")
    with refused(), transaction.atomic():
        send("no host", "sqs://", region="cn-north-1")
    with refused():
        send("two servers", "sqs://", predefined_queues={**queues, "other": {"url": "http://127.0.0.2/0/other"}})
    with refused():
        send("AWS", "sqs://", predefined_queues={"celery": {"url": "https://sqs.eu-west-1.amazonaws.com/0/celery"}})
    with refused(), patch.dict(os.environ, AWS_ENDPOINT_URL=endpoint, AWS_IGNORE_CONFIGURED_ENDPOINT_URLS="true"):
        send("ignored variable", "sqs://")

    send("predefined_queues", "sqs://", predefined_queues=queues)
    for variable in ("AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_SQS"):
        with patch.dict(os.environ, {variable: endpoint}):
            send(variable, "sqs://")


def aliases() -> None:
    app = new_app(broker)
    refused = partial(raises, RuntimeError, "only join")

    def do_nothing() -> None:
        pass

    def send_and_roll_back() -> None:
        with transaction.atomic():
            app.send_task("rolled back in a callback")
            transaction.set_rollback(True)

    # As in a request, the default database commits first, while the other's transaction is still open.
    @BaseHandler().make_view_atomic
    def view(name: str, fails: bool = False) -> None:
        transaction.on_commit(send_and_roll_back)
        app.task(name=name)(do_nothing).delay_on_commit()
        transaction.set_rollback(fails)

    view("committed request")
    view("failed request", fails=True)

    with transaction.atomic(using="other"):
        transaction.on_commit(lambda: app.send_task("immediate callback"))
        with refused():
            app.send_task("other database")
        with raises(ZeroDivisionError, "zero"), transaction.atomic():
            transaction.on_commit(lambda: 1 / 0)
        with refused():
            app.send_task("after a failed callback")

    def send_in_other_transaction() -> None:
        with refused(), transaction.atomic(using="other"):
            app.send_task("callback of the other database")

    transaction.on_commit(send_in_other_transaction, using="other")


globals()[sys.argv[1]]()
