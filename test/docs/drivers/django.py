import json
import os
from urllib.parse import urlsplit

import django
from django.conf import settings
from django.db import DatabaseError, connection, transaction

url = urlsplit(os.environ["DATABASE_URL"])
settings.configure(
    DATABASES={
        "default": {
            "ENGINE": "django.db.backends.postgresql",
            "HOST": url.hostname,
            "PORT": url.port,
            "NAME": url.path[1:],
            "USER": url.username,
            "PASSWORD": url.password,
        }
    }
)
django.setup()

with transaction.atomic(), connection.cursor() as cursor:
    cursor.execute("insert into orders (customer) values (%s) returning id", ["Ada"])
    [order] = cursor.fetchone()
    cursor.execute(
        "select trunkline.send(%s, %s, delay_seconds => %s)", ["orders", json.dumps({"order": order}), 0]
    )

with connection.cursor() as cursor:
    cursor.execute(
        "select body, receipt_handle from trunkline.receive_message(%s, visibility_timeout => %s)", ["orders", 60]
    )
    [body, receipt_handle] = cursor.fetchone()
with transaction.atomic(), connection.cursor() as cursor:
    cursor.execute("select trunkline.delete_message(%s, %s)", ["orders", receipt_handle])
print("acknowledged", body)

try:
    with connection.cursor() as cursor:
        cursor.execute("select trunkline.send(%s, %s)", ["missing", "x"])
except DatabaseError as error:
    # The underlying driver error: psycopg2 calls it pgcode, psycopg calls it sqlstate.
    print(getattr(error.__cause__, "sqlstate", None) or error.__cause__.pgcode)
