"""Decide which archived files of a member must not be replaced, because the present ones are damaged or missing.

`dqshell archive` keeps one copy of the application's files on a cluster member, such as its certificates (member.py).
If a full disk has emptied cluster.key, the next run must not overwrite the only good copy. A present file that is worse
than the saved one is a *setback*:

    the present file                                      the saved one
    is sound, or at least as good as the saved one        is replaced
    is empty, and neither vital nor of a known form       is replaced, like a list of tokens that are used up
    is a file of arguments that has only got shorter      is replaced, because a user may end it anywhere
    is empty, cut short, damaged, or something else       stays
    is a key or certificate that does not fit the other   stays
    is missing, and the application never removes it      stays
    is missing, but the other half of its pair is there   stays, unless it is in a folder of the user's
    is missing otherwise                                  is removed

A *pair* is a key and its certificate. If one half of it stays, so does the other, because an old key is of no use with
a new certificate. A file is *vital* if the member is known to depend on it. tools/recovery/member_flaws.py judges each
file.
"""

import os
from collections.abc import Collection
from fnmatch import filter as matching

from ..recovery.member_flaws import (
    CUT_SHORT,
    MISSING,
    Flaw,
    Grade,
    flaw_of,
    has_known_form,
    is_cut_from,
    misfits,
    partner_of,
)
from ..recovery.saved_member import SavedMember


def setbacks(saved: SavedMember, present: SavedMember) -> dict[str, Flaw]:
    """The flaws of those present files that must not replace the saved ones. Raises MachineError."""
    earlier, contents = saved.contents, present.contents
    found = dict.fromkeys(_lost(saved, present), MISSING)
    for path in earlier.keys() & contents.keys():
        may_be_empty = not (has_known_form(path) or saved.is_vital(path))
        if contents[path] == earlier[path] or (may_be_empty and not contents[path].strip()):
            continue
        may_shrink = saved.application.files.is_edited_by_users(path)
        if flaw := _worsening(path, contents[path], earlier[path], may_shrink):
            found[path] = flaw
    were_misfits = misfits(earlier)  # keys that do not belong to their certificates
    for key, flaw in misfits(contents).items():
        halves = [path for path in (key, partner_of(key)) if path in earlier]
        has_changed = any(earlier[path] != contents[path] for path in halves)
        # A pair that does not fit is a setback only if it has changed, and the saved pair was sound and did fit.
        if has_changed and key not in were_misfits and not any(flaw_of(path, earlier[path]) for path in halves):
            found[key] = flaw
    return dict(sorted(found.items()))


def staying(saved: SavedMember, flawed: Collection[str]) -> list[str]:
    """The saved files that stay because of these setbacks."""
    return [path for path in saved.files if path in flawed or partner_of(path) in flawed]


def _worsening(path: str, content: bytes, earlier: bytes, may_shrink: bool) -> Flaw | None:
    """The flaw that makes a file worse than its earlier version, if it has one.

    The grades are, from the worst: NOTHING (empty), DAMAGED, UNKNOWN (not what its name says), and SOUND.
    """
    flaw, earlier_flaw = flaw_of(path, content), flaw_of(path, earlier)
    earlier_grade = earlier_flaw.grade if earlier_flaw else Grade.SOUND
    if flaw and flaw.grade < earlier_grade:
        return flaw
    if not may_shrink and earlier_grade > Grade.DAMAGED and is_cut_from(path, content, earlier):
        return CUT_SHORT
    return None


def _lost(saved: SavedMember, present: SavedMember) -> set[str]:
    """The saved files that have gone, although the application cannot have removed them on purpose.

    A file counts as lost in three cases:

    - The other half of its pair is still there. This does not apply in a *free* folder, where users may put anything.
    - It is `required` or `lasting`, and no other file matches the same pattern. A `lasting` file is optional, but is
      never removed on purpose.
    - It is this member's own record among the `member_records`, each of which has the address of one member.
    """
    paths = present.paths
    gone = [path for path in saved.files if path not in paths]
    files = saved.application.files
    lost = {path for path in gone if partner_of(path) in paths and not files.is_in_free_folder(path)}
    for pattern in files.required(is_clustered=bool(saved.address)) + files.lasting:
        if not matching(paths, pattern):
            lost.update(matching(gone, pattern))
    # Other members may leave a folder such as the truststore, but this member's own record stays, under some name.
    if saved.address and present.address == saved.address:
        for path in matching(gone, files.member_records):
            if _names_address(saved, [path]) and not _names_address(present, _beside(path, present)):
                lost.add(path)
    return lost


def _beside(path: str, member: SavedMember) -> list[str]:
    return [other for other in member.files if os.path.dirname(other) == os.path.dirname(path)]


def _names_address(member: SavedMember, paths: list[str]) -> bool:
    """Whether one of these files has the member's own address."""
    address = member.address.encode()
    return any(address == word.strip(b"\"'") for path in paths for word in member.files[path].content.split())
