"""The tables in which each line of LXD and Incus keeps its members, with their foreign keys and triggers."""

from collections.abc import Sequence
from dataclasses import dataclass

ID = "id INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL"

COMMON = f"""
CREATE TABLE schema ({ID}, version INTEGER NOT NULL UNIQUE);
CREATE TABLE nodes ({ID}, name TEXT NOT NULL UNIQUE, address TEXT NOT NULL UNIQUE, schema INTEGER NOT NULL,
    api_extensions INTEGER NOT NULL DEFAULT 400, heartbeat DATETIME DEFAULT '2030-01-01', state INTEGER DEFAULT 0);
CREATE TABLE nodes_roles (node_id INTEGER NOT NULL REFERENCES nodes (id) ON DELETE CASCADE, role INTEGER NOT NULL);
CREATE TABLE projects ({ID}, name TEXT NOT NULL); INSERT INTO projects VALUES (1, 'default');
CREATE TABLE instances ({ID}, name TEXT, node_id INTEGER NOT NULL REFERENCES nodes (id) ON DELETE CASCADE);
CREATE TABLE warnings ({ID}, entity_type_code INTEGER, entity_id INTEGER);
"""
CERTIFICATES = f"""
CREATE TABLE certificates ({ID}, fingerprint TEXT NOT NULL UNIQUE, type INTEGER NOT NULL, name TEXT NOT NULL,
    certificate TEXT NOT NULL, restricted INTEGER NOT NULL DEFAULT 0);
CREATE TABLE certificates_projects (certificate_id INTEGER NOT NULL REFERENCES certificates (id) ON DELETE CASCADE,
    project_id INTEGER NOT NULL REFERENCES projects (id) ON DELETE CASCADE);
"""
INCUS = f"{CERTIFICATES} CREATE TABLE networks_integrations ({ID});"
IDENTITIES = f"""
CREATE TABLE identities ({ID}, auth_method INTEGER NOT NULL, type INTEGER NOT NULL, identifier TEXT NOT NULL,
    name TEXT NOT NULL, metadata TEXT NOT NULL, last_seen_date DATETIME NOT NULL DEFAULT '0001-01-01T00:00:00Z',
    UNIQUE (auth_method, identifier), UNIQUE (type, identifier));
CREATE TABLE identities_projects (identity_id INTEGER NOT NULL REFERENCES identities (id) ON DELETE CASCADE,
    project_id INTEGER NOT NULL REFERENCES projects (id) ON DELETE CASCADE);
CREATE TRIGGER identity_deleted AFTER DELETE ON identities
    BEGIN DELETE FROM warnings WHERE entity_type_code IN (4, 24) AND entity_id = OLD.id; END;
CREATE TRIGGER identity_inserted BEFORE INSERT ON identities
    WHEN EXISTS (SELECT 1 FROM identities WHERE name = NEW.name AND auth_method = NEW.auth_method)
    BEGIN SELECT RAISE(ABORT, 'the name is taken'); END;
CREATE TRIGGER identity_renamed BEFORE UPDATE ON identities
    WHEN OLD.name <> NEW.name
        AND EXISTS (SELECT 1 FROM identities WHERE name = NEW.name AND auth_method = NEW.auth_method)
    BEGIN SELECT RAISE(ABORT, 'the name is taken'); END;
"""
OPERATIONS = f"""
CREATE TABLE operations ({ID}, requestor_identity_id INTEGER REFERENCES identities (id) ON DELETE CASCADE,
    parent INTEGER REFERENCES operations (id) ON DELETE CASCADE);
CREATE TABLE operations_resources (operation_id INTEGER NOT NULL REFERENCES operations (id) ON DELETE CASCADE,
    entity_id INTEGER NOT NULL, PRIMARY KEY (entity_id, operation_id)) WITHOUT ROWID;
"""
LINKS = f"""
CREATE TABLE certificates ({ID}, fingerprint TEXT NOT NULL UNIQUE, certificate TEXT NOT NULL,
    creation_date DATETIME NOT NULL DEFAULT '2030-01-01 00:00:00');
CREATE TABLE identities_certificates (identity_id INTEGER NOT NULL REFERENCES identities (id) ON DELETE CASCADE,
    certificate_id INTEGER NOT NULL UNIQUE REFERENCES certificates (id) ON DELETE CASCADE,
    PRIMARY KEY (identity_id, certificate_id)) WITHOUT ROWID;
CREATE TRIGGER link_deleted AFTER DELETE ON identities_certificates
    BEGIN DELETE FROM certificates WHERE id = OLD.certificate_id; END;
"""


