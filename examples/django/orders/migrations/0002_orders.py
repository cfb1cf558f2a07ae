from django.db import migrations, models

CREATE_QUEUES = """
select trunkline.create_queue('failed-orders');
select trunkline.create_queue('orders', '{
  "RedrivePolicy": {"deadLetterTargetArn": "failed-orders", "maxReceiveCount": 5}
}');
"""


class Migration(migrations.Migration):
    dependencies = [("orders", "0001_trunkline")]

    operations = [
        migrations.CreateModel(
            name="Order",
            fields=[
                ("id", models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name="ID")),
                ("email", models.EmailField(max_length=254)),
                ("confirmed_at", models.DateTimeField(null=True)),
            ],
        ),
        migrations.RunSQL(CREATE_QUEUES, migrations.RunSQL.noop),
    ]
