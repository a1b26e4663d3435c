"""What a value of a setting means, wherever it comes from."""

import pytest

from dqshell.config.setting_keys import from_directory

SHA256 = "ab" * 32


@pytest.mark.parametrize("pin", [SHA256, SHA256.upper(), "sha256:" + SHA256, "sha256:" + ":".join(["AB"] * 32)])
def test_a_pin_that_is_a_fingerprint_is_no_path(pin: str) -> None:
    assert from_directory("/etc", {"pin": pin, "ca": "ca.crt"}) == {"pin": pin, "ca": "/etc/ca.crt"}


def test_a_pin_that_is_a_file_is_one_beside_what_names_it() -> None:
    assert from_directory("/etc", {"pin": "cluster.crt"}) == {"pin": "/etc/cluster.crt"}
