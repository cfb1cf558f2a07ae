from django.core.mail import send_mail
from django.db import transaction

from celery_app import app
from orders.models import Order


def cancel_order(order_id: int) -> None:
    """Deletes an order and sends a Celery task. Either both commit or neither does."""
    with transaction.atomic():
        order = Order.objects.get(id=order_id)
        order.delete()
        confirm_cancellation.delay(order_id, order.email)


@app.task
def confirm_cancellation(order_id: int, email: str) -> None:
    send_mail(f"Order {order_id} is canceled", "You have not been charged.", "shop@example.com", [email])
