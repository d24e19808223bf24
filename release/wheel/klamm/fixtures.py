"""The pytest plugin."""

from collections.abc import Iterator

import pytest

from klamm import Broker


@pytest.fixture
def klamm_broker() -> Iterator[Broker]:
    """A new Kafka-compatible broker at `bootstrap_servers`."""
    with Broker() as broker:
        yield broker


@pytest.fixture
def klamm_platform() -> Iterator[Broker]:
    """A new broker with the schema registry, the REST proxy, Connect and SQL at `urls`."""
    with Broker(services=["registry", "rest", "connect", "sql"]) as broker:
        yield broker
