import os

import boto3
import psycopg
from botocore.awsrequest import AWSRequest
from botocore.client import BaseClient
from sqlalchemy import create_engine, text
from sqlalchemy.orm import scoped_session, sessionmaker
from sqs_transaction import send_in_transaction

Session = scoped_session(sessionmaker(create_engine("postgresql+psycopg://")))


def new_client() -> BaseClient:
    return boto3.client("sqs", endpoint_url=os.environ["AWS_ENDPOINT_URL"])


def send(client: BaseClient, body: str, url: str = os.environ["QUEUE_URL"]) -> None:
    client.send_message(QueueUrl=url, MessageBody=body)
    client.send_message_batch(QueueUrl=url, Entries=[{"Id": "a", "MessageBody": f"{body} in a batch"}])


def remove_target(request: AWSRequest, **_: object) -> None:
    del request.headers["X-Amz-Target"]


sqs = send_in_transaction(new_client(), lambda: Session.connection().connection)

# The session has not begun its transaction yet.
send(sqs, "rolled back")
Session.rollback()

try:
    send(sqs, "refused", "missing")
except sqs.exceptions.QueueDoesNotExist:
    print("no such queue")
send(sqs, "committed ✓")
Session.commit()

send(send_in_transaction(new_client(), lambda: None), "outside")

Session.execute(text("set transaction read only"))
try:
    send(sqs, "read only")
except psycopg.Error as error:
    print(error)
Session.rollback()

sqs.meta.events.register("before-sign.sqs", remove_target)
try:
    send(sqs, "query")
except RuntimeError as error:
    print(error)
