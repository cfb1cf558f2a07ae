from django.core import mail
from django.test import TestCase, TransactionTestCase

from orders.models import Order
from orders.tasks import cancel_order, confirm_cancellation


class CancellationTests(TestCase):
    def test_confirms_a_cancellation(self):
        cancel_order(Order.objects.create(email="ada@example.com").id)
        self.assertFalse(Order.objects.exists())
        self.assertEqual([sent.to for sent in mail.outbox], [["ada@example.com"]])


class CommittedTaskTests(TransactionTestCase):
    def test_runs_a_task_without_a_worker(self):
        confirm_cancellation.delay_on_commit(1, "ada@example.com")
        self.assertEqual([sent.subject for sent in mail.outbox], ["Order 1 is canceled"])
