"""Makes Celery send tasks in Django's transaction. See docs/guides/transactions.md in Trunkline.

app.conf.broker_transport = "celery_transaction:Transport"
"""

from inspect import currentframe, unwrap
from io import BytesIO
from traceback import walk_stack
from typing import Any

from botocore.awsrequest import AWSPreparedRequest, AWSResponse
from botocore.client import BaseClient
from celery import Task
from django.db import connections
from kombu.transport import SQS
from urllib3 import HTTPResponse

# The alias of the database that holds the queues.
DATABASE = "default"


def must_survive_rollback() -> bool:
    # retry() and replace() send and then raise, which rolls back the transaction around them. Only the stack
    # identifies all their messages: some of those for a group carry no header that does.
    methods = (unwrap(Task.retry).__code__, unwrap(Task.replace).__code__)
    return any(frame.f_code in methods for frame, _ in walk_stack(currentframe()))


def send(request: AWSPreparedRequest, **_: Any) -> AWSResponse | None:
    aliases = [db.alias for db in connections.all() if db.in_atomic_block or (db.connection and not db.autocommit)]
    if not aliases or must_survive_rollback():
        return None
    if DATABASE not in aliases:
        raise RuntimeError(f"A task can only join a transaction of the database {DATABASE!r}.")
    action = request.headers.get("X-Amz-Target")
    if not action:
        raise RuntimeError("A send in a transaction needs the JSON protocol. Upgrade boto3.")
    with connections[DATABASE].cursor() as cursor:
        cursor.execute("select * from trunkline.sqs_request(%s, %s)", [action.decode(), request.body.decode()])
        status, error, body = cursor.fetchone()
    content = HTTPResponse(BytesIO(body.encode()), preload_content=False)
    return AWSResponse(request.url, status, {"x-amzn-query-error": error}, content)


class Channel(SQS.Channel):
    def new_sqs_client(self, *args: Any, **kwargs: Any) -> BaseClient:
        sqs = super().new_sqs_client(*args, **kwargs)
        sqs.meta.events.register("before-send.sqs.SendMessage", send)
        sqs.meta.events.register("before-send.sqs.SendMessageBatch", send)
        return sqs


class Transport(SQS.Transport):
    Channel = Channel
