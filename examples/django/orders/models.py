from django.db import models


class Order(models.Model):
    email = models.EmailField()
    confirmed_at = models.DateTimeField(null=True)
