import asyncio
import os
from contextvars import ContextVar
from unittest import TestCase

import aioboto3
import boto3
import sqs_transaction
from aiobotocore.client import AioBaseClient
from botocore.awsrequest import AWSRequest
from sqlalchemy import text
from sqlalchemy.exc import DBAPIError
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqs_transaction_async import send_in_transaction

endpoint = os.environ["AWS_ENDPOINT_URL"]
engine = create_async_engine("postgresql+asyncpg://")
current_session = ContextVar("session", default=None)
raises = TestCase().assertRaisesRegex


async def send(client: AioBaseClient, body: str, url: str = os.environ["QUEUE_URL"]) -> None:
    assert (await client.send_message(QueueUrl=url, MessageBody=body))["MessageId"]
    await client.send_message_batch(QueueUrl=url, Entries=[{"Id": "a", "MessageBody": f"{body} in a batch"}])


def remove_target(request: AWSRequest, **_: object) -> None:
    del request.headers["X-Amz-Target"]


async def main() -> None:
    async with aioboto3.Session().client("sqs", endpoint_url=endpoint) as sqs, AsyncSession(engine) as session:
        with raises(TypeError, "use sqs_transaction_async.py"):
            sqs_transaction.send_in_transaction(sqs, lambda: None)
        with raises(TypeError, "use sqs_transaction.py"):
            send_in_transaction(boto3.client("sqs", endpoint_url=endpoint), current_session.get)
        send_in_transaction(sqs, current_session.get)

        current_session.set(session.sync_session)
        with raises(TypeError, "needs an AsyncSession"):
            await send(sqs, "synchronous")

        # The session has not begun its transaction yet.
        current_session.set(session)
        await send(sqs, "rolled back")
        await session.rollback()

        try:
            await send(sqs, "refused", "missing")
        except sqs.exceptions.QueueDoesNotExist:
            print("no such queue")
        await send(sqs, "committed ✓")
        await session.commit()

        current_session.set(None)
        await send(sqs, "outside")

        current_session.set(session)
        await session.execute(text("set transaction read only"))
        try:
            await send(sqs, "read only")
        except DBAPIError as error:
            print(error)
        await session.rollback()

        sqs.meta.events.register("before-sign.sqs", remove_target)
        try:
            await send(sqs, "query")
        except RuntimeError as error:
            print(error)
    await engine.dispose()


asyncio.run(main())
