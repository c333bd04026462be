"""The manual's recipe for Django, in an interpreter of its own, because settings are global."""

import re

from support import PROJECT, run_program

SITE = """
    import logging
    import django
    from django import test
    from django.conf import settings
    from django.db import connection, models, transaction
    from django.http import HttpRequest, HttpResponse
    from django.urls import path
    from django.utils.deprecation import MiddlewareMixin
    from caddylock import Client, Unavailable
    from caddylock.testing import FakeServer

    database = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:", "ATOMIC_REQUESTS": True}
    settings.configure(
        ROOT_URLCONF="__main__",
        MIDDLEWARE=["__main__.LockOutage"],
        DATABASES={"default": database},
    )
    django.setup()
    logging.getLogger("__main__").addFilter(lambda record: print(record.getMessage()))

    class Counter(models.Model):
        id = models.IntegerField(primary_key=True)
        value = models.IntegerField()

        class Meta:
            app_label = "site"

    with connection.schema_editor() as editor:
        editor.create_model(Counter)
    Counter(id=1, value=0).save()
    server = FakeServer().install()

    def post():
        response = test.Client(raise_request_exception=False).post("/counters/1")
        print(response.status_code, Counter.objects.get().value)
"""
REQUESTS = """
    post()
    with server.outage():
        post()
    post()

    def outlast_the_lease(**_):
        with server.outage():
            server.advance(30)

    models.signals.post_save.connect(outlast_the_lease)
    post()
    server.close()
"""


def test_the_recipe_answers_an_outage_with_503_but_not_a_loss_after_its_work() -> None:
    manual = (PROJECT / "../../docs/use/transactions.md").read_text(encoding="utf-8")
    recipe = re.findall(r"```python\n(.*?)```", manual, re.DOTALL)[0]
    before, logged, *after = run_program("", SITE, recipe, REQUESTS).splitlines()
    assert [before, *after] == ["200 1", "503 1", "200 2", "500 3"]
    assert "no lock server available" in logged
