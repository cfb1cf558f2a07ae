from unittest.mock import patch

from django.core import mail
from django.db import transaction
from django.test import TransactionTestCase

from orders.management.commands.work import work_once
from orders.models import Order
from orders.services import place_order
from orders.sql import query


class OrderTests(TransactionTestCase):
    def tearDown(self):
        # These tests commit, and Django empties only its own tables.
        query("update trunkline.settings set purge_cooldown_seconds = 0")
        query("select trunkline.purge_queue(name) from trunkline.list_queues() as name")

    def test_confirms_an_order_once(self):
        place_order("ada@example.com")
        self.assertTrue(work_once("orders"))
        self.assertIsNotNone(Order.objects.get().confirmed_at)
        self.assertEqual([sent.to for sent in mail.outbox], [["ada@example.com"]])
        self.assertIsNone(query("select body from trunkline.message_peek('orders')"))

    def test_sends_nothing_after_a_rollback(self):
        with transaction.atomic():
            place_order("ada@example.com")
            transaction.set_rollback(True)
        self.assertFalse(work_once("orders"))

    @patch("orders.services.send_mail", side_effect=TimeoutError())
    def test_retries_and_then_gives_up(self, send_mail):
        place_order("ada@example.com")
        with self.assertLogs(level="ERROR"):
            while work_once("orders"):
                # Skips the backoff.
                query("select trunkline.expedite_messages('orders', array[message_id]) from trunkline.queue_messages")
        self.assertEqual(send_mail.call_count, 5)
        self.assertIsNone(Order.objects.get().confirmed_at)
        stored = query("select queue_name, last_error from trunkline.queue_messages")
        self.assertEqual(stored, ("failed-orders", "TimeoutError()"))
