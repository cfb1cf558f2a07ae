import logging
import threading
from contextlib import contextmanager

from django.db import Error, connection

logger = logging.getLogger(__name__)


def query(statement: str, *parameters) -> tuple | None:
    """Runs a statement on this thread's connection, and returns its first row if there is one."""
    with connection.cursor() as cursor:
        cursor.execute(statement, parameters)
        return cursor.fetchone() if cursor.description else None


@contextmanager
def every(seconds: float, statement: str, *parameters):
    """Repeats a statement while the block runs, and almost at once if it returns true to say that work remains.

    Django gives the thread its own connection, so each call commits whatever the block is doing.
    """
    done = threading.Event()

    def repeat():
        pause = seconds
        while not done.wait(pause):
            pause = seconds
            try:
                if query(statement, *parameters) == (True,):
                    pause = 0.01
            except Error as error:
                logger.warning("%s failed: %s", statement, error)
                connection.close()
        connection.close()

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
