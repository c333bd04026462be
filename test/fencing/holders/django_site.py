"""A Django site that calls the manual's view from several threads: django_site.py HOST PORT CALLS."""

import sys
from concurrent.futures import ThreadPoolExecutor

import django
from django import test
from django.conf import settings
from django.db import models, transaction
from django.http import HttpRequest, HttpResponse
from django.urls import path

from caddylock import Client

HOST, PORT, CALLS = sys.argv[1:]
DATABASE = {
    "ENGINE": "django.db.backends.postgresql",
    "HOST": HOST,
    "PORT": PORT,
    "USER": "test",
    "NAME": "postgres",
    "ATOMIC_REQUESTS": True,
}
settings.configure(ROOT_URLCONF=__name__, DATABASES={"default": DATABASE})
django.setup()


class Counter(models.Model):
    name = models.TextField(primary_key=True)
    value = models.IntegerField()

    class Meta:
        app_label = "site"
        db_table = "counters"


locks = Client.from_env()


@transaction.non_atomic_requests
@locks.locked("billing/counters/{name}", wait=60)
@transaction.atomic(durable=True)
def increment(request: HttpRequest, name: str) -> HttpResponse:
    counter = Counter.objects.get(name=name)
    counter.value += 1
    counter.save()
    return HttpResponse(counter.value)


urlpatterns = [path("<name>", increment)]

with ThreadPoolExecutor(4) as pool:
    list(pool.map(lambda _: test.Client().post("/django"), range(int(CALLS))))
