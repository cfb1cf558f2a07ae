import json
import os

from sqlalchemy import create_engine, text
from sqlalchemy.exc import DBAPIError

engine = create_engine(os.environ["DATABASE_URL"])
send = text("select trunkline.send(:queue, :body, delay_seconds => :delay)")
receive = text("select body, receipt_handle from trunkline.receive_message(:queue, visibility_timeout => :timeout)")
delete = text("select trunkline.delete_message(:queue, :receipt_handle)")

with engine.begin() as connection:
    insert = text("insert into orders (customer) values (:customer) returning id")
    order = connection.execute(insert, {"customer": "Ada"}).scalar_one()
    connection.execute(send, {"queue": "orders", "body": json.dumps({"order": order}), "delay": 0})

with engine.begin() as connection:
    message = connection.execute(receive, {"queue": "orders", "timeout": 60}).one()
with engine.begin() as connection:
    connection.execute(delete, {"queue": "orders", "receipt_handle": message.receipt_handle})
print("acknowledged", message.body)

try:
    with engine.begin() as connection:
        connection.execute(send, {"queue": "missing", "body": "x", "delay": 0})
except DBAPIError as error:
    # The underlying driver error: psycopg2 calls it pgcode, psycopg and asyncpg call it sqlstate.
    print(getattr(error.orig, "sqlstate", None) or error.orig.pgcode)