@dataclass(frozen=True)
class Form:
    """A way to store certificates."""

    insert: str  # trusts {name} with the fingerprint {key} as {type}; its certificate is "pem of {key}"
    member_type: int
    accepted: str  # the query for type, name, fingerprint and certificate of all whom the application lets in


PLAIN = Form(
    """INSERT INTO certificates (fingerprint, type, name, certificate)
        VALUES ('{key}', {type}, '{name}', 'pem of {key}');""",
    2,
    "SELECT type, name, fingerprint, certificate FROM certificates",
)
JSON = Form(
    """INSERT INTO identities (auth_method, type, identifier, name, metadata)
        VALUES (1, {type}, '{key}', '{name}', json_object('cert', 'pem of {key}'));""",
    3,
    "SELECT type, name, identifier, json_extract(metadata, '$.cert') FROM identities",
)
LINKED = Form(
    """INSERT INTO identities (auth_method, type, identifier, name, metadata) VALUES (1, {type}, '{key}', '{name}', '');
    INSERT INTO certificates (fingerprint, certificate) VALUES ('before {key}', 'expired'), ('{key}', 'pem of {key}');
    INSERT INTO identities_certificates SELECT i.id, c.id FROM identities AS i, certificates AS c
        WHERE identifier = '{key}' AND fingerprint IN ('{key}', 'before {key}');""",
    3,
    """SELECT type, name, identifier, certificate FROM identities AS i
        JOIN certificates AS c ON fingerprint = identifier
        AND c.id = (SELECT max(certificate_id) FROM identities_certificates WHERE identity_id = i.id)""",
)


@dataclass(frozen=True)
class Release:
    schema: int
    tables: str
    form: Form

    def trust(self, name: str, key: str, type: int = 0) -> str:
        return self.form.insert.format(name=name, key=key, type=type or self.form.member_type)

    def cluster(self, names: Sequence[str], addresses: Sequence[str], mark: str) -> str:
        """The SQL for a cluster with one client. Its fingerprints and the names of its instances begin with `mark`."""
        sql = f"{COMMON} {self.tables} INSERT INTO schema (version) VALUES ({self.schema});"
        sql += self.trust("client", f"{mark} client", type=1)
        for id, (name, address) in enumerate(zip(names, addresses, strict=True), 1):
            sql += f"""INSERT INTO nodes (name, address, schema) VALUES ('{name}', '{address}', {self.schema});
                INSERT INTO instances (name, node_id) VALUES ('{mark} on {name}', {id});"""
            sql += self.trust(name, f"{mark} {id}")
        return sql


RELEASES = {
    "LXD 5.0": Release(66, CERTIFICATES, PLAIN),
    "LXD 5.21": Release(73, IDENTITIES, JSON),
    "LXD 6.7": Release(80, IDENTITIES + OPERATIONS, JSON),
    "LXD 6.9": Release(87, IDENTITIES + OPERATIONS + LINKS, LINKED),
    "Incus 6.0": Release(73, INCUS, PLAIN),
    "Incus 7": Release(77, f"{INCUS} ALTER TABLE certificates ADD description TEXT NOT NULL DEFAULT '';", PLAIN),
}
