"""Common colour schemes of terminals, and the contrast between two colours."""

from __future__ import annotations

# The foreground and the background of each.
SCHEMES = {
    "Solarized Dark": ("839496", "002b36"),
    "Solarized Light": ("657b83", "fdf6e3"),
    "Tango Dark": ("d3d7cf", "2e3436"),
    "Tango Light": ("2e3436", "eeeeec"),
    "GNOME Dark": ("d0cfcc", "171421"),
    "Ubuntu": ("ffffff", "300a24"),
    "xterm, macOS Terminal": ("000000", "ffffff"),
    "xterm in reverse": ("ffffff", "000000"),
    "macOS Terminal, dark": ("ffffff", "1e1e1e"),
    "Campbell": ("cccccc", "0c0c0c"),
    "Dracula": ("f8f8f2", "282a36"),
    "Gruvbox Dark": ("ebdbb2", "282828"),
    "Gruvbox Light": ("3c3836", "fbf1c7"),
    "One Half Dark": ("dcdfe4", "282c34"),
}


def contrast(one: str, other: str) -> float:
    """The ratio that WCAG defines, from 1 to 21, of two colours in hexadecimal."""
    darker, lighter = sorted(map(_luminance, (one, other)))
    return (lighter + 0.05) / (darker + 0.05)


def _luminance(colour: str) -> float:
    parts = [byte / 255 for byte in bytes.fromhex(colour)]
    red, green, blue = (part / 12.92 if part <= 0.04045 else ((part + 0.055) / 1.055) ** 2.4 for part in parts)
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue
