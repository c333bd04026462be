"""Takes locks at the URL in its argument, with the client that openapi-python-client generates."""

import sys

from caddylock_client import Client
from caddylock_client.api.default import acquire, acquire_by_parameter, query, release, renew
from caddylock_client.models import Acquire, Grant, Problem, State


def main(client: Client) -> None:
    key = "deploy/prod"
    first = acquire.sync(key, client=client, lease="1m", shared=True, idempotency_key="first")
    assert isinstance(first, Grant), first
    second = acquire_by_parameter.sync(client=client, body=Acquire(key=key, lease=60, limit=2))
    assert isinstance(second, Grant), second

    refused = acquire.sync(key, client=client, wait=0.01)
    assert isinstance(refused, Problem) and refused.holders == 2, refused
    renewed = renew.sync(key, client=client, token=first.token, lease="2m")
    assert isinstance(renewed, Grant) and renewed.lease == 120, renewed

    for grant in (first, second):
        assert release.sync_detailed(key, client=client, token=grant.token).status_code == 204
    state = query.sync(key, client=client)
    assert isinstance(state, State) and state.holders == 0, state


main(Client(base_url=sys.argv[1]))
