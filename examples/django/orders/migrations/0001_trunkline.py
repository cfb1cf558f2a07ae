from pathlib import Path

from django.db import migrations


class Migration(migrations.Migration):
    """Installs Trunkline. The SQL file is the output of `trunkline sql`."""

    operations = [
        migrations.RunSQL(Path(__file__).with_suffix(".sql").read_text(), migrations.RunSQL.noop),
    ]
