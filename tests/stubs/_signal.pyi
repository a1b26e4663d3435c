"""The module behind `signal`, for mypy."""

from signal import *  # noqa: F403
