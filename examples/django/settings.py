import os
import sys

from psycopg.conninfo import conninfo_to_dict

url = conninfo_to_dict(os.environ["DATABASE_URL"])

DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": url.pop("dbname"),
        # Without these, a worker could wait for hours for a host that has disappeared.
        "OPTIONS": {"connect_timeout": 5, "keepalives_idle": 10, "tcp_user_timeout": 20_000, **url},
    }
}

INSTALLED_APPS = ["orders"]
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
EMAIL_BACKEND = "django.core.mail.backends.console.EmailBackend"

# Only orders/tasks.py uses Celery, which needs a Trunkline server.
CELERY_BROKER_URL = "sqs://any:any@127.0.0.1:9324"
CELERY_BROKER_TRANSPORT = "celery_transaction:Transport"

if sys.argv[1:2] == ["test"]:
    CELERY_BROKER_TRANSPORT = "memory"
    CELERY_TASK_ALWAYS_EAGER = CELERY_TASK_EAGER_PROPAGATES = True
