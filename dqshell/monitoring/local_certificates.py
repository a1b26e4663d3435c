"""Check the certificates in the application's files on this machine.

A member has the certificate that the whole cluster shares, and with some applications, such as LXD, also one of its
own. If either has expired, the member's daemon does not start, or the other members refuse it. They also refuse a
member whose own certificate was replaced, because the application's list of members still has the old fingerprint.

Only the member's own machine can see these faults, because all nodes show the cluster's certificate to their clients.
So `health` checks these files wherever it runs with an application's settings.
"""

from collections.abc import Sequence

from ..applications import Application
from ..applications.member_facts import ListedMember
from ..cluster.status.application_health import MemberFindings
from ..cluster.status.cluster_view import View
from ..cluster.status.health_findings import HealthFindings
from ..cluster.status.restart_advice import advise_restart
from ..driver.routing.advice.absent import health_elsewhere
from ..driver.routing.advice.finding import Finding
from ..driver.transport import certificate
from ..driver.transport.dial import HOW_TO_RENEW
from ..errors.classes import ConfigurationError, reason_of
from .context import CommandContext

_FINGERPRINT_DIGITS = 12  # as LXD and Incus show it


def add_certificate_faults(
    findings: HealthFindings, context: CommandContext, view: View, members: MemberFindings
) -> None:
    """Check the certificates that the application's profile has found here. Those that the user has named are skipped.

    A profile reads settings from the application's files. `members` is what was read from the application's tables.
    `members.days` has the days until each member's own certificate expires, by name, if the tables have that
    certificate.
    """
    application = view.application
    if application is None or not application.home:
        return
    chosen = context.chosen
    # If the setting `pin` exists, it names the cluster's shared certificate, and `cert` names this member's own.
    # Without `pin`, `cert` is the shared certificate, and the member has none of its own.
    shared_key, own_key = ("cert", "") if chosen["pin"] is None else ("pin", "cert")
    paths = {key: chosen.text(key) for key in ("cert", "pin") if chosen.is_of_profile(key)}
    try:
        if shared := paths.get(shared_key):
            _check_shared(findings, view, shared, application.address_here())
        if own := paths.get(own_key):
            _check_own(findings, view, application, members, own)
    except ConfigurationError as error:
        findings.unchecked.append(f"the certificates of this machine: {error.message}")


def _check_shared(findings: HealthFindings, view: View, path: str, address: str) -> None:
    """Report if the shared certificate's file has expired, or soon will. Raises ConfigurationError.

    Nodes show this certificate to their clients, and health.py judges what they have shown. So the file is read only if
    no node has shown a certificate, or if a node has shown an expired one.
    """
    days_left = [node.certificate_days for node in view.nodes if node.certificate_days is not None]
    if not days_left or min(days_left) < 0:
        findings.note_expiry(f"the certificate {path}", certificate.read(path)[0].days_left, HOW_TO_RENEW, address)


def _check_own(
    findings: HealthFindings, view: View, application: Application, members: MemberFindings, path: str
) -> None:
    """Check that the member's certificate is valid, and is the one that is listed. Raises ConfigurationError."""
    own = certificate.read(path)[0]
    address = application.address_here()
    name = members.names.get(address, "")
    if name not in members.days:  # if the tables have the certificate, its expiry was checked there
        health = health_elsewhere(application.name)
        cure = (
            f"The other members refuse this member. Run `{health}` on one of them to see how to renew the certificate."
        )
        findings.note_expiry(f"the certificate {path}", own.days_left, cure, address)

    what = f"whether {path} is the certificate that {application.title} lists for this member"
    try:
        place, trusted = _trusted(application, members, name)
    except OSError as error:
        findings.unchecked.append(f"{what}: {application.local_list} cannot be read: {reason_of(error)}")
        return
    if not trusted:
        findings.unchecked.append(f"{what}: no list of certificates was found")
    elif own.sha256 not in trusted:  # under any name, because a renamed member's certificate keeps its old name
        fault = f"the certificate in {path} is not one that {application.title} lists for its members in {place}"
        fault += f". Its fingerprint is {own.sha256[:_FINGERPRINT_DIGITS]}"
        if expected := [fingerprint for fingerprint, owner in trusted.items() if owner == name]:
            fault += f", but {name} is listed with {expected[-1][:_FINGERPRINT_DIGITS]}"
        findings.problems.append(Finding(fault, _how_to_get_trusted(view, application, name, address), address))


def _trusted(application: Application, members: MemberFindings, name: str) -> tuple[str, dict[str, str]]:
    """Where the trusted certificates are listed, and the name of each one's member, by fingerprint. Raises OSError.

    The cluster's tables are preferred, because they are more recent than the list in this machine's files. But a member
    that is refused cannot read them, and then that list is used.
    """
    if name in members.days:
        return "its database", _by_fingerprint([one for one in members.members if one.name in members.days])
    return application.local_list, _by_fingerprint(application.certificates_here())


def _by_fingerprint(members: Sequence[ListedMember]) -> dict[str, str]:
    """Raises ConfigurationError if a certificate is damaged."""
    names = {member.fingerprint: member.name for member in members if member.fingerprint}
    for member in members:
        if certificate.is_pem(member.certificate):  # anything else would be taken for a path
            names[certificate.read(member.certificate)[0].sha256] = member.name
    return names


def _how_to_get_trusted(view: View, application: Application, name: str, address: str) -> str:
    cure = f"Put the listed certificate and its key back from a backup. Then restart {application.title}"
    if restart := application.service(application.home).restart_advice("To restart, run on this machine"):
        cure += f". {restart}"
    node = next((node for node in view.nodes if address in (node.address, node.listed_as)), None)
    if node is not None and view.leader_is_confirmed:  # otherwise, this machine cannot tell what a restart costs
        cure = advise_restart(view, node, cure, is_fault_seen=True)
    remove = application.how_to_remove(name, address, is_lost=True)
    return (
        f"The other members refuse a member with an unlisted certificate. {cure}\nOnly if the old key is lost, "
        f"remove this member and let it join again. That is the last resort, because {application.title} then forgets "
        f"what runs on the member. To remove the member, {remove}"
    )
