"""However narrow the terminal is, each value stays with its row."""

from dqshell.output.fitting import fitted

ROWS = [
    ("node", "error", "weight", "role"),
    ("n1", "", "", "voter"),
    ("n2", "the connection was refused twice", "", "spare"),
]


def test_the_frame_and_the_empty_columns_go_first():
    assert list(fitted(ROWS, 46))[2] == "n2    the connection was refused twice  spare"


def test_then_the_widest_column_comes_last_and_wraps():
    assert list(fitted(ROWS, 45)) == [
        "node  role   error",
        "n1    voter",
        "n2    spare  the connection was refused",
        "             twice",
    ]


def test_at_last_each_value_gets_a_line():
    assert list(fitted(ROWS, 30)) == [
        "node  n1",
        "role  voter",
        "",
        "node   n2",
        "error  the connection was",
        "       refused twice",
        "role   spare",
    ]


LINKS = [
    ("table", "columns", "rows"),
    ("instances_snapshots_devices_config", "device_id", "1"),
    ("instances", "project_id", "12"),
]


def test_optional_columns_go_only_if_there_is_no_room_for_them():
    assert list(fitted(LINKS, 53, optional=["columns"]))[2].split() == ["instances", "project_id", "12"]
    assert list(fitted(LINKS, 52, optional=["columns"]))[2].split() == ["instances", "12"]


def test_a_long_name_loses_its_middle_so_that_its_row_takes_one_line():
    assert list(fitted(LINKS, 44, names=["table"])) == [
        "table                      columns     rows",
        "instances_s...ices_config  device_id   1",
        "instances                  project_id  12",
    ]


def test_all_values_stay_whole_if_the_names_would_become_too_short():
    assert list(fitted(LINKS, 26, names=["table"], optional=["columns"])) == list(fitted(LINKS, 26))
