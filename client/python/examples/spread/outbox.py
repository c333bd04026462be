"""Stands in for your table of messages. Give each of your calls a timeout of a few seconds."""


def next_batch(shard: str) -> list[str]:
    """Return the shard's oldest messages that are not marked as sent. There may be none."""
    return [f"a of {shard}", f"b of {shard}"]


def send(message: str, token: int) -> None:
    print(f"sending {message} with token {token}")


def mark_sent(batch: list[str], token: int) -> None:
    """Mark the messages in one transaction, which checks the token."""
