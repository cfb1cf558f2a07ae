import logging
import random
import signal
import time

from django.core.management.base import BaseCommand
from django.db import Error, connection, transaction

from orders.services import confirm_order
from orders.sql import every, query

logger = logging.getLogger(__name__)


def work_once(queue: str, timeout: int = 30) -> bool:
    """Handles one message, and returns whether there was one."""
    # The receive commits first, so that an attempt counts even if it kills the process.
    receive = "select body, receipt_handle, receive_count from trunkline.receive_message(%s, 1, %s)"
    message = query(receive, queue, timeout)
    if message is None:
        return False
    body, handle, attempt = message
    heartbeat = every(timeout / 3, "select trunkline.change_message_visibility(%s, %s, %s)", queue, handle, timeout)
    try:
        # The transaction ends before the heartbeat does, which may be waiting for the lock of the delete.
        with heartbeat, transaction.atomic():
            confirm_order(body)
            # This raises an error if another worker has taken over, which rolls the handler's writes back.
            query("select trunkline.delete_message(%s, %s)", queue, handle)
    except Exception as error:
        logger.exception("Attempt %s failed.", attempt)
        backoff = min(2**attempt, 600) * random.uniform(0.5, 1)
        query("select trunkline.fail_message(%s, %s, %s, %s)", queue, handle, repr(error), backoff)
    return True


class Command(BaseCommand):
    help = "Handles messages until SIGTERM or SIGINT, and then finishes the current one."
    is_stopping = False

    def add_arguments(self, parser):
        parser.add_argument("--queue", default="orders")
        parser.add_argument("--timeout", type=int, default=30, help="the visibility timeout in seconds")

    def handle(self, queue, timeout, **options):
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, lambda *_: setattr(self, "is_stopping", True))
        busy_at = time.monotonic()
        with every(1, "select trunkline.run_maintenance_step()"):
            while not self.is_stopping:
                try:
                    if work_once(queue, timeout):
                        busy_at = time.monotonic()
                        continue
                except Error as error:
                    logger.warning("Reconnecting after a database error: %s", error)
                    connection.close()
                # A queue with a rate limit looks empty for about a second at a time.
                time.sleep(0.05 if time.monotonic() - busy_at < 2 else 1)
